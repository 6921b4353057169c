package mysql

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// Goal: the actions of added foreign keys are read from DDL. Method: seeded statements with several keys, in any order of the actions.
func TestAddedCascades(t *testing.T) {
	r, actions := rand.New(rand.NewPCG(1, 2)), []string{"cascade", "SET NULL", "RESTRICT", "NO ACTION"}
	for range 500 {
		var parts []string
		var want []capture.Cascade
		for i := range 1 + r.IntN(3) {
			onDelete, onUpdate, first := r.IntN(4), r.IntN(4), r.IntN(2)
			rules := []string{"ON DELETE " + actions[onDelete], "ON UPDATE " + actions[onUpdate]}
			parts = append(parts, fmt.Sprintf("ADD FOREIGN KEY (x, y) REFERENCES `p%d` (a, `b c`) %s %s", i, rules[first], rules[1-first]))
			for _, column := range []string{"a", "b c"} {
				if parent := (capture.Name{Space: "shop", Table: fmt.Sprint("p", i)}); onDelete < 2 || onUpdate < 2 {
					want = append(want, capture.Cascade{Parent: parent, Column: column, OnDelete: onDelete < 2, OnUpdate: onUpdate < 2})
				}
			}
		}
		sql := "ALTER TABLE shop.t " + strings.Join(parts, ", ")
		if child, got := addedCascades(sql, "other"); child.String() != "shop.t" || !slices.Equal(got, want) {
			t.Fatalf("%s: %v has %v", sql, child, got)
		}
	}
}

// Goal: any statement is read to its end without a panic. Method: fuzzing.
func FuzzAddedCascades(f *testing.F) {
	f.Add("ALTER TABLE t ADD o int REFERENCES p (a, ON DELETE")
	f.Fuzz(func(_ *testing.T, sql string) { addedCascades(sql, "d") })
}

// Goal: the server's filters are read as it applies them. Method: binlog-do-db overrides binlog-ignore-db.
func TestLogFilters(t *testing.T) {
	for lists, want := range map[[2]string]bool{{"", ""}: true, {"", "a,b"}: false, {"ab", ""}: false, {"a,b", "b"}: true} {
		if isLogged("b", lists[0], lists[1]) != want {
			t.Errorf("%q: want %v", lists, want)
		}
	}
}

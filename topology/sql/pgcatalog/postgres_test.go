package pgcatalog

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: queries over the catalog give PostgreSQL's rows. Method: run them on both with the same relations. A catalog without the
// primary key is the negative control.
func TestCatalogAgreesWithPostgres(t *testing.T) {
	database := servers.Postgres(t)
	session := database.Session(t)
	if _, err := session.Try(shopSchema); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("testdata/queries.sql")
	if err != nil {
		t.Fatal(err)
	}
	var tableNames, typeNames []string
	for _, table := range tables() {
		tableNames = append(tableNames, table.name)
	}
	for _, p := range types {
		typeNames = append(typeNames, p.name)
	}
	lists := strings.NewReplacer("TABLES", strings.Join(tableNames, ","), "TYPES", strings.Join(typeNames, ","))
	s := Session{User: database.User, Database: database.Name}
	keyless, controlled := shop(), false
	keyless[0].Key = nil
	for q := range strings.SplitSeq(lists.Replace(string(text)), ";\n\n") {
		want, err := session.Try(q)
		if err != nil || len(want) == 0 {
			t.Fatalf("PostgreSQL has no rows for %s: %v", q, err)
		}
		got, err := query(New(s, shop), q)
		if difference := firstDifference(got, want); err != nil || difference != "" {
			t.Errorf("%s\n%s %v", q, difference, err)
		}
		got, _ = query(New(s, func() []Relation { return keyless }), q)
		controlled = controlled || firstDifference(got, want) != ""
	}
	if !controlled {
		t.Error("no query notices a missing key")
	}
}

func firstDifference(got, want [][]string) string {
	for i := range min(len(got), len(want)) {
		if a, b := fmt.Sprintf("%q", got[i]), fmt.Sprintf("%q", want[i]); a != b {
			return "got  " + a + "\nwant " + b
		}
	}
	if len(got) != len(want) {
		return fmt.Sprintf("%d rows, want %d", len(got), len(want))
	}
	return ""
}

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

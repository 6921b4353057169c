package lake

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
)

// Goal: the connectors of one user leave room for other users. Method: many tables, or wide ones, each in a namespace of its own.
func TestRoomOfAUser(t *testing.T) {
	ann := definition.Owner{Name: "ann"}
	for refusal, size := range map[string]struct{ tables, bytes int }{
		"user ann has 2000 tables": {maxUserTables, 0}, "share of user ann": {100, maxUserBytes / 100},
	} {
		w := newWorld(t)
		for n := range size.tables {
			d := definition.Definition{Name: fmt.Sprintf("c%04d/t", n), Owner: ann, Body: []byte(strings.Repeat(" ", size.bytes))}
			w.table.Definitions[meta.TableKind] = append(w.table.Definitions[meta.TableKind], d)
		}
		create := func(owner definition.Owner, table string) error {
			c, err := w.lake().Catalog("lake", owner)
			w.ok(err)
			return failure(c.Create(t.Context(), iceberg.Name{Namespace: "lake", Table: table}, draft()))
		}
		w.fails(create(ann, "a"), refusal)
		w.ok(create(definition.Owner{Name: "bob"}, "b"))
		w.ok(create(definition.Owner{Name: "ann", Super: true}, "c"))
	}
}

package meta

import (
	"errors"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: tables wait for every node, and a restored cluster gets no pointer to the original's files. Method: a node with the build before
// tables; a restore of a pointer and another definition.
func TestTablesStayWithTheirCluster(t *testing.T) {
	m := afterChanges(func(*placement.Table) []definition.Change {
		return []definition.Change{
			{Definition: definition.Definition{Kind: TableKind, Name: "lake/orders"}}, {Definition: definition.Definition{Kind: "sql", Name: "v"}},
		}
	})
	if err := KnowTables(withBuilds(m.Table(), Newest, versionOfMirrors)); !errors.Is(err, fault.UnsupportedVersion) {
		t.Errorf("during an upgrade: %v", err)
	}
	original, restored := m.Table(), New()
	err := m.Refound(Refounding{ClusterID: "new", Body: func(d definition.Definition) ([]byte, error) { return d.Body, nil }})
	if err = errors.Join(err, restored.Restore(m.Snapshot())); err != nil {
		t.Fatal(err)
	}
	if is := restored.Table().Definitions; len(is[TableKind]) != 0 || len(is["sql"]) != 1 || len(original.Definitions[TableKind]) != 1 {
		t.Errorf("the restored cluster has %v, and the original %v", is, original.Definitions)
	}
}

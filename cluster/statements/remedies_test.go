//go:build node || integration

package statements_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: a remedy names only the connectors that its reader may see. Method: one command, for the owner and another user.
func TestRemedyHidesConnector(t *testing.T) {
	withFeed(t, "tables", func(w world, _ *feed) {
		own := statements.SnapshotCommand(w.m.SQL(), w.who, "db.t")
		w.has(own, "millstream connect snapshot secret ", "--truncate")
		w.equal(statements.SnapshotCommand(w.m.SQL(), w.as("ann").who, "db.t"), strings.Replace(own, "secret", "CONNECTOR", 1))
	})
}

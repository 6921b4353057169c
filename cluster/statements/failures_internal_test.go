package statements

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a failure after a RESUME is stored although the node's catalog still has the accepted one, and further failures within the lease
// cost no request. Method: the node learns of the RESUME only when it catches up, and the lease has ended as it has after a RESUME.
func TestFailureAfterUnseenResume(t *testing.T) {
	r := recipe{App: "sql-v-1"}
	e, replace := engineWith(t, &query{recipe: r, Failed: "accepted"})
	stored, isResumed := 0, false
	e.ports.Define = func(context.Context, []definition.Change) error { stored++; return nil }
	e.ports.CatchUp = func(context.Context) error {
		if isResumed {
			replace(&query{recipe: r})
		}
		return nil
	}
	e.catalog()
	f := &failures{}
	fail := func() { e.onFailure(r.App, f)(syntax.Pos{Line: 1, Column: 1}, "division by zero") }
	confirmAt := func(at time.Time) { f.confirmed.Store(&confirmedQuery{f.confirmed.Load().query, at}) }
	if fail(); stored != 0 {
		t.Fatal("a second failure is stored")
	}
	isResumed = true
	confirmAt(time.Now().Add(time.Hour))
	if fail(); stored != 0 {
		t.Fatal("it has caught up within the lease")
	}
	confirmAt(time.Now().Add(-confirmationLease))
	if fail(); stored != 1 {
		t.Fatalf("the failure after the RESUME is stored %d times", stored)
	}
}

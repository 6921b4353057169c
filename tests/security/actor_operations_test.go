//go:build node || integration

package security

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Goal: only readers of a mailbox see its messages and their errors, and a command is audited without the actor's id and state. Method:
// markers in all of those; TestGRPCEveryMethod has the ACLs of the commands.
func TestActorOperationsShowAndAudit(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), within(t)
	running := counter.RunWith(t, "shop", []actor.Option{actor.BlockOnError()}, w.Member)
	to := call.Address{App: "shop", Type: "counter", ID: "MARKER id"}
	if _, err := actor.Call(ctx, w.Member, to.App, counter.Type, to.ID, counter.Change{Fail: "SECRET"}); !call.IsBlocked(err) {
		t.Fatal(err)
	}
	w.allow(t, "reader", access.Topic, "shop-counter-changelog", access.Read)
	w.allow(t, "ops", access.Topic, "shop-counter-changelog", access.Read, access.Write)
	w.allow(t, "ops", access.Topic, mailbox.Topic("shop", "counter"), access.Read)
	w.allow(t, "ops", access.Topic, "shop-", access.Alter)
	var operator call.Operator
	for _, user := range []string{"reader", "ops"} {
		operator = w.goClient(t, remote.WithTLS(w.certificateOf(t, user))).ActorOperator()
		d, err := operator.DescribeActor(ctx, to, false)
		check(t, err)
		list, err := operator.ListBlockedActors(ctx, call.Scan{App: to.App, Type: to.Type})
		check(t, err)
		for _, shown := range []any{d, list} {
			text, err := json.Marshal(shown)
			check(t, err)
			mayRead := user == "ops"
			if strings.Contains(string(text), "SECRET") != mayRead || strings.Contains(string(text), "redacted") == mayRead {
				t.Errorf("%s sees %s", user, text)
			}
		}
	}
	for _, state := range []string{`{"note":"MARKER"}`, `{"n":"MARKER"}`} {
		_, _ = operator.ControlActors(ctx, call.Command{To: to, Verb: "edit", State: []byte(state)}) // the audit has both outcomes
	}
	check(t, running.Stop())
	check(t, w.Close())
	others := func(line string) bool { return line != "changed ops grpc edit actor shop" }
	if got := auditIn(t, w.DataDir()); len(slices.DeleteFunc(slices.Clone(got), others)) != 2 {
		t.Errorf("the audit has %q", got)
	}
}

//go:build integration

package workers

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

func as(t *testing.T, node *harness.Server, keys *harness.Keys, user, password string) world {
	w := at(t, node, remote.WithTLS(keys.TLS()), remote.WithPassword(user, password))
	basic := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
	w.workerCtx = metadata.AppendToOutgoingContext(w.ctx, "authorization", "Basic "+basic)
	w.dial = []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(keys.TLS()))}
	return w
}

func (w world) allow(user string, kind access.Kind, prefix string, operations ...access.Operation) {
	w.Helper()
	for _, rule := range harness.Rules(user, kind, prefix, operations...) {
		rule.Pattern = access.Prefixed
		w.ok(w.client.CreateRules(w.ctx, rule))
	}
}

func (w world) revoke(user, prefix string) {
	w.Helper()
	removed, err := w.client.DeleteRules(w.ctx, access.Filter{Principal: access.UserPrefix + user, Name: prefix})
	if w.ok(err); len(removed) == 0 {
		w.Fatalf("%s has no ACL for %s", user, prefix)
	}
}

// Goal: the owner's ACLs bound reads and emits at all times, nobody else attaches, and only readers of a record see it in a failure.
// Method: ACLs are granted and revoked while a worker is connected.
func TestOwnerAndACLs(t *testing.T) {
	t.Parallel()
	const password = "a long enough password"
	keys := harness.NewKeys(t)
	node := harness.StartServer(t, t.TempDir(), keys.Options()...)
	admin := as(t, node, keys, "admin", keys.Admin)
	admin.createTopics("a.in", "out")
	for _, user := range []string{"ann", "bob"} {
		admin.ok(admin.client.SetPassword(admin.ctx, user, password))
		admin.allow(user, access.Topic, "a-", access.Read, access.Write, access.Alter)
		admin.allow(user, access.Group, "a", access.Read)
	}
	ann, bob, r := as(t, node, keys, "ann", password), as(t, node, keys, "bob", password), rawworker.Registration("a", "v1")
	_, err := rawworker.Connect(admin.ctx, node.GRPC(), r, admin.dial...)
	admin.fails(err, fault.AuthenticationFailed)
	ann.refused(r, fault.TopicDenied, "a.in")
	admin.allow("ann", access.Topic, "a.in", access.Read)
	admin.allow("ann", access.Topic, "out", access.Write)
	ended := ann.connect(r).Serve(rawworker.CountOrRaise)
	admin.produce("a.in", "x=emit out")
	ann.counts("a", "x=1")

	admin.revoke("ann", "out")
	admin.produce("a.in", "x=emit out")
	ann.state("a", app.Failed, "Owner:ann", "EffectRefused", `"out"`)
	admin.allow("ann", access.Topic, "out", access.Write)
	ann.ok(ann.client.ResumeApp(ann.ctx, "a"))
	admin.has(admin.read("out", 2), "[x=1 x=2]")

	admin.revoke("ann", "a.in")
	admin.produce("a.in", "x=")
	harness.Await(t, patience, func() bool { return len(ann.state("a", app.Failed, "cannot run", `"a.in"`).Tasks) == 0 }, "the tasks stop")
	ann.state("a", app.Failed, "Messages:3 ") // the refused one was handled twice
	admin.allow("ann", access.Topic, "a.in", access.Read)
	ann.counts("a", "x=3")

	admin.produce("a.in", "card-4711=raise card-4711")
	ann.state("a", app.Failed, "ValueError: card-4711")
	shown, err := json.Marshal(bob.state("a", app.Failed, "ValueError", "Redacted:true"))
	if bob.ok(err); strings.Contains(string(shown)+node.Log(), "card-4711") {
		t.Fatalf("the record is in the log or in %s", shown)
	}
	admin.allow("bob", access.Topic, "a.in", access.Read)
	bob.refused(r, fault.PolicyViolation, "another user")
	bob.refused(rawworker.Registration("a", "v2"), fault.PolicyViolation, "another user")
	_, err = bob.client.RemoveApp(bob.ctx, "a", false)
	bob.fails(err, fault.TopicDenied)

	admin.ok(admin.client.DeleteUser(admin.ctx, "ann"))
	admin.fails(<-ended, fault.AuthenticationFailed)
	admin.state("a", app.Failed, "was deleted")
	_, err = admin.client.RemoveApp(admin.ctx, "a", false)
	admin.ok(err)
	bob.start("a", "v1", rawworker.Count)
	bob.counts("a", "card-4711=1 x=3")
}

package browser

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/harness"
)

const adminPassword = "the password of admin"

func (s *shop) prepareAccess() {
	for _, user := range []string{"web-shop", markup} {
		check(s.t, s.Client().SetPassword(s.t.Context(), user, "a password"))
		s.post("/api/v1/acls", fmt.Sprintf(`{"acls":[
			{"user":%[1]q,"permission":"allow","operation":"write","resource_type":"topic","name":"orders","prefix":true},
			{"user":%[1]q,"permission":"deny","operation":"read","resource_type":"group","name":%[1]q,"host":"192.0.2.7"}]}`, user))
		check(s.t, s.Client().AlterQuotas(s.t.Context(), access.QuotaChange{
			Entity: access.Entity{User: access.Party{Name: user}}, Set: map[string]float64{access.ProduceBytes: 10 << 20},
		}))
	}
}

var _ = addSights("access", (*shop).prepareAccess,
	sight{"users", "access", func(b *tab) { b.sees(".caution", "Security is off"); b.sees("td", markup) }},
	sight{"acls", "access/acls", func(b *tab) { b.sees("td", markup) }},
	sight{"new-acl", "access/acls", func(b *tab) { b.press("New ACL") }},
	sight{"quotas", "access/quotas", func(b *tab) { b.sees("td", markup) }},
	sight{"new-quota", "access/quotas", func(b *tab) { b.press("Set a quota") }},
)

// startNode runs a node with a console until the test ends.
func startNode(t *testing.T, c cluster.Config) *shop {
	t.Helper()
	c.HTTP, c.NATS, c.Schemas = "127.0.0.1:0", "127.0.0.1:0", languages.All()
	m := clustertest.Start(t, c)
	return &shop{Member: m, t: t}
}

func (s *shop) signIn(browser context.Context, user, password string) *tab {
	s.t.Helper()
	first := url.URL{Scheme: "http", Host: s.HTTPAddr(), Path: "/", User: url.UserPassword(user, password)}
	b := openTabAt(browser, s.t, "http://"+s.HTTPAddr()+"/", first.String())
	b.sees("#status", "signed in as "+user)
	return b
}

// Goal: an administrator sets up a user, who is warned before locking themselves out. Method: that user signs in with the result.
func TestAdminAccess(t *testing.T) {
	browser, s := startBrowser(t), startNode(t, cluster.Config{Security: cluster.Security{AdminPassword: adminPassword}})
	b := s.signIn(browser, "admin", adminPassword)
	b.visit("access")
	b.press("New user")
	b.fill("Name", "ann")
	b.fill("Password", "first")
	b.fill("Repeat", "frist")
	b.press("Create")
	b.sees(".problem", "differ")
	b.fill("Repeat", "first")
	b.finish("Create")
	b.press("Change password of ann")
	b.fill("Password", "second")
	b.fill("Repeat", "second")
	b.finish("Change password")
	b.press("ann")
	b.press("New ACL")
	b.choose("Resource", "cluster")
	b.press("alter")
	b.press("create")
	b.finish("Add")
	b.press("Check access")
	b.fill("Name", "orders")
	b.press("Check")
	b.sees(".verdict", "denied")

	ann := s.signIn(browser, "ann", "second")
	ann.expect("status of 412", "status of 403", "status of 401")
	ann.visit("access/acls")
	ann.sees("dd", "create, alter, describe")
	ann.press("Delete allow ann create")
	ann.finish("Delete ACL")
	ann.press("Delete allow ann alter")
	ann.press("Delete ACL")
	ann.sees("dialog", "would lose alter on the cluster")
	ann.pictureBothWidths("lock-out")
	if rules, err := s.Client().Rules(t.Context(), access.Filter{}); err != nil || len(rules) != 1 {
		t.Errorf("during the warning the ACLs are %v, %v", rules, err)
	}
	ann.confirmDeletion("lock out", "Lock myself out")
	ann.sees("main .problem", "ann")

	b = s.signIn(browser, "admin", adminPassword)
	b.visit("access")
	b.press("Delete ann")
	b.confirmDeletion("ann", "Delete user")
	b.sees(".empty", "No password is stored")
}

// Goal: the error that ends the feed of a user who has lost access does not replace the last state. Method: a second instance of the
// module reads a feed with the error right after its snapshot, which a node sends only by chance.
func TestAdminFeedEndsWithError(t *testing.T) {
	s := startNode(t, cluster.Config{Security: cluster.Security{AdminPassword: adminPassword}})
	b := s.signIn(startBrowser(t), "admin", adminPassword)
	b.visit("access")
	got := eval[string](b, `import('./console/live.js?second').then(async ({connect, live}) => {
		const real = window.fetch;
		window.fetch = async (address, options) => {
			if (!String(address).endsWith('live')) return real(address, options);
			window.fetch = real;
			return new Response('event: snapshot\ndata: {"member": 7}\n\ndata: {"error": {"message": "denied"}}\n\n');
		};
		connect();
		while (!live.goneSince) await new Promise(done => setTimeout(done, 10));
		return JSON.stringify(live.state);
	})`)
	if want := `{"member":7}`; got != want {
		t.Errorf("the state is %s, want %s", got, want)
	}
}

// Goal: quotas are set, changed and removed, in a list that the node paginates. Method: the Go client has the truth.
func TestAdminQuotas(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	var others []access.QuotaChange
	for i := range 50 {
		entity := access.Entity{ClientID: access.Party{Name: fmt.Sprint("client-", i)}}
		others = append(others, access.QuotaChange{Entity: entity, Set: map[string]float64{access.RequestTime: 5}})
	}
	check(t, s.Client().AlterQuotas(t.Context(), others...))
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("access/quotas")
	b.press("Set a quota")
	b.fill("User", "shop")
	b.choose("Which client ids", "Each")
	b.fill("Produce", "2048")
	b.finish("Save")
	b.sees("footer", "1–50 of 51")
	b.press("Next")
	b.press("Edit user shop, each client id")
	b.fill("Produce", "")
	b.fill("Consume", "1.5")
	b.finish("Save")
	if all, err := s.Client().Quotas(t.Context()); err != nil || fmt.Sprint(all[50].Limits) != "map[consumer_byte_rate:1536]" {
		t.Errorf("the quotas are %v, %v", all, err)
	}
	b.press("Remove user shop")
	b.finish("Remove quota")
	b.sees("td", "client-0")
	b.fill("Find", "client-42")
	b.await("document.querySelectorAll('tbody tr').length === 1 && location.hash.includes('client-42')")
}

// Goal: each page shows a restricted user their own names, or why it shows nothing. Method: everything exists as "mine" and as
// "theirs", and the user may only describe the former.
func TestAdminRestrictedUser(t *testing.T) {
	browser, s := startBrowser(t), startNode(t, cluster.Config{Security: cluster.Security{AdminPassword: adminPassword}})
	js := s.jetStream(nats.UserInfo("admin", adminPassword))
	for _, name := range []string{"mine", "theirs"} {
		s.fillStream(js, name)
		s.fillBuckets(js, name)
		s.leaveOpen(name, name)
		s.succeeds(s.Schemas().Register(t.Context(), name+"-value", schema.Schema{Text: `"string"`}))
	}
	check(t, s.Client().SetPassword(t.Context(), "ann", "a password"))
	check(t, s.Client().CreateRules(t.Context(), slices.Concat(
		harness.Rules("ann", access.Topic, "mine", access.Describe), harness.Rules("ann", access.Topic, "KV_mine", access.Describe),
		harness.Rules("ann", access.Group, "*", access.Describe), harness.Rules("ann", access.TransactionalID, "mine", access.Describe))...))
	b := s.signIn(browser, "ann", "a password")
	b.expect("status of 403")
	for _, page := range []string{"schemas", "queues", "streams", "buckets", "transactions"} {
		b.visit(page)
		b.sees("td", "mine")
		b.await("!document.body.textContent.includes('theirs')")
	}
	for _, page := range []string{
		"schemas/theirs-value", "queues/shipping/theirs", "streams/theirs", "streams/mine/messages", "streams/mine/subjects", "buckets/mine/kv",
		"buckets/mine/kv?key=theme", "buckets/mine/object", "transactions/theirs", "nodes", "nodes/1/settings", "balancer", "backups",
		"access/users", "access/acls", "access/quotas",
	} {
		b.visit(page)
		b.sees("main .problem", "ann")
		b.lacks("main :is(td, pre, summary)")
	}
	b.visit("transactions/mine")
	b.press("Abort")
	b.press("Abort transaction")
	b.sees("dialog .problem", "ann")
}

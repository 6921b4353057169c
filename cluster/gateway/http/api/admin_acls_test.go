//go:build node || integration

package api_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/integration"
)

// adminRoute is a request with the ACLs that it needs. @ is "mine", which the ACLs name, or "theirs" or "ghost", which they do not.
// A list that is filtered, and not denied, has the status 0.
type adminRoute struct {
	request, body, needs string
	status               int
	audited              string
}

var adminRoutes = []adminRoute{
	{"GET subjects", "", "describe topic mine", 0, ""},
	{"GET subjects/@-value", "", "describe topic mine", 200, ""},
	{"GET subjects/@-value/comparison?from=1&to=1", "", "describe topic mine", 200, ""},
	{"GET users", "", "describe cluster", 200, ""},
	{"POST users", `{"name":"bob","password":"unlogged"}`, "alter cluster", 204, "alter user"},
	{"PATCH users/bob", `{"password":"unlogged"}`, "alter cluster", 204, "alter user"},
	{"DELETE users/bob", "", "alter cluster", 204, "alter user"},
	{"GET acls", "", "describe cluster", 200, ""},
	{"POST acls", aclBody("bob allow read topic t"), "alter cluster", 200, "create rule"},
	{"POST acls/delete", aclBody("bob allow read topic t"), "alter cluster", 200, "delete rule"},
	{"GET acls/explain?user=bob&operation=alter&resource_type=cluster", "", "describe cluster", 200, ""},
	{"GET quotas", "", "describe-configs cluster", 200, ""},
	{"PATCH quotas", `{"user":"bob","limits":{"request_percentage":5}}`, "alter-configs cluster", 204, "alter quota"},
	{"GET queues", "", "describe topic mine, describe group mine", 0, ""},
	{"GET streams/@/consumers", "", "describe topic mine", 200, ""},
	{"POST queues", `{"topic":"@","name":"new"}`, "read topic mine, read group new", 204, "put queue"},
	{"GET queues/mine/@", "", "describe topic mine, describe group mine", 200, ""},
	{"PATCH queues/@/mine", `{"settings":{"dead_letter_topic":"KV_mine"}}`, "read topic mine, read group mine, write topic KV_mine",
		204, "put queue"},
	{"POST queues/mine/@/pause", "", "read topic mine, read group mine", 204, "pause queue"},
	{"POST queues/@/mine/resume", "", "read topic mine, read group mine", 204, "resume queue"},
	{"POST queues/mine/@/reset", `{"to":0,"execute":true}`, "read topic mine, read group mine", 200, "reset queue"},
	{"DELETE queues/mine/@", "", "read topic mine, delete group mine", 204, "delete queue"},
	{"GET transactions", "", "describe transactional-id mine", 0, ""},
	{"GET transactions/@", "", "describe transactional-id mine", 200, ""},
	{"GET hanging-transactions", "", "describe cluster", 200, ""},
	{"POST hanging-transactions/abort", "", "alter cluster", 409, ""},
	{"POST transactions/@/abort", "", "write transactional-id mine", 204, "abort transaction"},
	{"GET streams", "", "describe topic mine", 0, ""},
	{"GET streams/@", "", "describe topic mine", 200, ""},
	{"GET streams/@/subjects", "", "read topic mine", 200, ""},
	{"GET streams/@/messages", "", "read topic mine", 200, ""},
	{"POST streams/@/purge", "", "delete topic mine", 200, "purge stream"},
	{"GET buckets", "", "describe topic KV_mine", 0, ""},
	{"PUT buckets/kv/@/entry?key=k", "unlogged", "write topic KV_mine", 200, ""},
	{"GET buckets/kv/@/keys", "", "read topic KV_mine", 200, ""},
	{"GET buckets/kv/@/entry?key=k", "", "read topic KV_mine", 200, ""},
	{"DELETE buckets/kv/@/entry?key=k", "", "write topic KV_mine", 200, ""},
	{"GET buckets/object/@/objects", "", "read topic OBJ_mine", 200, ""},
	{"GET buckets/object/@/content?name=o", "", "read topic OBJ_mine", 200, ""},
	{"GET nodes", "", "describe cluster", 200, ""},
	{"GET nodes/1/memory", "", "describe cluster", 200, ""},
	{"GET nodes/1/settings", "", "describe-configs cluster", 200, ""},
	{"POST nodes/1/drain", "", "alter cluster", 400, "change member"}, // it is the only one
	{"POST nodes/1/undrain", "", "alter cluster", 204, "change member"},
	{"GET balancer", "", "describe cluster", 200, ""},
	{"PATCH balancer", `{"mode":"paused"}`, "alter cluster", 204, "alter balancer"},
	{"GET backups/status", "", "describe cluster", 200, ""},
	{"GET backups", "", "alter cluster", 200, ""},
	{"POST backups/start", "", "alter cluster", 204, "create backup"},
}

// createMineAndTheirs makes everything twice, and lets things of one name refer to those of the other.
func (d testNode) createMineAndTheirs() {
	js := d.jetStream(nats.UserInfo("admin", passwordOf("admin")))
	for _, name := range []string{"mine", "theirs"} {
		d.succeeds(js.CreateStream(d.ctx, jetstream.StreamConfig{Name: name}))
		d.succeeds(js.CreateConsumer(d.ctx, name, jetstream.ConsumerConfig{Durable: "mine"}))
		d.succeeds(js.CreateConsumer(d.ctx, name, jetstream.ConsumerConfig{Durable: "theirs"}))
		d.succeeds(js.CreateKeyValue(d.ctx, jetstream.KeyValueConfig{Bucket: name}))
		store, err := js.CreateObjectStore(d.ctx, jetstream.ObjectStoreConfig{Bucket: name})
		check(d.t, err)
		d.succeeds(store.PutString(d.ctx, "o", "x"))
		d.beginTransaction(name, "shared", "theirs-too")
	}
	d.registerSchema("mine-value", schema.Schema{Text: `{"type":"record","name":"A","fields":[]}`})
	d.registerSchema("theirs-value", schema.Schema{
		Text: `{"type":"array","items":"A"}`, References: []schema.Reference{{Name: "A", Subject: "mine-value", Number: 1}},
	})
}

// Goal: each route needs all of its ACLs, reveals no other names, and audits its changes. Method: a user for each route, whose ACLs
// are weakened one at a time, and who also asks for the names of others. The request with all ACLs is the control.
func TestAdminRoutesNeedTheirACLs(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	admin := openAsAdmin(t, cluster.Config{NATS: loopback, Link: loopback, Backup: backup.Config{URL: filepath.Join(t.TempDir(), "theirs")}})
	admin.createMineAndTheirs()
	admin.newUser("reader", "describe cluster", "read topic *").want(200, `"transactions":[]`, "GET hanging-transactions", "")
	for i, route := range adminRoutes {
		route.check(admin, fmt.Sprint("user", i))
	}
	for i, route := range adminRoutes {
		if route.audited != "" {
			filter := fmt.Sprintf(`value.event == "changed" && value.door == "http" && value.user == "user%d"`, i)
			admin.until(route.audited, "GET topics/__audit/records?filter="+url.QueryEscape(filter))
		}
	}
	admin.finds("", "topics/__audit/records?contains=unlogged")
}

func (r adminRoute) check(admin testNode, name string) {
	needs := strings.Split(r.needs, ", ")
	user := admin.newUser(name, needs...)
	ask := func(whose string, status int) string {
		return user.want(status, "", strings.ReplaceAll(r.request, "@", whose), strings.ReplaceAll(r.body, "@", whose))
	}
	for _, acl := range needs {
		admin.want(200, "", "POST acls/delete", aclBody(name+" allow "+acl))
		if op, resource, _ := strings.Cut(acl, " "); op != "describe" {
			admin.want(200, "", "POST acls", aclBody(name+" allow describe "+resource))
		}
		if r.status == 0 {
			user.want(200, `"total":0`, r.request, "")
		} else {
			ask("mine", 403)
		}
		admin.want(200, "", "POST acls", aclBody(name+" allow "+acl))
	}
	if strings.Contains(r.request+r.body, "@") {
		if theirs, ghost := ask("theirs", 403), ask("ghost", 403); strings.ReplaceAll(theirs, "theirs", "ghost") != ghost {
			admin.t.Errorf("%s reveals what exists: %s, and %s", r.request, theirs, ghost)
		}
	}
	got := ask("mine", cmp.Or(r.status, 200))
	if strings.Contains(got, "theirs") && !strings.HasSuffix(r.request, "settings") || r.status == 0 && !strings.Contains(got, `"total":1`) {
		admin.t.Errorf("%s: %s", r.request, got)
	}
}

// Goal: no route is missing from the table. Method: each operation of the document must match one of its requests.
func TestAdminRoutesAreAllChecked(t *testing.T) {
	text, err := os.ReadFile("admin_openapi.json")
	check(t, err)
	var document struct{ Paths map[string]map[string]any }
	check(t, json.Unmarshal(text, &document))
	delete(document.Paths, "/api/v1/whoami") // it needs no ACL
	for path, operations := range document.Paths {
		for method := range operations {
			route := strings.ToUpper(method) + " " + strings.TrimPrefix(path, "/api/v1/")
			pattern := regexp.MustCompile("^" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(route, "[^/]+") + `($|\?)`)
			if !slices.ContainsFunc(adminRoutes, func(r adminRoute) bool { return pattern.MatchString(r.request) }) {
				t.Errorf("%s has no row in adminRoutes", route)
			}
		}
	}
}

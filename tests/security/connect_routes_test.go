//go:build node || integration

package security

import (
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	httpconnectors "github.com/millstream-io/millstream/cluster/connectors/http"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// What a route of connectors takes, beside aLogin and rules.
const (
	toOwn     = "to own the connector"
	toConnect = "create cluster, write topic cthere"
)

const generated = `{"connector.class":"generator","topic":"cthere","rate":"0","count":"5","errors.deadletterqueue.topic.name":"cdead"}`

// connectRouteRow is a route of connectors, what stands for its {name}, a body for it, and what that takes.
type connectRouteRow struct{ route, name, body, needs string }

// connectRouteTable is in an order in which the owner may ask for all.
var connectRouteTable = []connectRouteRow{
	{"GET /health", "", "", "anybody"},
	{"POST /connectors/{name}/webhook", "hook", "{}", "anybody"}, // who has the secret
	{"GET /{$}", "", "", aLogin},
	{"GET /connectors", "", "", aLogin},
	{"GET /connectors/{$}", "", "", aLogin},
	{"GET /connector-plugins", "", "", aLogin},
	{"GET /connector-plugins/{$}", "", "", aLogin},
	{"GET /connector-plugins/{name}/config", "generator", "", aLogin},
	{"PUT /connector-plugins/{name}/config/validate", "generator", generated, toConnect},
	{"POST /connector-plugins/{name}/preview", "generator", generated, toConnect},
	{"POST /connectors", "", `{"name":"there","config":` + generated + `}`, toConnect},
	{"POST /connectors/{$}", "", `{"name":"other","initial_state":"STOPPED","config":` + generated + `}`, toConnect},
	{"PUT /connectors/{name}/config", "", generated, toConnect},
	{"PATCH /connectors/{name}/config", "", "{}", toConnect},
	{"GET /connectors/{name}", "", "", toOwn},
	{"GET /connectors/{name}/config", "", "", toOwn},
	{"GET /connectors/{name}/status", "", "", toOwn},
	{"GET /connectors/{name}/tasks", "", "", toOwn},
	{"GET /connectors/{name}/tasks/{task}/status", "", "", toOwn},
	{"POST /connectors/{name}/tasks/{task}/restart", "", "", toOwn},
	{"POST /connectors/{name}/restart", "", "", toOwn},
	{"POST /connectors/{name}/snapshot", "", `{"table":"shop.items"}`, toOwn},
	{"POST /connectors/{name}/compare", "", "{}", toOwn},
	{"POST /connectors/{name}/skip", "there-out", `{"topic":"cskipped","partition":0,"offset":0}`, toOwn},
	{"GET /connectors/{name}/dead-letters", "", "", toOwn},
	{"POST /connectors/{name}/dead-letters/resend", "", "{}", toOwn},
	{"GET /connectors/{name}/topics", "", "", toOwn},
	{"PUT /connectors/{name}/topics/reset", "", "", toOwn},
	{"PUT /connectors/{name}/pause", "", "", toOwn},
	{"PUT /connectors/{name}/resume", "", "", toOwn},
	{"PUT /connectors/{name}/stop", "", "", toOwn},
	{"GET /connectors/{name}/offsets", "", "", toOwn},
	{"PATCH /connectors/{name}/offsets", "", `{"offsets":[{"partition":{"where":"number"},"offset":{"at":"2"}}]}`, toOwn},
	{"DELETE /connectors/{name}/offsets", "", "", toOwn},
	{"DELETE /connectors/{name}", "", "", toOwn},
	{"GET /admin/loggers", "", "", aLogin},
	{"GET /admin/loggers/{$}", "", "", aLogin},
	{"GET /admin/loggers/{name}", "root", "", aLogin},
	{"PUT /admin/loggers/{name}", "root", `{"level":"INFO"}`, "alter cluster"},
}

// Goal: every route of connectors needs authentication and what its row says, and an unauthorized client learns of no connector.
// Method: each is asked for without authentication, without an ACL, and by who may, which is the control.
func TestConnectEveryRoute(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) {
		source := generator.Source()
		source.Snapshots = true
		c.Connect = &worker.Config{Plugins: []connect.Plugin{source, httpconnectors.Webhook(), file.Sink()}, Files: t.TempDir()}
	})
	w.addTopic(t, "cthere")
	w.addTopic(t, "cdead")
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: "read topic cdead, write topic cdead"}.rules(t, "owner", -1)...))
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: toConnect}.rules(t, "owner", -1)...))
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: "alter cluster"}.rules(t, "operator", -1)...))
	nobody, owner, operator := w.certificateOf(t, "nobody"), w.certificateOf(t, "owner"), w.certificateOf(t, "operator")
	const hook = `{"connector.class":"webhook","topic":"cthere","secret":"of the hook"}`
	if a, body := w.httpAsk(t, owner, "", "PUT", "/connectors/hook/config", hook); a.StatusCode != 201 || strings.Contains(body, "of the") {
		t.Fatalf("%s %q", a.Status, body)
	}
	if a, body := w.httpAsk(t, owner, "", "POST", "/connectors/hook/webhook", "{}"); a.StatusCode != http.StatusUnauthorized {
		t.Errorf("a login is taken for the secret of a webhook: %s %q", a.Status, body)
	}
	w.addTopic(t, "cskipped")
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: "read topic cskipped"}.rules(t, "owner", -1)...))
	_, err := w.Client().Produce(within(t), client.Record{Topic: "cskipped", Value: []byte("1")})
	check(t, err)
	const sink = `{"name":"there-out","initial_state":"STOPPED","config":{"connector.class":"file-sink","topics":"cskipped","file":"out"}}`
	if a, body := w.httpAsk(t, owner, "", "POST", "/connectors", sink); a.StatusCode != http.StatusCreated {
		t.Fatalf("%s %q", a.Status, body)
	}
	for _, r := range connectRouteTable {
		method, path, _ := strings.Cut(strings.NewReplacer("{name}", cmp.Or(r.name, "there"), "{task}", "0", "{$}", "").Replace(r.route), " ")
		a, body := w.httpAsk(t, w.trust(), "Bearer of the hook", method, path, r.body)
		if want := map[bool]int{true: 200, false: 401}[r.needs == "anybody"]; a.StatusCode != want {
			t.Errorf("%s without a login: %s %q", r.route, a.Status, body)
		}
		if r.needs == "anybody" {
			continue
		}
		a, body = w.httpAsk(t, nobody, "", method, path, r.body)
		_, ghost := w.httpAsk(t, nobody, "", method, strings.ReplaceAll(path, "there", "ghost"), r.body)
		if a.StatusCode != cmp.Or(map[string]int{aLogin: 200, toOwn: 404}[r.needs], 403) || strings.Contains(body, `"hook"`) ||
			strings.ReplaceAll(body, "there", "ghost") != strings.ReplaceAll(ghost, "there", "ghost") {
			t.Errorf("%s without a rule: %s %.300q, and of what does not exist %.300q", r.route, a.Status, body, ghost)
		}
		who := owner
		if r.needs == "alter cluster" {
			who = operator
		}
		a, body = w.httpAsk(t, who, "", method, path, r.body)
		if a.StatusCode/100 != 2 {
			t.Errorf("%s by who may: %s %q", r.route, a.Status, body)
		}
	}
}

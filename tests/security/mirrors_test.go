//go:build node || integration

package security

import (
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// mirrorRouteRow is a route of mirrors, a body for it, and the status that a user without any ACL gets. SOURCE is an address.
type mirrorRouteRow struct {
	route, body string
	stranger    int
}

var mirrorRouteTable = []mirrorRouteRow{
	{"GET /api/v1/mirrors", "", http.StatusOK},
	{"GET /api/v1/mirrors/{name}", "", http.StatusNotFound},
	{"POST /api/v1/mirrors/{name}/plan", `{"config":{"bootstrap.servers":"SOURCE"}}`, http.StatusForbidden},
	{"POST /api/v1/mirrors/{name}/verify", "{}", http.StatusNotFound},
	{"POST /api/v1/mirrors/{name}/promote", `{"force":true}`, http.StatusNotFound},
}

// Goal: every route of mirrors needs authentication, and an unauthorized client learns of no mirror and no topic.
// Method: each is asked for without authentication, without an ACL, and by the mirror's owner, which is the control.
func TestMirrorEveryRoute(t *testing.T) {
	t.Parallel()
	source := clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0"})
	_, err := source.Client().CreateTopic(within(t), client.NewTopic{Name: "mthere", Partitions: 1})
	check(t, err)
	w := newWorld(t, func(c *cluster.Config) { c.Connect = &worker.Config{Plugins: []connect.Plugin{kafka.Mirror()}} })
	const toMirror = "create cluster, write topic mthere, read topic mthere, alter topic mthere, alter-configs topic mthere"
	check(t, w.Client().CreateRules(within(t), rpcRow{needs: toMirror}.rules(t, "owner", -1)...))
	nobody, owner := w.certificateOf(t, "nobody"), w.certificateOf(t, "owner")
	config := `{"connector.class":"mirror","sync.schemas.enabled":"false","bootstrap.servers":"` + source.KafkaAddr() + `"}`
	if a, body := w.httpAsk(t, owner, "", "PUT", "/connectors/there/config", config); a.StatusCode != http.StatusCreated {
		t.Fatalf("%s %q", a.Status, body)
	}
	clustertest.Await(t, "the mirrored topic", func() bool {
		_, body := w.httpGet(t, owner, "", "/api/v1/mirrors/there")
		return strings.Contains(body, "mthere") && strings.Contains(body, "following")
	})
	for _, r := range mirrorRouteTable {
		method, path, _ := strings.Cut(strings.ReplaceAll(r.route, "{name}", "there"), " ")
		sent := strings.ReplaceAll(r.body, "SOURCE", source.KafkaAddr())
		if a, body := w.httpAsk(t, w.trust(), "", method, path, sent); a.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without a login: %s %q", r.route, a.Status, body)
		}
		a, body := w.httpAsk(t, nobody, "", method, path, sent)
		_, ghost := w.httpAsk(t, nobody, "", method, strings.ReplaceAll(path, "there", "ghost"), sent)
		tellsNothing := strings.ReplaceAll(body, "there", "ghost") == strings.ReplaceAll(ghost, "there", "ghost")
		if listed := strings.Contains(body, `"name":"there"`); a.StatusCode != r.stranger || !tellsNothing || listed {
			t.Errorf("%s without a rule: %s %.300q, and of what does not exist %.300q", r.route, a.Status, body, ghost)
		}
		if a, body = w.httpAsk(t, owner, "", method, path, sent); a.StatusCode != http.StatusOK || !strings.Contains(body, `there"`) {
			t.Errorf("%s by the owner: %s %q", r.route, a.Status, body)
		}
	}
}

//go:build node || integration

package security

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// registryRow says what one route of the registry takes: an operation on the subject's topic or on the cluster, or only
// authentication.
type registryRow struct{ route, needs string }

const (
	aLogin = "a login"
	aList  = "a login, and describe on what it lists"
)

var registryTable = []registryRow{
	{"GET /subjects", aList},
	{"GET /subjects/{$}", aList},
	{"POST /subjects/{subject}", "describe topic"},
	{"DELETE /subjects/{subject}", "delete topic"},
	{"GET /subjects/{subject}/versions", "describe topic"},
	{"GET /subjects/{subject}/versions/{$}", "describe topic"},
	{"POST /subjects/{subject}/versions", "write topic"},
	{"POST /subjects/{subject}/versions/{$}", "write topic"},
	{"GET /subjects/{subject}/versions/{version}", "describe topic"},
	{"DELETE /subjects/{subject}/versions/{version}", "delete topic"},
	{"GET /subjects/{subject}/versions/{version}/schema", "describe topic"},
	{"GET /subjects/{subject}/versions/{version}/referencedby", "describe topic"},
	{"GET /schemas", aList},
	{"GET /schemas/{$}", aList},
	{"GET /schemas/types", aLogin},
	{"GET /schemas/ids/{id}", "describe topic"},
	{"GET /schemas/ids/{id}/schema", "describe topic"},
	{"GET /schemas/ids/{id}/subjects", "describe topic"},
	{"GET /schemas/ids/{id}/versions", "describe topic"},
	{"POST /schemas/adopt", "alter cluster"},
	{"POST /compatibility/subjects/{subject}/versions", "describe topic"},
	{"POST /compatibility/subjects/{subject}/versions/{version}", "describe topic"},
	{"GET /config", aLogin},
	{"PUT /config", "alter-configs cluster"},
	{"DELETE /config", "alter-configs cluster"},
	{"GET /config/{$}", aLogin},
	{"PUT /config/{$}", "alter-configs cluster"},
	{"DELETE /config/{$}", "alter-configs cluster"},
	{"GET /config/{subject}", "describe topic"},
	{"PUT /config/{subject}", "alter-configs topic"},
	{"DELETE /config/{subject}", "alter-configs topic"},
	{"GET /mode", aLogin},
	{"PUT /mode", "alter-configs cluster"},
	{"DELETE /mode", "alter-configs cluster"},
	{"GET /mode/{$}", aLogin},
	{"PUT /mode/{$}", "alter-configs cluster"},
	{"DELETE /mode/{$}", "alter-configs cluster"},
	{"GET /mode/{subject}", "describe topic"},
	{"PUT /mode/{subject}", "alter-configs topic"},
	{"DELETE /mode/{subject}", "alter-configs topic"},
	{"GET /contexts", aLogin},
	{"GET /associations/", aLogin},
}

// registryBody is one that every route takes.
const registryBody = `{"schema":"\"string\"","compatibility":"FULL","mode":"READWRITE"}`

// Goal: every route of the registry needs authentication and the ACL of its row, and who lacks it does not learn which subjects
// exist.
// Method: each row gets a subject, and is asked for without authentication, without an ACL, and with its ACL, which is the
// control.
func TestRegistryEveryRoute(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) { c.Schemas = languages.All() })
	admin := "Basic " + base64.StdEncoding.EncodeToString([]byte("admin:"+adminPassword))
	nobody := w.certificateOf(t, "nobody")
	for i, r := range registryTable {
		topic := fmt.Sprintf("s%d@", i)
		subject := strings.ReplaceAll(topic, "@", "there") + "-value"
		var made struct{ ID json.Number }
		for _, route := range []string{"POST /subjects/@/versions", "PUT /config/@", "PUT /mode/@"} {
			method, path, _ := strings.Cut(strings.ReplaceAll(route, "@", subject), " ")
			a, body := w.httpAsk(t, w.trust(), admin, method, path, registryBody)
			if a.StatusCode != http.StatusOK || json.Unmarshal([]byte(body), &made) != nil {
				t.Fatalf("%s: %s %q", path, a.Status, body)
			}
		}
		filled := strings.NewReplacer("{$}", "", "{subject}", subject, "{version}", "1", "{id}", made.ID.String())
		method, path, _ := strings.Cut(filled.Replace(r.route), " ")
		if a, body := w.httpAsk(t, w.trust(), "", method, path, registryBody); a.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without a login: %s %q", r.route, a.Status, body)
		}

		without, with, needs := http.StatusForbidden, http.StatusOK, r.needs
		if needs == aLogin || needs == aList {
			if r.route == "GET /associations/" { // there are none
				with = http.StatusNotFound
			}
			without, needs = with, "describe topic"
		}
		a, body := w.httpAsk(t, nobody, "", method, path, registryBody)
		_, other := w.httpAsk(t, nobody, "", method, strings.ReplaceAll(path, "there", "ghost"), registryBody)
		if a.StatusCode != without || strings.ReplaceAll(body, "there", "ghost") != strings.ReplaceAll(other, "there", "ghost") ||
			!strings.Contains(path, subject) && strings.Contains(body, subject) {
			t.Errorf("%s without a rule: %s %q, and of what does not exist %q", r.route, a.Status, body, other)
		}

		if strings.HasSuffix(needs, " topic") {
			needs += " " + topic
		}
		user := fmt.Sprint("user", i)
		check(t, w.Client().CreateRules(within(t), rpcRow{needs: needs}.rules(t, user, -1)...))
		a, body = w.httpAsk(t, w.certificateOf(t, user), "", method, path, registryBody)
		if a.StatusCode != with || r.needs == aList && !strings.Contains(body, subject) {
			t.Errorf("%s with its rule: %s %q", r.route, a.Status, body)
		}
	}
}

//go:build node || integration

package restproxy_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
)

const password = "the same for all users"

// loggingIn carries requests as the admin's, unless they say otherwise.
type loggingIn struct{ http.RoundTripper }

func (l loggingIn) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Header.Get("Authorization") == "" {
		r = r.Clone(r.Context())
		r.SetBasicAuth("admin", password)
	}
	return l.RoundTripper.RoundTrip(r)
}

// securedWorld asks with TLS and HTTP/2, as the admin.
func securedWorld(t *testing.T) world {
	ca, err := certs.NewAuthority("tests")
	check(t, err)
	pair, err := ca.Server("127.0.0.1")
	check(t, err)
	c, dir := withRegistry(), t.TempDir()
	c.AutoCreateTopics = true
	c.Security = cluster.Security{AdminPassword: password, TLS: cluster.TLS{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key")}}
	check(t, os.WriteFile(c.Security.TLS.Cert, pair.Cert, 0o600))
	check(t, os.WriteFile(c.Security.TLS.Key, pair.Key, 0o600))
	m := start(t, c)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Pair().Cert)
	way := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
	t.Cleanup(way.CloseIdleConnections)
	url := "https://" + m.HTTPAddr()
	return world{Member: m, t: t, url: url, http: routertest.Client(t, url, loggingIn{way})}
}

func (w world) as(user string) world {
	return w.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

func (w world) user(name string) world {
	check(w.t, w.Client().SetPassword(within(w.t), name, password))
	return w.as(name)
}

func (w world) allow(user string, op access.Operation, kind access.Kind, name string) {
	check(w.t, w.Client().CreateRules(within(w.t), access.Rule{
		Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Operation: op, Kind: kind, Name: name, Pattern: access.Literal,
	}))
}

// Goal: who has no ACL changes nothing and learns nothing of what exists. Method: each route that names a topic, a group or rules
// is asked for what is there and for what is not, and the lists are empty.
func TestNoRuleNoAnswer(t *testing.T) {
	t.Parallel()
	w := securedWorld(t)
	w.topic("there", 1)
	w.want("POST "+w.instance("there", "one", "json", "")+"/offsets", `{"offsets":[{"topic":"there","partition":0,"offset":0}]}`, 200)
	w.as("stranger").want("GET /topics", "", 40101)
	nobody, c := w.user("nobody").sending("json"), w.v3()
	body := `{"records":[{}],"topic_name":"NAME","partitions_count":2,"value":"1",` + rule[1:]
	for _, request := range []string{
		"GET /topics/NAME", "POST /topics/NAME", "GET /topics/NAME/partitions", "GET /topics/NAME/partitions/0",
		"POST /topics/NAME/partitions/0", "GET /topics/NAME/partitions/0/offsets", "POST /consumers/NAME",
		"POST C/topics", "GET T", "PATCH T", "DELETE T", "POST T/records", "GET T/configs", "POST T/configs:alter", "GET T/configs/retention.ms",
		"PUT T/configs/retention.ms", "DELETE T/configs/retention.ms", "GET T/partitions", "GET T/partitions/0", "GET T/partitions/0/replicas",
		"GET T/partitions/0/replicas/1", "GET T/partitions/0/reassignment", "GET T/partitions/-/reassignment",
		"GET G", "GET G/consumers", "GET G/consumers/x", "GET G/consumers/x/assignments", "GET G/consumers/x/assignments/there/partitions/0",
		"GET G/lags", "GET G/lags/there/partitions/0", "GET G/lag-summary",
		"GET C/acls", "POST C/acls", "POST C/acls:batch", "DELETE C/acls" + ruleQuery,
		"GET C/broker-configs", "GET C/broker-configs/x", "GET C/brokers/1/configs", "GET C/brokers/1/configs/x",
	} {
		request = strings.NewReplacer(" C", " "+c, " T", " "+c+"/topics/NAME", " G", " "+c+"/consumer-groups/NAME").Replace(request)
		ask := func(name string) string {
			named := strings.NewReplacer("NAME", name)
			sent := named.Replace(body)
			if strings.HasSuffix(request, ":batch") {
				sent = `{"data":[` + rule + `]}`
			}
			return strings.ReplaceAll(nobody.want(named.Replace(request), sent, 40301), name, "NAME")
		}
		if there, ghost := ask("there"), ask("ghost"); there != ghost {
			t.Errorf("%s tells %s from %s", request, there, ghost)
		}
	}
	nobody.want("GET /topics", "", 200, "[]")
	for _, list := range []string{"/topics", "/consumer-groups", "/brokers/1/partition-replicas"} {
		nobody.want("GET "+c+list, "", 200, `"data":[]`)
	}
}

// Goal: an instance is its user's alone, and reads only what that user may, for as long as they may. Method: two users; rules are
// given one by one, and taken away while records are in hand.
func TestInstancesKeepToRights(t *testing.T) {
	t.Parallel()
	w := securedWorld(t)
	w.topic("t", 1)
	w.topic("secret", 1)
	ada, bob := w.user("ada"), w.user("bob")
	w.allow("ada", access.Write, access.Topic, "t")
	w.allow("ada", access.Write, access.Topic, "new")
	ada.sending("json").want("POST /topics/t", `{"records":[{"value":1},{"value":2}]}`, 200)
	ada.sending("json").want("POST /topics/new", `{"records":[{"value":1}]}`, 40301)
	w.sending("avro").want("POST /topics/secret", `{"value_schema":"\"int\"","records":[{"value":1}]}`, 200)
	ada.want("POST "+w.v3()+"/topics/t/records", `{"value":{"subject":"secret-value","data":1}}`, 40301)
	ada.want("GET /topics/t", "", 200, `"configs":{}`)

	w.allow("ada", access.Read, access.Group, "g")
	w.allow("bob", access.Read, access.Group, "g")
	one := ada.instance("g", "one", "json", "")
	for _, request := range []string{"GET " + one + "/records", "GET " + one + "/subscription", "POST " + one + "/offsets", "DELETE " + one} {
		bob.want(request, "", 40403)
		w.want(request, "", 40403)
	}
	ada.want("POST "+one+"/subscription", `{"topics":["t"]}`, 40301)
	ada.want("POST "+one+"/assignments", `{"partitions":[{"topic":"t","partition":0}]}`, 40301)
	ada.want("POST "+one+"/offsets", `{"offsets":[{"topic":"secret","partition":0,"offset":0}]}`, 40301)
	w.allow("ada", access.Read, access.Topic, "t")
	ada.want("POST "+one+"/subscription", `{"topic_pattern":".*"}`, 204)
	ada.want("GET "+one+"/subscription", "", 200, `{"topics":["t"]}`)
	ada.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
	ada.want("GET "+one+"/records?timeout=60000&max_bytes=1", "", 200, `"value":1,`)
	w.want("DELETE "+w.v3()+"/acls"+ruleQuery, "", 200, "User:ada")
	ada.want("GET "+one+"/records?timeout=60000", "", 40301)

	check(t, w.Client().DeleteUser(within(t), "ada"))
	w.user("ada").want("GET "+one+"/subscription", "", 40403)
}

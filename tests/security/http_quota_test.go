//go:build node || integration

package security

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/query"
)

// asker is a spender at the HTTP listener. Each request has a connection of its own, as those of curl have.
type asker struct {
	spender
	login *tls.Config
}

// refusedLine finds an error in a response that goes on.
var refusedLine = regexp.MustCompile(`"error":\{|"error_code":[45]`)

// ask returns the response, which has to be a success. The type is the one that the proxy wants; other routes look at none.
func (a asker) ask(method, path string, body io.Reader) string {
	a.t.Helper()
	way := &http.Transport{TLSClientConfig: a.login, DisableKeepAlives: true}
	r, err := http.NewRequestWithContext(within(a.t), method, "https://"+a.w.HTTPAddr()+strings.ReplaceAll(path, "@", a.name), body)
	check(a.t, err)
	if !strings.HasPrefix(path, "/v3/") {
		r.Header.Set("Content-Type", "application/vnd.kafka.json.v2+json")
	}
	answer, err := way.RoundTrip(r)
	check(a.t, err)
	text, err := io.ReadAll(answer.Body)
	check(a.t, err)
	check(a.t, answer.Body.Close())
	if answer.StatusCode/100 != 2 || refusedLine.Match(text) {
		a.t.Fatalf("%s %s: %s %.300s", method, path, answer.Status, text)
	}
	return string(text)
}

// posts sends a body with a value in the place of %s, and the user's name in that of @.
func (a asker) posts(path, form string) spend {
	return func(bytes int) { a.ask("POST", path, a.body(form, bytes)) }
}

func (a asker) body(form string, bytes int) *strings.Reader {
	return strings.NewReader(strings.Replace(strings.ReplaceAll(form, "@", a.name), "%s", strings.Repeat("x", bytes), 1))
}

// declared gives the user's topic a stream of the same name.
func (a asker) declared() asker {
	a.ask("POST", "/ksql", a.body("CREATE STREAM @ (v VARCHAR) WITH (KAFKA_TOPIC = '@', VALUE_FORMAT = 'JSON')", 0))
	return a
}

// gets writes each record from inside, and reads until it has come.
func (a asker) gets(read func(offset int) string) spend {
	offset := 0
	return func(bytes int) {
		value := strings.Repeat("x", bytes)
		_, err := a.w.Client().Produce(within(a.t), client.Record{Topic: a.name, Value: fmt.Appendf(nil, `{"v":%q}`, value)})
		check(a.t, err)
		for ctx := within(a.t); !strings.Contains(read(offset), value); {
			check(a.t, ctx.Err())
		}
		offset++
	}
}

const (
	v3Records = "/v3/clusters/%s/topics/@/records"
	v3Record  = `{"value":{"type":"STRING","data":"%s"}}`
)

var httpWays = map[string]struct {
	limit string
	way   func(asker) spend
}{
	"produce":    {access.ProduceBytes, func(a asker) spend { return a.posts("/api/v1/topics/@/records", "%s") }},
	"v2 produce": {access.ProduceBytes, func(a asker) spend { return a.posts("/topics/@", `{"records":[{"value":"%s"}]}`) }},
	"v3 produce": {access.ProduceBytes, func(a asker) spend { return a.posts(fmt.Sprintf(v3Records, a.w.ClusterID()), v3Record) }},
	"v3 chunks": {access.ProduceBytes, func(a asker) spend {
		return func(n int) {
			a.ask("POST", fmt.Sprintf(v3Records, a.w.ClusterID()), io.MultiReader(a.body(v3Record, n)))
		}
	}},
	"INSERT": {access.ProduceBytes, func(a asker) spend { return a.declared().posts("/ksql", "INSERT INTO @ VALUES ('%s')") }},
	"inserts": {access.ProduceBytes, func(a asker) spend {
		return a.declared().posts("/inserts-stream", `{"target":"@"}`+"\n"+`{"v":"%s"}`)
	}},
	"read": {access.FetchBytes, func(a asker) spend {
		return a.gets(func(at int) string { return a.ask("GET", fmt.Sprint("/api/v1/topics/@/records?from=", at), nil) })
	}},
	"v2 poll": {access.FetchBytes, func(a asker) spend {
		a.posts("/consumers/@", `{"name":"i","format":"json","auto.offset.reset":"earliest"}`)(0)
		a.posts("/consumers/@/instances/i/assignments", `{"partitions":[{"topic":"@","partition":0}]}`)(0)
		return a.gets(func(int) string { return a.ask("GET", "/consumers/@/instances/i/records", nil) })
	}},
	"SELECT": {access.FetchBytes, func(a asker) spend {
		return a.declared().gets(func(at int) string {
			return a.ask("POST", "/query", a.body(fmt.Sprint("SELECT v FROM @ WHERE ROWOFFSET = ", at), 0))
		})
	}},
	"rows": {access.FetchBytes, func(a asker) spend {
		return a.queries(func(_ context.Context, g query.Get) ([]byte, error) {
			return []byte(a.ask("GET", "/api/v1/apps/@/stores/s/rows?key="+string(g.Row), nil)), nil
		})
	}},
}

// limit gives a user a rate for writing and for reading.
func (w *world) limit(t *testing.T, user string, rate float64) {
	check(t, w.goClient(t, remote.WithPassword("admin", adminPassword)).AlterQuotas(within(t), access.QuotaChange{
		Entity: access.Entity{User: access.Party{Name: user}}, Set: map[string]float64{access.ProduceBytes: rate, access.FetchBytes: rate},
	}))
}

// Goal: the quota of a user holds in every way of writing and reading by HTTP, for that user and limit alone.
// Method: a use beyond the burst and a small one, which has to wait for the debt. The control is the same work by another user.
func TestHTTPQuotasHold(t *testing.T) {
	t.Parallel()
	for name, c := range httpWays {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, func(c *cluster.Config) { c.SQL = &statements.Config{} })
			as := func(user string) spend { return c.way(asker{w.newSpender(t, user), w.certificateOf(t, user)}) }
			held, free := as("held"), as("free")
			w.limit(t, "held", quotaRate)
			w.holds(t, c.limit, held, free)
		})
	}
}

// Goal: the metrics count the pauses that are made, not each charge in debt. Method: at both listeners that pause before the next
// work, one use beyond the burst, and nothing after it.
func TestDebtIsNoPause(t *testing.T) {
	t.Parallel()
	for door, way := range map[string]func(asker) spend{"HTTP": httpWays["produce"].way, "gRPC": asker.getsRow} {
		t.Run(door, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			held := way(asker{w.newSpender(t, "held"), w.certificateOf(t, "held")})
			w.limit(t, "held", quotaRate)
			held(overdraft)
			if got := w.pauses(); len(got) > 0 {
				t.Errorf("pauses that nobody made: %v", got)
			}
		})
	}
}

// Goal: who owes more than one pause is rejected, so that new connections gain nothing. Method: a record of minutes' worth.
func TestHTTPQuotaRefuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	held := asker{w.newSpender(t, "held"), w.certificateOf(t, "held")}
	w.limit(t, "held", overdraft/300)
	held.posts("/api/v1/topics/@/records", "%s")(overdraft)
	for _, path := range []string{"/api/v1/topics/held/records", "/v3/clusters/" + w.ClusterID() + "/topics/held/records"} {
		a, text := w.httpAsk(t, w.certificateOf(t, "held"), "", "POST", path, "{}")
		if a.StatusCode != http.StatusTooManyRequests || a.Header.Get("Retry-After") != "10" || !strings.Contains(text, "quota") {
			t.Errorf("%s: %s %v %s", path, a.Status, a.Header, text)
		}
	}
	if got := held.ask("GET", "/api/v1/topics/@/records", nil); strings.Count(got, `"offset"`) != 1 {
		t.Errorf("the topic has %.200s", got)
	}
}

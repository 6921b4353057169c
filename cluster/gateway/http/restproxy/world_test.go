//go:build node || integration

package restproxy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// patience bounds every wait of these tests.
const patience = 2 * time.Minute

// world is a node, and somebody the caller it. Each response is held to the OpenAPI document.
type world struct {
	*cluster.Member
	t       *testing.T
	url     string
	http    *http.Client
	headers []string // of each request, in pairs
}

func start(t *testing.T, c cluster.Config) *cluster.Member {
	t.Helper()
	c.DataDir = t.TempDir()
	if c.HTTPListener == nil {
		c.HTTP = "127.0.0.1:0"
	}
	return clustertest.Start(t, c)
}

func newWorld(t *testing.T, c cluster.Config) world {
	t.Helper()
	m := start(t, c)
	url := "http://" + m.HTTPAddr()
	return world{Member: m, t: t, url: url, http: routertest.Client(t, url, nil)}
}

func withRegistry() cluster.Config { return cluster.Config{Schemas: languages.All()} }

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// with is the world for requests that have more headers.
func (w world) with(headers ...string) world {
	w.headers = append(w.headers[:len(w.headers):len(w.headers)], headers...)
	return w
}

// sending is the world for bodies of a format.
func (w world) sending(format string) world {
	return w.with("Content-Type", "application/vnd.kafka."+format+".v2+json")
}

func (w world) request(request string, body io.Reader) *http.Request {
	w.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(within(w.t), method, w.url+path, body)
	check(w.t, err)
	for i := 0; i < len(w.headers); i += 2 {
		r.Header.Set(w.headers[i], w.headers[i+1])
	}
	return r
}

func (w world) ask(request, body string) (status int, answer string) {
	w.t.Helper()
	a, err := w.http.Do(w.request(request, strings.NewReader(body)))
	check(w.t, err)
	b, err := io.ReadAll(a.Body)
	check(w.t, err)
	check(w.t, a.Body.Close())
	return a.StatusCode, string(b)
}

// want asks, and fails unless the response has a status, or an error_code, and all of some texts.
func (w world) want(request, body string, code int, has ...string) string {
	w.t.Helper()
	status, answer := w.ask(request, body)
	if code >= http.StatusBadRequest {
		has = append(has, fmt.Sprintf(`{"error_code":%d,`, code))
	}
	ok := status == code || status == code/100
	for _, text := range has {
		ok = ok && strings.Contains(answer, text)
	}
	if !ok {
		w.t.Fatalf("%s %.200s: %d %.2000s\nwant %d with %q", request, body, status, answer, code, has)
	}
	return answer
}

func (w world) topic(name string, partitions int) {
	w.t.Helper()
	_, err := w.Client().CreateTopic(within(w.t), client.NewTopic{Name: name, Partitions: partitions})
	check(w.t, err)
}

func (w world) write(topic string, p record.Partition, values ...string) {
	w.t.Helper()
	for _, v := range values {
		_, err := w.Client().Produce(within(w.t), client.Record{Topic: topic, Value: []byte(v)}.At(p))
		check(w.t, err)
	}
}

// instance makes one that begins at the first records, and returns its path. settings begin with a comma.
func (w world) instance(group, name, format, settings string) string {
	w.t.Helper()
	w.want("POST /consumers/"+group, fmt.Sprintf(`{"name":%q,"format":%q,"auto.offset.reset":"earliest"%s}`, name, format, settings), 200)
	return "/consumers/" + group + "/instances/" + name
}

// poll returns the values of one response.
func (w world) poll(instance, query string) (values []string) {
	w.t.Helper()
	var records []struct{ Value json.RawMessage }
	check(w.t, json.Unmarshal([]byte(w.want("GET "+instance+"/records?"+query, "", 200)), &records))
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

// reads fails unless the next values of an instance are these.
func (w world) reads(instance string, values ...string) {
	w.t.Helper()
	var got []string
	for ctx := within(w.t); len(got) < len(values) && ctx.Err() == nil; {
		got = append(got, w.poll(instance, "timeout=200")...)
	}
	if fmt.Sprint(got) != fmt.Sprint(values) {
		w.t.Fatalf("%s reads %.500s, want %.500s", instance, fmt.Sprint(got), fmt.Sprint(values))
	}
}

// committed fails unless a group has committed these offsets.
func (w world) committed(group string, want ...record.Offset) {
	w.t.Helper()
	all, err := w.Client().GroupOffsets(within(w.t), group)
	check(w.t, err)
	var got []record.Offset
	for _, o := range all {
		got = append(got, o.Offset)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.t.Fatalf("group %s has committed %v, want %v", group, got, want)
	}
}

// v3 is the path of the cluster.
func (w world) v3() string {
	w.t.Helper()
	c, err := w.Client().Cluster(within(w.t))
	check(w.t, err)
	return "/v3/clusters/" + c.ID
}

package ksql_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	door "github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/gateway/http/ksql"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scripted is an engine that answers by the words in a statement, behind a real HTTP listener with short timeouts.
type scripted struct {
	t       *testing.T
	client  *http.Client
	addr    string
	closing chan struct{}
	ended   chan error // of each query that went on

	mu       sync.Mutex
	inserted []string
}

const doorTimeout = 300 * time.Millisecond

func script(t *testing.T, stall time.Duration) *scripted {
	s := &scripted{t: t, closing: make(chan struct{}), ended: make(chan error, 8)}
	s.client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.check(err)
	s.addr = l.Addr().String()
	o := door.Options{WriteTimeout: doorTimeout, Routes: func(mux *http.ServeMux, who door.Who) {
		x := router.New(mux, router.Options{
			Gate: &router.Gate{Who: who}, Port: func() broker.Port { return struct{ broker.Port }{} },
			Pace: router.Pace{Closing: s.closing, KeepAlive: 2 * doorTimeout, Stall: stall},
		})
		ksql.Mount(x, ksql.Options{
			Engine: func() ksql.Engine { return s }, ClusterID: func() string { return "c1" }, Healthy: func() bool { return true },
		})
		ksql.MountEditor(x, nil, nil)
	}}
	var serving sync.WaitGroup
	serving.Go(func() { _ = door.Serve(t.Context(), l, func() broker.Port { return nil }, o) })
	t.Cleanup(serving.Wait)
	return s
}

func (s *scripted) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scripted) Execute(_ context.Context, r statements.Request) ([]statements.Result, error) {
	all, err := r.Parse()
	if err == nil && strings.Contains(r.Text, "'refused'") {
		err = syntax.Errorf(all[0].Span().Pos, "not this one")
	}
	if err != nil {
		return nil, fault.New(fault.InvalidRequest, "%s", syntax.Marked(r.Text, err))
	}
	switch st := all[0].(type) {
	case *syntax.Describe:
		point := row.Type{Kind: row.Struct, Fields: []row.Column{{Name: "x", Type: row.Of(row.Int)}, {Name: "y", Type: row.Of(row.Int)}}}
		source := sql.Source{Name: st.Name.Text, Columns: []sql.Column{{Column: row.Column{Name: "At", Type: point}}}}
		return []statements.Result{{Kind: statements.Source, Sources: []statements.SourceReport{{Source: source}}}}, nil
	case *syntax.Connector:
		c := statements.ConnectorReport{Name: "c", Type: "sink", Class: "k", Topics: []string{"t"}}
		if st.Verb != "DROP" {
			c.Info = &report.Info{Name: c.Name}
		}
		kind := map[string]statements.Kind{"SHOW": statements.Connectors, "DESCRIBE": statements.Connector}[st.Verb]
		return []statements.Result{{Kind: cmp.Or(kind, statements.Done), Connectors: []statements.ConnectorReport{c}}}, nil
	case *syntax.Show:
		return []statements.Result{{Kind: statements.Streams, Statement: st.Text}}, nil
	case *syntax.Insert:
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, values := range st.Rows {
			s.inserted = append(s.inserted, fmt.Sprint(len(all), " ", st.Into.Text, " ", st.Columns[0].Text, " ", syntax.Text(values[0], nil)))
		}
	}
	return []statements.Result{{Kind: statements.Done, Message: fmt.Sprint(r.Properties)}}, nil
}

func (s *scripted) Query(ctx context.Context, r statements.Request, out statements.Rows) (statements.Ending, error) {
	if strings.Contains(r.Text, "secret") {
		return statements.Ending{}, fault.New(fault.TopicDenied, "not yours")
	}
	err := out.Begin(statements.Header{QueryID: "q1", Columns: []row.Column{{Name: "a", Type: row.Of(row.Varchar)}}})
	switch {
	case strings.Contains(r.Text, "idle"):
		<-ctx.Done()
		err = ctx.Err()
	case strings.Contains(r.Text, "flood"):
		for value := (row.Row{row.FromText(strings.Repeat("x", 1000))}); err == nil; {
			err = out.Row(value, false)
		}
	case strings.Contains(r.Text, "late"):
		return statements.Ending{Notes: []string{"stale"}}, err
	case strings.Contains(r.Text, "broken"):
		return statements.Ending{}, fault.New(fault.ThrottlingQuotaExceeded, "too much")
	default:
		s.check(out.Row(row.Row{row.FromText("x\n\nevent: end\r")}, false))
		return statements.Ending{Message: "done"}, out.Row(row.Row{{}}, true)
	}
	s.ended <- err
	return statements.Ending{}, err
}

func (s *scripted) CloseQuery(_ caller.Who, id string) error {
	if id != "q1" {
		return fault.New(fault.ResourceNotFound, "no such query")
	}
	return nil
}

// open takes "METHOD /path", perhaps with "Header:value" behind it.
func (s *scripted) open(line string, body io.Reader) *http.Response {
	s.t.Helper()
	words := strings.Fields(line)
	req, err := http.NewRequestWithContext(s.t.Context(), words[0], "http://"+s.addr+words[1], body)
	s.check(err)
	for _, header := range words[2:] {
		name, value, _ := strings.Cut(header, ":")
		req.Header.Set(name, value)
	}
	resp, err := s.client.Do(req)
	s.check(err)
	s.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// Goal: each route answers in ksqlDB's shape, a value forges no frame, and a bad body is told what to send. Method: requests,
// each with its status and a part of its response. Keep-alives are taken out.
func TestSQLShapes(t *testing.T) {
	s := script(t, 0)
	const query, value = "SELECT * FROM t;", `["x\n\nevent: end\r"]`
	const header = `{"queryId":"q1","schema":"` + "`a`" + ` STRING","columnNames":["a"],"columnTypes":["STRING"],"push":false}`
	for _, c := range [][4]string{
		{"POST /ksql", `{"ksql":"SHOW STREAMS;"}`, "200", `[{"@type":"streams","statementText":"SHOW STREAMS","warnings":[],"streams":[]}]`},
		{"POST /ksql", "\ufeffSHOW STREAMS", "200", `"streams":[]`},
		{"POST /query", `{"sql":"DROP STREAM s","properties":{"ksql.streams.a":"b","n":5}}`, "200", `"message":"map[ksql.streams.a:b n:5]"`},
		{"POST /ksql", "DESCRIBE s", "200", `"fields":[{"name":"At","schema":{"type":"STRUCT","fields":[{"name":"x","schema":{"type":"INTEGER"`},
		{"POST /ksql", query, "400", `"error_code":40002`},
		{"POST /query", "CREATE STREM s", "400", `{"@type":"statement_error","error_code":40001,"message":"1:8: `},
		{"POST /query", `{"query":"SHOW STREAMS"}`, "400", `has no statement; send one like {\"ksql\"`},
		{"POST /query", `{"ksql":5}`, "400", "cannot be this number"},
		{"POST /query", `{"ksql":"x","sessionVariables":{"a":1}}`, "400", "sessionVariables are not there yet"},
		{"POST /query", "ksql=SHOW+STREAMS", "400", "is a form"},
		{"POST /query", "S\x00H\x00", "400", "not text in UTF-8"},
		{"POST /query Sec-Fetch-Site:cross-site", query, "403", "another origin"},
		{"POST /query", "SELECT * FROM secret", "403", `"error_code":40300,"message":"not yours"`},
		{"POST /query", query, "200", `[{"header":` + header + "},\n" + `{"row":{"columns":` + value + "}},\n" +
			`{"row":{"columns":[null],"tombstone":true}},` + "\n" + `{"finalMessage":"done"}]`},
		{"POST /query", "SELECT * FROM broken", "200", `{"errorMessage":{"@type":"generic_error","error_code":42900,"message":"too much"`},
		{"POST /query-stream", query, "200", header + "\n" + value + "\n[null]\n"},
		{"POST /query-stream Accept:application/json", query, "200", "[" + header + "\n," + value + "\n,[null]\n]\n"},
		{"POST /query Accept:text/event-stream", query, "200", "event: header\ndata: " + header + "\n\ndata: " + value +
			"\n\nevent: tombstone\ndata: [null]\n\nevent: end\ndata: " + `{"finalMessage":"done"}` + "\n\n"},
		{"POST /close-query", `{"queryId":"q1"}`, "200", "{}"},
		{"POST /close-query", `{"queryId":"q2"}`, "404", "no such query"},
		{"POST /inserts-stream", `{"id":1}`, "400", "names no target"},
		{"GET /info", "", "200", `"kafkaClusterId":"c1"`},
		{"GET /healthcheck", "", "200", `"isHealthy":true`},
	} {
		resp := s.open(c[0], strings.NewReader(c[1]))
		got, err := io.ReadAll(resp.Body)
		s.check(err)
		text := strings.NewReplacer(": keep-alive\n\n", "", "\n ", "\n", ",\n\n", ",\n").Replace(string(got))
		if fmt.Sprint(resp.StatusCode) != c[2] || !strings.Contains(text, c[3]) {
			t.Errorf("%s %q: %s\n got %s\nwant %s", c[0], c[1], resp.Status, got, c[3])
		}
	}
}

// Goal: a query outlives the listener's timeout, and ends with its client, with a client that takes nothing, and with the node.
// Method: the first keep-alive comes after twice that timeout. The engine tells when its query has ended; where the test is not
// about the stall, that is an hour.
func TestSQLStreamsEnd(t *testing.T) {
	s := script(t, time.Hour)
	resp := s.open("POST /query Accept:text/event-stream", strings.NewReader("SELECT * FROM idle"))
	for lines := bufio.NewScanner(resp.Body); lines.Text() != ": keep-alive"; {
		if !lines.Scan() {
			t.Fatalf("the stream has ended: %v", lines.Err())
		}
	}
	s.check(resp.Body.Close())
	t.Log("ended by:", <-s.ended)

	s.open("POST /query", strings.NewReader("SELECT * FROM flood"))
	resp = s.open("POST /query", strings.NewReader("SELECT * FROM idle"))
	impatient := script(t, 100*time.Millisecond)
	impatient.open("POST /query", strings.NewReader("SELECT * FROM flood"))
	t.Log("ended by:", <-impatient.ended)
	close(s.closing)
	t.Log("ended by:", <-s.ended)
	t.Log("ended by:", <-s.ended)
	if got, err := io.ReadAll(resp.Body); !strings.Contains(string(got), "the node is closing") {
		t.Errorf("the last words are %q, %v", got, err)
	}
}

// Goal: rows are acknowledged as they come, their text stays text, and the row that is rejected is named. Method: one row, then
// its acknowledgement, then several at once. The engine parses what it gets.
func TestSQLInserts(t *testing.T) {
	s := script(t, 0)
	body, rows := io.Pipe()
	defer func() { _ = rows.Close() }()
	first := "\ufeff" + `{"target":"a;b"}` + "\r\n" + `{"at":{"Y":-2}}` + "\r\n"
	acks := bufio.NewReader(s.open("POST /inserts-stream", io.MultiReader(strings.NewReader(first), body)).Body)
	if line, err := acks.ReadString('\n'); strings.TrimSpace(line) != `{"status":"ok","seq":0}` {
		t.Fatalf("%q, %v", line, err)
	}
	_, err := io.WriteString(rows, strings.Join([]string{
		`{"a` + "`" + `) --":"'); DROP STREAM s; --"}`, "", `{"v":[1.5,null]}`, `{"v":{"k'":true}}`, `{"v":"refused"}`, `{"v":2}`, "",
	}, "\n"))
	s.check(err)
	got, _ := io.ReadAll(acks) // the connection is closed under a body that goes on
	if strings.Count(string(got), `"ok"`) != 3 || !strings.Contains(string(got), `{"status":"error","seq":4,`) {
		t.Errorf("the answers are %s", got)
	}
	want := "1 a;b At STRUCT(x := NULL, y := -2)|1 a;b a`) -- '''); DROP STREAM s; --'|1 a;b v ARRAY[1.5, NULL]|1 a;b v MAP('k''' := TRUE)"
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.inserted, "|"); !strings.EqualFold(strings.ReplaceAll(got, "`", ""), strings.ReplaceAll(want, "`", "")) {
		t.Errorf("inserted\n%s, want\n%s", got, want)
	}
}

// Goal: the formats without a final message carry late warnings, and change their body only on request. Method: both, in both ways.
func TestLateWarnings(t *testing.T) {
	s := script(t, time.Minute)
	for request, want := range map[string]string{
		"":                                  `"stale"`,
		" Accept:application/json":          "]\n" + `"stale"`,
		"?warnings":                         `{"warning":{"message":"stale"}}` + "\n",
		"?warnings Accept:application/json": `,{"warning":{"message":"stale"}}` + "\n]\n",
	} {
		resp := s.open("POST /query-stream"+request, strings.NewReader(`{"sql":"SELECT * FROM late;"}`))
		body, err := io.ReadAll(resp.Body)
		s.check(err)
		if _, got, _ := strings.Cut(string(body)+resp.Trailer.Get("Millstream-Warning"), "\n"); got != want {
			t.Errorf("%q: got %q, want %q", request, got, want)
		}
	}
}

package influxdb_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/influxdb"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

func open(t *testing.T, c connect.Config) connect.Sink {
	t.Helper()
	s := influxdb.Sink().Sink(connecttest.Task(t, influxdb.Sink(), c))
	t.Cleanup(func() { _ = s.Close() })
	if err := s.Open(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	return s
}

// records all have the same time.
func records(values ...string) (all []connect.Record) {
	for i, text := range values {
		tree, _ := data.ParseJSON([]byte(text))
		all = append(all, connect.Record{
			Topic: "t", Value: data.Value{Tree: tree}, Time: time.Unix(1, 0), Place: connect.Place{Offset: record.Offset(i)},
		})
	}
	return all
}

type result struct {
	Name    string
	Tags    map[string]string
	Columns []string
	Values  [][]any
}

// database makes one on the real server, and returns the settings for it and what asks it.
func database(t *testing.T) (connect.Config, func(query string) []result) {
	base, name := "http://"+servers.SharedInfluxDB(t).Address, fmt.Sprint("db ", rand.Uint64())
	ask := func(query string) []result {
		t.Helper()
		response, err := http.PostForm(base+"/query?u=admin&p=hush&epoch=ns", url.Values{"db": {name}, "q": {query}})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		var answer struct{ Results []struct{ Series []result } }
		if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || len(answer.Results) != 1 {
			t.Fatalf("%s: status %d, %v", query, response.StatusCode, err)
		}
		return answer.Results[0].Series
	}
	ask("CREATE USER admin WITH PASSWORD 'hush' WITH ALL PRIVILEGES")
	ask(`CREATE DATABASE "` + name + `"`)
	return connect.Config{"influxdb.url": base, "influxdb.db": name, "username": "admin", "password": "hush"}, ask
}

// Goal: records of one millisecond are all there once, also when written twice, and a point of another type costs only itself.
// Method: the real server.
func TestWrite(t *testing.T) {
	c, ask := database(t)
	c["tag.fields"] = "room"
	s, batch := open(t, c), records(`{"room":"a","v":20,"time":"noon"}`, `{"room":"a","v":20.5,"ok":true}`, `null`, `{"room":"a"}`)
	for range 2 {
		if refused, _ := errors.AsType[connect.Refused](s.Write(t.Context(), batch)); len(refused) != 1 || refused[0].Index != 3 {
			t.Fatalf("refused: %v", refused)
		}
	}
	const want = "[{t map[room:a] [time ok time_ v] [[1e+09 <nil> noon 20] [1.000000001e+09 true <nil> 20.5]]}]"
	if got := fmt.Sprint(ask("SELECT * FROM t GROUP BY *")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	err := s.Write(t.Context(), records(`{"room":"b","v":1}`, `{"room":"b","v":"private"}`))
	if !errors.Is(err, connect.ErrUnfit) || !strings.Contains(err.Error(), "already exists as type float") ||
		strings.Contains(err.Error(), "private") {
		t.Errorf("text in a field of numbers: %v", err)
	}
}

// Goal: text is stored as it is, or its record is rejected; it never becomes syntax. Method: random texts of the protocol's signs
// as measurement, tag, field and value, read back from the real server.
func TestTextStaysText(t *testing.T) {
	c, ask := database(t)
	c["tag.fields"], c["measurement.field"] = "tags", "m"
	r, signs := rand.New(rand.NewPCG(7, 8)), []rune("aé,= \"\\#'\naaaa")
	text := func() (s string) {
		for range 1 + r.IntN(3) {
			s += string(signs[r.IntN(len(signs))])
		}
		return s
	}
	var batch []connect.Record
	var wanted []string
	for i := range 300 {
		m, tag, value, field, content := text()+fmt.Sprint(i), "t"+text(), text(), text(), text()
		b, _ := json.Marshal(map[string]any{"m": m, "tags": map[string]string{tag: value}, field: content})
		batch = append(batch, records(string(b))...)
		wanted = append(wanted, fmt.Sprintf("%q", result{m, map[string]string{tag: value}, []string{field}, [][]any{{content}}}))
	}
	refused, ok := errors.AsType[connect.Refused](open(t, c).Write(t.Context(), batch))
	if !ok || len(refused) > 230 {
		t.Fatalf("%d are refused, %v", len(refused), ok)
	}
	for _, refusal := range refused {
		wanted[refusal.Index] = ""
	}
	got := map[string]bool{"": true}
	for _, s := range ask("SELECT * FROM /.*/ GROUP BY *") {
		maps.DeleteFunc(s.Tags, func(_, value string) bool { return value == "" })
		at := 1 + slices.IndexFunc(s.Values[0][1:], func(v any) bool { return v != nil })
		got[fmt.Sprintf("%q", result{s.Name, s.Tags, s.Columns[at : at+1], [][]any{{s.Values[0][at]}}})] = true
	}
	for _, want := range wanted {
		if !got[want] {
			t.Errorf("%s is not there", want)
		}
	}
}

// Goal: a check names the setting that is wrong, without a secret. Method: the real server, with one fault at a time.
func TestCheck(t *testing.T) {
	right, _ := database(t)
	for key, wrong := range map[string]connect.Config{
		"": nil, "username": {"password": "hush?"}, "influxdb.db": {"influxdb.db": "none"},
		"influxdb.url": {"influxdb.url": right["influxdb.url"] + "/elsewhere"},
	} {
		c := maps.Clone(right)
		maps.Copy(c, wrong)
		problems := influxdb.Sink().Check(t.Context(), connecttest.Task(t, influxdb.Sink(), c))
		if key == "" && problems != nil || key != "" && (len(problems) != 1 || problems[0].Key != key) ||
			strings.Contains(fmt.Sprint(problems), "hush") {
			t.Errorf("%q: %v", key, problems)
		}
	}
}

// Goal: version 2 of the API gets its request, and only responses about points give records up. Method: a server that answers by
// a table.
func TestVersion2(t *testing.T) {
	for _, c := range []struct {
		status        int
		body          string
		failed, unfit bool
	}{
		{204, "", false, false}, {200, "<html>", true, false}, {401, "", true, false}, {429, "", true, false}, {413, "", true, true},
		{400, "an HTTP request to an HTTPS server", true, false}, {400, `{"message":"unable to parse 'private'"}`, true, true},
		{422, `{"message":"partial write: points beyond retention policy"}`, true, true},
		{500, `{"message":"partial write: private"}`, true, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got := fmt.Sprintf("%s %s %s", r.URL, r.Header.Get("Authorization"), body)
			if want := "/in/api/v2/write?bucket=a%26b&org=o Bearer hush t n=1i,v=\"private\" 5000000\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		err := open(t, connect.Config{
			"influxdb.url": server.URL + "/in/", "influxdb.bucket": "a&b", "influxdb.org": "o", "token": "hush", "whole.numbers": "integer",
			"time.field": "at",
		}).Write(t.Context(), records(`{"n":1,"v":"private","at":5}`))
		server.Close()
		if (err != nil) != c.failed || errors.Is(err, connect.ErrUnfit) != c.unfit || strings.Contains(fmt.Sprint(err), "private") {
			t.Errorf("%d %s: %v", c.status, c.body, err)
		}
	}
}

// Goal: settings that do not go together are rejected by name. Method: a table.
func TestValidate(t *testing.T) {
	for key, c := range map[string]connect.Config{
		"influxdb.url":              {"influxdb.url": "http://me:hush@localhost", "influxdb.db": "d"},
		"influxdb.db":               {"influxdb.url": "http://localhost"},
		"influxdb.org":              {"influxdb.url": "http://localhost", "influxdb.db": "d", "influxdb.org": "o"},
		"influxdb.retention.policy": {"influxdb.url": "http://localhost", "influxdb.bucket": "b", "influxdb.retention.policy": "r"},
	} {
		if problems := influxdb.Sink().Validate(c); len(problems) != 1 || problems[0].Key != key {
			t.Errorf("%s: %v", key, problems)
		}
	}
}

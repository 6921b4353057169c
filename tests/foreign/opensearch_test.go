//go:build integration

package foreign

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/opensearch"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// startOpenSearch returns the address of a new server, and a function that sends it requests.
func startOpenSearch(t *testing.T) (string, func(method, path, body string) string) {
	java, jars := program(t, "java"), library(t, "opensearch", "2.19.1")
	program(t, "javac")
	_, port, _ := net.SplitHostPort(harness.FreeAddress(t))
	_, transport, _ := net.SplitHostPort(harness.FreeAddress(t))
	server := play(t, "OpenSearch", exec.Command(java, "-Xmx400m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
		"-cp", filepath.Join(jars, "*"), script(t, "opensearch", "Server.java"), t.TempDir(), port, transport), nil)
	for deadline := time.After(4 * limit); len(server.facts("ready")) == 0 && server.running(); {
		select {
		case <-deadline:
			integration.SetupTimedOut(t, "OpenSearch was not ready within %s:\n%s", 4*limit, server.log())
		case <-time.After(100 * time.Millisecond):
		}
	}
	base := "http://127.0.0.1:" + port
	return base, func(method, path, body string) string {
		t.Helper()
		request, _ := http.NewRequestWithContext(t.Context(), method, base+path, strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatalf("%v\n%s", err, server.log())
		}
		defer func() { _ = response.Body.Close() }()
		answer, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: %s, %v", method, path, answer, err)
		}
		return string(answer)
	}
}

// documents makes records of keys and values in turn, both as JSON.
func documents(topic string, from int, pairs ...string) (all []connect.Record) {
	for i := 0; i < len(pairs); i += 2 {
		key, _ := data.ParseJSON([]byte(pairs[i]))
		value, _ := data.ParseJSON([]byte(pairs[i+1]))
		all = append(all, connect.Record{
			Topic: topic, Key: data.Value{Tree: key}, Value: data.Value{Tree: value},
			Place: connect.Place{Partition: connect.Partition{Topic: topic}, Offset: record.Offset(from + i/2)},
		})
	}
	return all
}

// Goal: the index holds the last state of each key however often records are written, a bad document costs only itself, and the
// troubles of an index or a topic that is made again cost nothing. Method: the sink against the real server.
func TestOpenSearch(t *testing.T) {
	base, ask := startOpenSearch(t)
	ask("GET", "/", "")
	plugin := opensearch.Sink()
	task := connecttest.Task(t, plugin, connect.Config{"connection.url": base})
	sink := plugin.Sink(task)
	defer func() { _ = sink.Close() }()
	if problems, err := plugin.Check(t.Context(), task), sink.Open(t.Context(), nil); problems != nil || err != nil {
		t.Fatal(problems, err)
	}
	batch := documents("Shop", 0, `1`, `{"n":1}`, `2`, `{"n":2}`, `3`, `{"n":"private"}`, `1`, `{"op":"u","after":{"n":3}}`, `2`, ``,
		``, `{"n":4}`, `9`, ``, `"`+strings.Repeat("é", 300)+`"`, `{"n":5}`)
	for _, records := range [][]connect.Record{batch, batch, batch[:3]} {
		err := sink.Write(t.Context(), records)
		if refused, _ := errors.AsType[connect.Refused](err); len(refused) != 1 || refused[0].Index != 2 ||
			!strings.Contains(err.Error(), "field [n] of type [long]") || strings.Contains(err.Error(), "private") {
			t.Fatalf("refused: %v", err)
		}
	}
	ask("POST", "/shop/_refresh", "")
	const want = `{"hits":{"hits":[{"_source":{"n":3}},{"_source":{"n":4}},{"_source":{"n":5}}]}}`
	if got := ask("GET", "/shop/_search?sort=n&filter_path=hits.hits._source", ""); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if err := sink.Write(t.Context(), documents(`-<A "b">*`+strings.Repeat("Ü", 200), 0, `1`, ``, `1`, `{}`)); err != nil {
		t.Errorf("an awkward name: %v", err)
	}
	large := documents("Shop", 20, `1`, `{"s":"`+strings.Repeat("x", 1<<20)+`"}`)
	if err := sink.Write(t.Context(), large); !errors.Is(err, connect.ErrUnfit) {
		t.Errorf("a request that is too large: %v", err)
	}
	for i, trouble := range [][6]string{
		{"PUT", "/shop/_settings", `{"index.blocks.write":true}`, "PUT", "/shop/_settings", `{"index.blocks.write":false}`},
		{"POST", "/shop/_close", "", "POST", "/shop/_open", ""},
		{"PUT", "/shop/_settings", `{"index.default_pipeline":"none"}`, "PUT", "/shop/_settings", `{"index.default_pipeline":null}`},
	} {
		next := documents("Shop", 30+i, `1`, fmt.Sprintf(`{"n":%d}`, i))
		ask(trouble[0], trouble[1], trouble[2])
		err := sink.Write(t.Context(), next)
		if _, refused := errors.AsType[connect.Refused](err); err == nil || refused || errors.Is(err, connect.ErrUnfit) {
			t.Errorf("after %v: %v", trouble[:3], err)
		}
		ask(trouble[3], trouble[4], trouble[5])
		if err := sink.Write(t.Context(), next); err != nil {
			t.Errorf("after %v: %v", trouble[3:], err)
		}
	}
	newestValueWins(t, base, ask)
	offsetsAreUsedAgain(t, base, ask)
	topicIsWrittenAgain(t, base, ask)
}

// topicIsWrittenAgain writes one record in three forms, which leaves as many documents as in 0.3.0.
func topicIsWrittenAgain(t *testing.T, base string, ask func(method, path, body string) string) {
	type ends = map[connect.Partition]record.Offset
	for method, want := range map[string]int{"versioned": 2, "index": 1, "upsert": 1} {
		index, config := "again"+method, connect.Config{"connection.url": base, "write.method": method}
		for i, form := range []string{`{"n":1}`, `{"n":1}`, `{"n":2}`, `{"n":3}`} {
			s := connecttest.Write(t, opensearch.Sink(), connecttest.Task(t, opensearch.Sink(), config))
			s.Sink.(interface{ SentBefore(ends) }).SentBefore(ends{{Topic: index}: 1})
			s.Put(documents(index, 0, ``, form))
			if got := s.Sink.(connect.Warner).Warnings(); (got != nil) != (i > 1) {
				t.Errorf("%s, write %d: %v", index, i, got)
			}
		}
		ask("POST", "/"+index+"/_refresh", "")
		if got := ask("GET", "/"+index+"/_search", ""); strings.Count(got, `"n"`) != want || !strings.Contains(got, `"n":3`) {
			t.Errorf("%s has %s", index, got)
		}
	}
}

// offsetsAreUsedAgain writes four records with one offset, each twice, to an alias that is never refreshed. They are equal as floats.
func offsetsAreUsedAgain(t *testing.T, base string, ask func(method, path, body string) string) {
	for _, method := range []string{"versioned", "index", "create", "upsert"} {
		for behavior, want := range map[string]int{"keep": 4, "replace": 1} {
			alias := method + behavior
			if method == "create" {
				want = 4
			}
			ask("PUT", "/"+alias+"1", `{"aliases":{"`+alias+`":{}}}`)
			ask("PUT", "/"+alias+"2", `{"settings":{"refresh_interval":-1},"aliases":{"`+alias+`":{"is_write_index":true}}}`)
			config := connect.Config{"connection.url": base, "write.method": method, "behavior.on.offset.conflict": behavior}
			for i := range 8 {
				s := connecttest.Write(t, opensearch.Sink(), connecttest.Task(t, opensearch.Sink(), config))
				records := documents(alias, 0, ``, fmt.Sprintf(`{"n":%d}`, 1<<60+int64(i/2)))
				records[0].Digest = fmt.Sprint(i / 2)
				s.Put(records)
				if got := s.Sink.(connect.Warner).Warnings(); (got != nil) != (i > 1 && want > 1) {
					t.Errorf("%s, write %d: %v", alias, i, got)
				}
			}
			ask("POST", "/"+alias+"/_refresh", "")
			if got := ask("GET", "/"+alias+"/_search", ""); strings.Count(got, `"n"`) != want || !strings.Contains(got, "846979}") {
				t.Errorf("%s has %s", alias, got)
			}
		}
	}
}

// newestValueWins writes a topic, the same again, and a topic of the same name whose offsets begin again, each in its own task
// attempt.
func newestValueWins(t *testing.T, base string, ask func(method, path, body string) string) {
	old := []string{`1`, `{"n":1}`, `2`, `{"n":2}`, `3`, `{"n":3}`, `1`, `{"n":4}`, `2`, `{"n":5}`, `3`, `{"n":6}`}
	anew := []string{`1`, `{"n":11}`, `2`, ``, `1`, `{"n":12}`, `4`, `{"n":13}`, `4`, `{"n":14}`, `3`, `{"n":15}`}
	for index, c := range map[string]struct {
		settings connect.Config
		want     string
	}{
		"keyed":   {connect.Config{}, "12 14 15"},
		"merged":  {connect.Config{"write.method": "upsert"}, "12 14 15"},
		"keyless": {connect.Config{"key.ignore": "true"}, "1 2 3 4 5 6 11 12 13 14 15"},
		"created": {connect.Config{"key.ignore": "true", "write.method": "create"}, "1 2 3 4 5 6 11 12 13 14 15"},
	} {
		c.settings["connection.url"] = base
		task := connecttest.Task(t, opensearch.Sink(), c.settings)
		for life, pairs := range [][]string{old, old, anew, anew} {
			task.Topic = func(string) (connect.TopicInfo, bool) { return connect.TopicInfo{ID: fmt.Sprint(life / 2)}, true }
			s := connecttest.Write(t, opensearch.Sink(), task)
			s.Put(documents(index, 0, pairs...))
			for calls := 0; ; calls++ {
				held, err := s.Sink.(connect.Holder).Held(t.Context())
				if waits := index == "keyed" && life >= 2; err != nil || calls == 0 && waits != (len(held) > 0) || calls > 100 {
					t.Fatalf("%s, life %d: %v, %v", index, life, held, err)
				} else if len(held) == 0 {
					break
				}
			}
			ask("POST", "/"+index+"/_refresh", "")
		}
		hits := ask("GET", "/"+index+"/_search?size=99&sort=n&filter_path=hits.hits._source", "")
		if got := strings.Join(strings.FieldsFunc(hits, func(r rune) bool { return r < '0' || r > '9' }), " "); got != c.want {
			t.Errorf("%s has %s, want %s", index, got, c.want)
		}
	}
}

// Goal: after a restore, a keyless record gets a document of its own even if it equals a lost one, a replay gets none, and a keyed
// record replaces a higher version. Method: four records, then the offsets from 0 on again, in a history that forks at 1.
func TestOpenSearchAfterRestore(t *testing.T) {
	base, ask := startOpenSearch(t)
	plugin := opensearch.Sink()
	write := func(reading string, pairs ...string) {
		sink := plugin.Sink(connecttest.Task(t, plugin, connect.Config{"connection.url": base}))
		defer func() { _ = sink.Close() }()
		sink.(connect.Bookkeeper).Readings(map[connect.Partition]string{{Topic: "shop"}: reading})
		err := errors.Join(sink.Open(t.Context(), nil), sink.Write(t.Context(), documents("shop", 0, pairs...)))
		for held := map[connect.Partition]record.Offset{{}: 0}; err == nil && len(held) > 0; {
			held, err = sink.(connect.Holder).Held(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		ask("POST", "/shop/_refresh", "")
	}
	write("1", ``, `{"n":1}`, ``, `{"n":2}`, `7`, `{"n":8}`, `7`, `{"n":9}`)
	for range 2 {
		write("1~abc~~1", ``, `{"n":1}`, ``, `{"n":2}`, `7`, `{"n":3}`)
	}
	const want = `{"hits":{"hits":[{"_source":{"n":1}},{"_source":{"n":2}},{"_source":{"n":2}},{"_source":{"n":3}}]}}`
	if got := ask("GET", "/shop/_search?sort=n&filter_path=hits.hits._source", ""); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

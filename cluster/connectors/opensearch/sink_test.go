package opensearch_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/opensearch"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func value(text string) data.Value {
	tree, _ := data.ParseJSON([]byte(text))
	return data.Value{Tree: tree}
}

func rec(topic, key, text string) connect.Record {
	place := connect.Place{Partition: connect.Partition{Topic: "T", Number: 2}, Offset: 7}
	return connect.Record{Topic: topic, Key: value(key), Value: value(text), Place: place}
}

// write sends records to a server that answers each _bulk alike, and returns the requests.
func write(t *testing.T, c connect.Config, status int, answer string, records ...connect.Record) (requests []string, err error) {
	t.Helper()
	_, requests, err = writeAndKeep(t, c, status, answer, records...)
	return requests, err
}

// writeAndKeep also returns the sink, which is closed.
func writeAndKeep(t *testing.T, c connect.Config, status int, answer string, records ...connect.Record) (
	s connect.Sink, requests []string, err error,
) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/":
			_, _ = io.WriteString(w, `{"version":{"number":"2"}}`)
		case "/_bulk":
			body, _ := io.ReadAll(r.Body)
			requests = append(requests, string(body))
			w.WriteHeader(status)
			_, _ = io.WriteString(w, answer)
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	c["connection.url"] = server.URL + "/away, " + server.URL
	s = opensearch.Sink().Sink(connecttest.Task(t, opensearch.Sink(), c))
	if err = s.Open(t.Context(), nil); err == nil {
		err = s.Write(t.Context(), records)
	}
	_ = s.Close()
	server.Close()
	return s, requests, err
}

const fine = `{"items":[{"index":{"status":201}}]}`

// Goal: each kind of record becomes its action, with a valid index and id. Method: a table, one record at a time.
func TestActions(t *testing.T) {
	const version, deletion = `,"version_type":"external_gte","version":7}}` + "\n", `{"op":"d","before":{"id":1},"after":null}`
	for _, c := range []struct {
		settings connect.Config
		record   connect.Record
		want     string // the request, or a part of the error
	}{
		{connect.Config{}, rec("T", ``, `{"a":"\n"}`),
			`{"index":{"_index":"t","_id":"T+2+7","version_type":"external","version":7}}` + "\n" + `{"a":"\n"}` + "\n"},
		{connect.Config{}, rec("t", `{"id":1}`, `{"op":"u","after":{"_id":1,"a":2}}`),
			`{"index":{"_index":"t","_id":"1"` + version + `{"a":2}` + "\n"},
		{connect.Config{}, rec("t", `{"a":1,"b":"\""}`, ``), `{"delete":{"_index":"t","_id":"{\"a\":1,\"b\":\"\\\"\"}"` + version},
		{connect.Config{"write.method": "index"}, rec(".<a b/*>", `"k"`, deletion), `{"delete":{"_index":"x._a_b___","_id":"k"}}` + "\n"},
		{connect.Config{"write.method": "create", "key.ignore": "true", "index.name.format": "log-${topic}"}, rec("t", `1`, deletion),
			`{"create":{"_index":"log-t","_id":"T+2+7"}}` + "\n" + deletion + "\n"},
		{connect.Config{}, rec("t", ``, ``), ""},
		{connect.Config{}, rec("t", `1`, `{"op":"t","source":{}}`), ""},
		{connect.Config{"behavior.on.null.values": "ignore"}, rec("t", `1`, ``), ""},
		{connect.Config{"behavior.on.null.values": "fail"}, rec("t", `1`, ``), "it is a deletion"},
		{connect.Config{}, rec("t", `1`, `"text"`), "no object"},
	} {
		requests, err := write(t, c.settings, 200, fine, c.record)
		_, refused := errors.AsType[connect.Refused](err)
		if got := strings.Join(requests, ""); err == nil && got != c.want || err != nil && (!refused || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("got %q, %v\nwant %q", got, err, c.want)
		}
	}
}

// Goal: only a fault of a document gives its record up, and no error shows a value. Method: a table of responses, to a batch
// whose first record asks for nothing.
func TestAnswers(t *testing.T) {
	item := func(status int, kind, reason string) string {
		return fmt.Sprintf(`{"items":[{"index":{"status":%d,"error":{"type":%q,"reason":%q}}}]}`, status, kind, reason)
	}
	for _, c := range []struct {
		status       int
		answer, want string
	}{
		{200, item(409, "version_conflict_engine_exception", ""), "done"},
		{200, item(400, "mapper_parsing_exception", "failed to parse field [a] of type [long] in document with id 'private'"),
			`refused 1 the server rejects the document: "mapper_parsing_exception field [a] of type [long]"`},
		{200, item(400, "illegal_argument_exception", "For input string: private"), "refused 1"},
		{200, item(400, "illegal_argument_exception", "no write index is defined for alias [t]"),
			`passes the server cannot take a document now: status 400, "illegal_argument_exception: no write index`},
		{200, item(400, "index_closed_exception", "closed"), "passes"},
		{200, item(403, "cluster_block_exception", "read-only"), "passes"},
		{200, item(404, "index_not_found_exception", "no such index"), "passes"},
		{200, item(429, "rejected_execution_exception", ""), "passes"},
		{200, item(503, "unavailable_shards_exception", `primary shard is not active, request: [index {[t], source[{"a":"private"}]}]`),
			`passes the server cannot take a document now: status 503, "unavailable_shards_exception"`},
		{200, `{"items":[]}`, "passes"}, {200, `{"items":[{}]}`, "passes"}, {200, "<html>", "passes"},
		{400, "", "passes"}, {401, "", "passes username"}, {429, "", "passes"}, {503, "", "passes"}, {413, "", "halves"},
	} {
		_, err := write(t, connect.Config{}, c.status, c.answer, rec("t", ``, ``), rec("t", `"private"`, `{"a":"private"}`))
		got := fmt.Sprint("passes ", err)
		if refused, ok := errors.AsType[connect.Refused](err); ok {
			got = fmt.Sprint("refused ", refused[0].Index, " ", refused[0].Err)
		} else if errors.Is(err, connect.ErrUnfit) {
			got = "halves"
		} else if err == nil {
			got = "done"
		}
		if !strings.HasPrefix(got, c.want) || strings.Contains(got, "private") || errors.Is(err, connect.ErrFatal) {
			t.Errorf("%d %s: %s; want %s", c.status, c.answer, got, c.want)
		}
	}
}

// Goal: a deletion, which no data stream takes, costs only itself; a sink with the wrong write.method for one gives nothing up.
// Method: the servers' answer to both.
func TestDataStream(t *testing.T) {
	const answer = `{"items":[{"delete":{"status":400,"error":{"type":"illegal_argument_exception",` +
		`"reason":"only write ops with an op_type of create are allowed in data streams"}}}]}`
	for method, want := range map[string]bool{"create": true, "versioned": false} {
		_, err := write(t, connect.Config{"write.method": method}, 200, answer, rec("t", `1`, ``))
		if _, refused := errors.AsType[connect.Refused](err); err == nil || refused != want {
			t.Errorf("%s: %v", method, err)
		}
	}
}

// Goal: a large batch goes in several requests, and errors keep their places. Method: two large records that are both rejected.
func TestLargeBatch(t *testing.T) {
	large := rec("t", `1`, `{"a":"`+strings.Repeat("x", 5<<20)+`"}`)
	const answer = `{"items":[{"index":{"status":400,"error":{"type":"document_parsing_exception"}}}]}`
	requests, err := write(t, connect.Config{}, 200, answer, large, rec("t", `1`, `2`), large)
	refused, _ := errors.AsType[connect.Refused](err)
	if len(requests) != 2 || len(refused) != 3 || refused[1].Index != 1 || refused[2].Index != 2 {
		t.Errorf("%d requests: %v", len(requests), refused)
	}
}

// Goal: an address that is none, or would show a secret, is rejected. Method: a table.
func TestValidate(t *testing.T) {
	for _, address := range []string{",", "localhost:9200", "http://localhost,http://me:hush@localhost"} {
		problems := opensearch.Sink().Validate(connect.Config{"connection.url": address})
		if len(problems) != 1 || strings.Contains(problems[0].Error(), "hush") {
			t.Errorf("%s: %v", address, problems)
		}
	}
}

// Goal: only a replaced document whose id is an offset is a warning. Method: a table of keys and responses.
func TestCollisions(t *testing.T) {
	const updated = `{"items":[{"index":{"status":200}}]}`
	for _, c := range []struct {
		key, response string
		want          int
	}{{"null", updated, 1}, {"null", fine, 0}, {"1", updated, 0}} {
		s, _, err := writeAndKeep(t, connect.Config{}, http.StatusOK, c.response, rec("t", c.key, "{}"))
		if warnings := s.(connect.Warner).Warnings(); err != nil || len(warnings) != c.want {
			t.Errorf("%v: %v, %v", c, warnings, err)
		}
	}
}

//go:build integration

package iceberg

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// feed produces records, and keeps the rows that they must become.
type feed struct {
	w      *world
	topic  string
	client *kgo.Client
	want   []row
}

func (w *world) feed(topic string, configs map[string]*string) *feed {
	w.t.Helper()
	f := &feed{w: w, topic: topic, client: w.client()}
	if _, err := kadm.NewClient(f.client).CreateTopic(w.t.Context(), 3, -1, configs, topic); err != nil {
		w.t.Fatal(err)
	}
	return f
}

// send produces n records, over all partitions and two days. value returns the bytes and the row for a new id.
func (f *feed) send(n int, value func(id int) ([]byte, row)) {
	f.w.t.Helper()
	records, rows := make([]*kgo.Record, n), make([]row, n)
	for i := range records {
		id := len(f.want) + i
		records[i] = &kgo.Record{Topic: f.topic, Partition: int32(id % 3), Timestamp: time.Now().AddDate(0, 0, -id%2).Truncate(time.Millisecond)}
		records[i].Value, rows[i] = value(id)
	}
	if err := f.client.ProduceSync(f.w.t.Context(), records...).FirstErr(); err != nil {
		f.w.t.Fatal(err)
	}
	for i, r := range records {
		rows[i]["ms_partition"], rows[i]["ms_offset"] = fmt.Sprint(r.Partition), fmt.Sprint(r.Offset)
		rows[i]["ms_timestamp"] = fmt.Sprint(r.Timestamp.UnixMicro())
	}
	f.want = append(f.want, rows...)
}

func (f *feed) await() {
	f.w.t.Helper()
	f.w.awaitRows(f.topic, f.want)
}

// jsonEvent has more fields in each version, and from version 2 on fractions where it had integers.
func jsonEvent(version int) func(int) ([]byte, row) {
	return func(id int) ([]byte, row) {
		n := strconv.Itoa(id)
		text := `"id":` + n + `,"grid":[[1,null],[],null]`
		r := row{"id": n, "grid": []any{[]any{"1", nil}, []any{}, nil}}
		price, inner, user := n, `"name":"ü`+n+`"`, row{"name": "ü" + n}
		if version >= 1 {
			inner, user["address"] = inner+`,"address":{"zip":null,"lines":["a",""]}`, row{"lines": []any{"a", ""}}
			text, r["ok"] = text+`,"ok":`+strconv.FormatBool(id%2 == 0), id%2 == 0
		}
		if version >= 2 {
			price += ".5"
		}
		if id%5 != 4 {
			text, r["user"] = text+`,"user":{`+inner+`}`, user
		}
		r["price"], r["items"] = price, []any{row{"n": price}, nil, row{}}
		return []byte(`{` + text + `,"price":` + price + `,"items":[{"n":` + price + `},null,{}]}`), r
	}
}

const (
	noteField = `, {"name": "note", "type": ["null", "string"], "default": null}`
	oldField  = `, {"name": "old", "type": "string", "default": ""}`
)

// avroVersions fill avroSchema: a count, a float, a decimal's precision, more fields of an item, and more fields of the event.
var avroVersions = [][]any{
	{"int", "float", 9, "", oldField},
	{"long", "float", 9, noteField, oldField},
	{"long", "double", 30, noteField, ""},
}

const avroSchema = `{"type": "record", "name": "Event", "fields": [
	{"name": "id", "type": %[1]q}, {"name": "ratio", "type": %[2]q},
	{"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": %[3]d, "scale": 2}},
	{"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}},
	{"name": "kind", "type": {"type": "enum", "name": "Kind", "symbols": ["A", "B"]}},
	{"name": "hash", "type": {"type": "fixed", "name": "Hash", "size": 2}},
	{"name": "groups", "type": {"type": "map", "values": {"type": "array", "items": ["null", %[1]q]}}},
	{"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [
		{"name": "n", "type": %[1]q}%[4]s]}}}%[5]s]}`

// avroEvent registers a version of the schema.
func (f *feed) avroEvent(version int) func(int) ([]byte, row) {
	text := fmt.Sprintf(avroSchema, avroVersions[version]...)
	f.w.mustCall(http.MethodPut, "/config/"+f.topic+"-value", settings{"compatibility": "NONE"})
	var registered struct{ ID uint32 }
	answer := f.w.mustCall(http.MethodPost, "/subjects/"+f.topic+"-value/versions", settings{"schema": text})
	if err := json.Unmarshal(answer, &registered); err != nil {
		f.w.t.Fatal(err)
	}
	schema := avro.MustParse(text)
	return func(id int) ([]byte, row) {
		n, amount := int64(-id)<<(20*version), big.NewRat(int64(-id)<<(20*(version/2*2)), 100)
		item, wantItem := map[string]any{"n": n}, row{"n": fmt.Sprint(n)}
		if version >= 1 {
			item["note"], wantItem["note"] = "note", "note"
		}
		value := map[string]any{
			"id": id, "ratio": float32(id) / 4, "amount": amount, "at": time.UnixMicro(int64(id - 5)), "kind": "B", "hash": []byte{0, 255},
			"groups": map[string]any{"a": []any{n, nil}, "": []any{}}, "items": []any{item},
		}
		r := row{
			"id": fmt.Sprint(id), "ratio": fmt.Sprint(float64(id) / 4), "amount": amount.FloatString(2), "at": fmt.Sprint(id - 5), "kind": "B",
			"hash": "00ff", "groups": row{"a": []any{fmt.Sprint(n), nil}, "": []any{}}, "items": []any{wantItem},
		}
		if version < 2 {
			value["old"], r["old"] = "old", "old"
		}
		encoded, err := schema.AppendEncode(binary.BigEndian.AppendUint32([]byte{0}, registered.ID), value)
		if err != nil {
			f.w.t.Fatal(err)
		}
		return encoded, r
	}
}

// checkAppends produces three versions of each format, over several commits.
func checkAppends(w *world) {
	plain, typed := w.feed("plain", nil), w.feed("typed", nil)
	w.putSink(settings{"topics": "plain,typed"})
	for version := range avroVersions {
		typedEvent := typed.avroEvent(version)
		for range 4 {
			plain.send(20, jsonEvent(version))
			typed.send(20, typedEvent)
			w.await(func() error { return w.hasRows(plain, typed) })
		}
	}
	plain.await()
	typed.await()
}

// hasRows reports whether the tables have as many rows as their feeds, or more.
func (w *world) hasRows(feeds ...*feed) error {
	for _, f := range feeds {
		if got, err := w.readers[len(w.readers)-1].Rows(w.sink, f.topic, ""); len(got) < len(f.want) {
			return fmt.Errorf("%s has %d rows, want %d: %v", f.topic, len(got), len(f.want), err)
		}
	}
	return nil
}

// Goal: each offset is one row, with its nested values, while schemas evolve. Method: checkAppends.
func TestAppends(t *testing.T) {
	t.Parallel()
	checkAppends(newWorld(t, inFolder, 1))
}

// Goal: each offset is one row, although the sink does not learn the outcome of commits. Method: a proxy drops every third commit's
// response or request. After some, it also drops the requests with which the sink looks for its snapshot.
func TestAppendsWithDroppedResponses(t *testing.T) {
	t.Parallel()
	w := newWorld(t, external, 1)
	var commits, blind atomic.Int64
	w.proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Method != http.MethodPost || !strings.Contains(r.URL.Path, "/tables") {
			if blind.Add(-1) >= 0 {
				return seaweedfs.DropRequest
			}
			return seaweedfs.NoFault
		}
		switch n := commits.Add(1); n % 9 {
		case 1, 7:
			return seaweedfs.DropResponse
		case 4:
			blind.Store(4)
			return []seaweedfs.Fault{seaweedfs.DropResponse, seaweedfs.DropResponse, seaweedfs.DropRequest}[n/9%3]
		}
		return seaweedfs.NoFault
	})
	checkAppends(w)
	if w.proxy.Injected() < 10 {
		t.Errorf("only %d requests or responses were dropped", w.proxy.Injected())
	}
}

// Goal: the sink says that its store or catalog is down, and goes on by itself with each record once. Method: a proxy.
func TestOutage(t *testing.T) {
	for _, s := range []storage{inBucket, external} {
		t.Run(string(s), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, s, 1)
			f := w.feed("events", nil)
			w.putSink(settings{"topics": "events"})
			f.send(30, jsonEvent(0))
			f.await()
			w.proxy.SetDown(true)
			f.send(30, jsonEvent(1))
			w.awaitTask("shows no error", func(task report.TaskState) bool { return !task.FailingSince.IsZero() && task.LastError != "" })
			w.proxy.SetDown(false)
			f.send(30, jsonEvent(2))
			f.await()
			w.awaitTask("has not recovered", func(task report.TaskState) bool {
				return task.State == report.Running && task.FailingSince.IsZero() && !task.Degraded.Any()
			})
		})
	}
}

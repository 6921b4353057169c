package s3

import (
	"bytes"
	"compress/gzip"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// world is a store with the bucket "bucket", and a clock that the test moves.
type world struct {
	t      *testing.T
	store  *s3mem.Backend
	url    string
	now    time.Time
	cut    atomic.Bool // the next object that is read ends too soon
	signed atomic.Bool

	refused sync.Map // codes of errors, by the names of objects
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, store: s3mem.New(), now: time.Unix(1e9, 0)}
	must(t, w.store.CreateBucket("bucket"))
	handler := gofakes3.New(w.store).Server()
	server := httptest.NewServer(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		w.signed.Store(r.Header.Get("Authorization") != "")
		if code, ok := w.refused.Load(strings.TrimPrefix(r.URL.Path, "/bucket/topics/")); ok {
			answer.WriteHeader(http.StatusForbidden)
			_, _ = fmt.Fprintf(answer, "<Error><Code>%s</Code></Error>", code)
			return
		}
		if r.URL.RawQuery != "" || !w.cut.Swap(false) {
			handler.ServeHTTP(answer, r)
			return
		}
		whole := httptest.NewRecorder()
		handler.ServeHTTP(whole, r)
		maps.Copy(answer.Header(), whole.Header())
		_, _ = answer.Write(whole.Body.Bytes()[:whole.Body.Len()-3])
	}))
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func (w *world) task(p connect.Plugin, c connect.Config) connect.Task {
	maps.Copy(c, connect.Config{"store.url": w.url, "s3.bucket.name": "bucket", "aws.access.key.id": "id", "aws.secret.access.key": "key"})
	if !p.IsSink() {
		c["poll.interval.ms"] = "10"
	}
	task := connecttest.Task(w.t, p, c)
	if p.IsSink() {
		task.Now = func() time.Time { return w.now }
	}
	return task
}

func (w *world) sink(c connect.Config) connecttest.Writing {
	return connecttest.Write(w.t, Sink(), w.task(Sink(), c))
}

func (w *world) source(from map[string]connect.Position) *connecttest.Reading {
	return connecttest.Read(w.t, Source(), w.task(Source(), connect.Config{"topic": "back"}), from)
}

// held is that of partition 0 of t, after the clock has moved; -1 for nothing.
func (w *world) held(s connecttest.Writing, later time.Duration) record.Offset {
	w.t.Helper()
	w.now = w.now.Add(later)
	held, err := s.Sink.(connect.Holder).Held(w.t.Context())
	must(w.t, err)
	if first, ok := held[connect.Partition{Topic: "t"}]; ok {
		return first
	}
	return -1
}

func (w *world) put(name, text string) {
	_, err := w.store.PutObject("bucket", "topics/"+name, map[string]string{"Last-Modified": "Mon, 02 Jan 2006 15:04:05 GMT"},
		strings.NewReader(text), int64(len(text)), nil)
	must(w.t, err)
}

// has compares all objects, as name:text without the zeros of the name.
func (w *world) has(want string) {
	w.t.Helper()
	list, err := w.store.ListBucket("bucket", nil, gofakes3.ListBucketPage{})
	must(w.t, err)
	var got []string
	for _, c := range list.Contents {
		o, err := w.store.GetObject("bucket", c.Key, nil)
		must(w.t, err)
		text, _ := io.ReadAll(o.Contents)
		short := strings.NewReplacer("topics/", "", strings.Repeat("0", 19), "", suffixValues, "", "\n", "")
		got = append(got, short.Replace(c.Key+":"+string(text)))
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("the bucket has %q, want %s", got, want)
	}
}

// Goal: objects end by count, bytes, record time, the clock and the buffer; Held tells what is not written.
// Method: one sink for each rule.
func TestObjectsEnd(t *testing.T) {
	for key, value := range map[string]string{"flush.size": "2", "flush.bytes": "4", "rotate.interval.ms": "2s", "buffer.bytes": "3"} {
		w := newWorld(t)
		s := w.sink(connect.Config{"format": "values", key: value})
		s.Put(connecttest.Batch("t", 0, "=a", "=b", "=c"))
		if w.has("t/0/0:ab"); w.held(s, 59*time.Second) != 2 || w.held(s, time.Second) != -1 {
			t.Errorf("%s: Held is wrong", key)
		}
		w.has("t/0/0:ab t/0/2:c")
	}
}

// Goal: the default buffer follows the node's memory, and one that is set does not. Method: 3 MB on a node that allows nothing.
func TestBufferFollowsTheNode(t *testing.T) {
	for _, set := range []bool{false, true} {
		w, held := newWorld(t), int64(0)
		task := w.task(Sink(), connect.Config{"format": "values"})
		task.Written = func(key string) bool { return set && key == "buffer.bytes" }
		task.Hold = func(n int64) int64 {
			held = n
			return 0
		}
		s, value := connecttest.Write(t, Sink(), task), "="+strings.Repeat("x", 600_000-1)
		s.Put(connecttest.Batch("t", 0, value, value, value, value, value))
		if want := map[bool]int64{false: 600_000, true: 3_000_000}[set]; held != want {
			t.Errorf("buffer.bytes is set: %v; the sink holds %d bytes, want %d", set, held, want)
		}
		if w.held(s, time.Minute); held != 0 {
			t.Errorf("the sink holds %d bytes after its last object", held)
		}
	}
}

// Goal: every record is in the bucket once, wherever task attempts die and however far back the next one begins.
// Method: seeded task attempts with their own limits and clocks; each begins at or before what was held.
func TestEachRecordOnce(t *testing.T) {
	w, random := newWorld(t), rand.New(rand.NewPCG(7, 8))
	const base = 5_000_000
	var all []string
	for i := range 200 {
		all = append(all, fmt.Sprint("k=", i))
	}
	for committed := 0; committed < len(all); {
		s := w.sink(connect.Config{"flush.size": fmt.Sprint(1 + random.IntN(20)), "s3.compression.type": []string{"none", "gzip"}[committed%2]})
		from := max(0, committed-random.IntN(10))
		to := min(len(all), from+random.IntN(40))
		s.Put(connecttest.Batch("t", record.Offset(base+from), all[from:to]...))
		held := w.held(s, time.Duration(random.IntN(2))*time.Minute)
		if random.IntN(3) > 0 {
			if committed = to; held >= 0 {
				committed = int(held) - base
			}
		}
	}
	first := w.source(nil)
	connecttest.Pairs(t, first.Next(77), all[:77]...)
	second := w.source(first.Positions)
	if connecttest.Pairs(t, second.Next(123), all[77:]...); len(second.Positions) != 1 {
		t.Error(second.Positions)
	}
}

// Goal: a replaced task attempt cannot overwrite the new one's object, and a topic recreated is not taken for the old one.
// Method: two task attempts gather from one offset; a third gets newer records at old offsets.
func TestOtherWriters(t *testing.T) {
	w := newWorld(t)
	old, heir := w.sink(connect.Config{"format": "values", "flush.size": "2"}), w.sink(connect.Config{"format": "values", "flush.size": "3"})
	batch := connecttest.Batch("t", 0, "=a", "=b", "=c")
	old.Put(batch[:1])
	heir.Put(batch)
	if old.Write(t.Context(), batch[1:]) == nil {
		t.Error("the old attempt writes")
	}
	w.has("t/0/0:abc")
	batch[0].Time = batch[0].Time.Add(time.Hour)
	if err := w.sink(connect.Config{}).Write(t.Context(), batch); !errors.Is(err, connect.ErrFatal) {
		t.Error(err)
	}
}

// Goal: a topic's name is one part of an object's, and a value that is no line costs only itself.
// Method: records as a transform might leave them.
func TestNamesAndValues(t *testing.T) {
	w := newWorld(t)
	batch := connecttest.Batch("t", 0, "=a", "=b", "=c", "=two\nlines", "={\n}", "gone")
	batch[0].Topic, batch[1].Topic, batch[2].Topic = "..", "../x?y", strings.Repeat("n", maxNameBytes)
	w.sink(connect.Config{"format": "values", "flush.size": "1"}).Put(batch, 2, 3)
	w.has("%2E%2E/t-0/0:a ..%2Fx?y/t-0/1:b t/0/4:{}")
}

// Goal: a line gives back every byte of key, value and headers, and tells null from empty.
// Method: seeded records of troublesome pieces.
func TestLinesKeepAll(t *testing.T) {
	random := rand.New(rand.NewPCG(9, 10))
	pieces := []string{`{"a": 1.50}`, "[", "]", "null", `"`, "\n", " ", "\xff", "\x00", "é\u2028", `\ud800`, "<"}
	some := func() []byte {
		if random.IntN(6) == 0 {
			return nil
		}
		b := []byte{}
		for range random.IntN(4) {
			b = append(b, pieces[random.IntN(len(pieces))]...)
		}
		return b
	}
	for range 5000 {
		r := connect.Record{Topic: "t", Key: data.Bytes(some()), Value: data.Bytes(some()), Time: time.UnixMilli(random.Int64N(1e15)),
			Headers: []record.Header{{Key: string(some()), Value: some()}}}
		line := appendRecord(nil, &r)
		got, value, err := parseRecord(line)
		if got.Value = data.Bytes(value); err != nil || bytes.IndexByte(line, '\n') != len(line)-1 || !reflect.DeepEqual(got, r) {
			t.Fatalf("%s gives %+v, %v; want %+v", line, got, err, r)
		}
	}
}

// Goal: a large record of control characters, each of which takes six bytes in JSON, is a line that the source reads.
// Method: zeros that would be just too many.
func TestLineOfControlCharacters(t *testing.T) {
	line := appendRecord(make([]byte, 0, maxLineBytes+1024), &connect.Record{Value: data.Bytes(make([]byte, maxLineBytes/6+1))})
	if len(line) > maxLineBytes || !bytes.Contains(line[:200], []byte(`"key":null,"value_base64":"AAAA`)) {
		t.Fatalf("%d bytes: %.200s", len(line), line)
	}
}

// Goal: one Read is about a megabyte of records, also where each is far larger than its line.
// Method: short lines in an object with a long name, which each record has in a header.
func TestShortLines(t *testing.T) {
	w := newWorld(t)
	w.put(strings.Repeat("n", 500), strings.Repeat("1\n", 10_000))
	r := w.source(nil)
	for total := 0; total < 10_000; {
		got, err := r.Read(t.Context())
		if total += len(got); err != nil || len(got) > 2500 {
			t.Fatal(len(got), err)
		}
	}
}

// Goal: a folder of the sink that has been emptied and written again is not skipped in silence.
// Method: its objects end before the source offset; another folder, whose old objects have expired, is the control.
func TestChainBeginsAgain(t *testing.T) {
	w := newWorld(t)
	w.put(fmt.Sprintf("again/0/%020d%s", 0, suffixValues), "new\n")
	w.put(fmt.Sprintf("same/0/%020d%s", 3, suffixValues), "read\n")
	w.put(fmt.Sprintf("same/0/%020d%s", 7, suffixValues), "read\n")
	from := map[string]connect.Position{}
	for _, where := range []string{"topics/again/0/", "topics/same/0/", "topics/expired/0/"} {
		from[where] = connect.Position{Where: where, At: connect.Mark{7, whole}}
	}
	var log strings.Builder
	task := w.task(Source(), connect.Config{"topic": "back"})
	task.Logger, task.Now = slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { return w.now }
	r := connecttest.Read(t, Source(), task, from)
	for range 2 {
		w.now = w.now.Add(time.Minute)
		_, err := r.Read(t.Context())
		must(t, err)
	}
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "topics/again/0/") {
		t.Errorf("the log has %q", log.String())
	}
	warns(t, r, "topics/again/0/")
}

func packed(text string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

// Goal: other objects are read once by line, in whatever order they come; one that is replaced is read again, one that is deleted
// forgotten; a connection that breaks is not taken for an object's end.
// Method: text as Windows saves it, and gzip.
func TestOtherObjects(t *testing.T) {
	w := newWorld(t)
	w.put("m.csv", "\ufeffa\r\n\r\nb\r\nlast")
	w.put("z", packed("c\nd\n"))
	w.cut.Store(true)
	broken := w.source(nil)
	for err := error(nil); err == nil; {
		var got []connect.Record
		if got, err = broken.Read(t.Context()); len(got) > 0 {
			t.Fatal(got)
		}
	}
	first := w.source(nil)
	connecttest.Pairs(t, first.Next(4), "=a", "=b", "=last", "=c")
	second := w.source(first.Positions)
	connecttest.Pairs(t, second.Next(1), "=d")
	_, err := w.store.DeleteObject("bucket", "topics/z")
	must(t, err)
	w.put("a", "early\n")
	connecttest.Pairs(t, second.Next(1), "=early")
	w.put("m.csv", "new\n")
	if connecttest.Pairs(t, second.Next(1), "=new"); len(second.Positions) != 2 {
		t.Error(second.Positions)
	}
}

// Goal: what cannot be read is one bad record, and the source continues.
// Method: damaged gzip, UTF-16, and a line that is no record.
func TestBadObjects(t *testing.T) {
	w := newWorld(t)
	w.put("2", packed("before\n")+"damage, and more of it")
	w.put("3", "\xff\xfea\x00")
	w.put("4"+suffixRecords, "{}\n"+`{"value":"fine"}`)
	var got []string
	for _, r := range w.source(nil).Next(5) {
		if r.Bad != nil {
			r.Value = data.Text("bad")
		}
		got = append(got, string(data.AppendText(nil, r.Value)))
	}
	if fmt.Sprint(got) != "[before bad bad bad fine]" {
		t.Fatal(got)
	}
}

// Goal: Check names the setting to look at, and no credentials are taken from the environment.
// Method: one fault at a time; the store tells whether it was asked with a signature.
func TestCheck(t *testing.T) {
	w := newWorld(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	for key, fault := range map[string]connect.Config{
		"": {}, "s3.bucket.name": {"s3.bucket.name": "missing"}, "topics.dir": {"topics.dir": "a/../b"},
		"store.url": {"store.url": strings.Replace(w.url, "http", "https", 1)}, "aws.secret.access.key": {"aws.access.key.id": "id"},
	} {
		c := connect.Config{"store.url": w.url, "s3.bucket.name": "bucket"}
		maps.Copy(c, fault)
		if connecttest.Blames(t, Sink(), c, key); w.signed.Load() {
			t.Error("the request is signed")
		}
	}
	secured := httptest.NewTLSServer(gofakes3.New(w.store).Server())
	defer secured.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secured.Certificate().Raw})
	connecttest.Blames(t, Sink(), connect.Config{"store.url": secured.URL, "s3.bucket.name": "bucket", "tls.ca": string(ca)}, "")
}

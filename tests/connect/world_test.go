//go:build integration

package connect

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// timeLimit bounds every wait; the machine may be busy.
const timeLimit = 3 * time.Minute

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVariable); role != "" {
		os.Exit(play(role))
	}
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

// settings are those of one connector, with its name.
type settings map[string]string

// world is one node of the real binary, whose addresses stay over restarts. New topics have three partitions.
type world struct {
	kafka, http string
	files       string // the folder of connect.files

	t      *testing.T
	binary string
	words  []string
	admin  *kadm.Client
	node   *harness.Server
	storm  *storm // nil where nothing is killed
}

// newWorld starts the node.
func newWorld(t *testing.T, options ...string) *world {
	t.Helper()
	if *otherBinary != "" {
		return newWorldOf(t, *otherBinary, options...)
	}
	return newWorldOf(t, harness.Binary(t), options...)
}

var otherBinary = flag.String("binary", "", "the program under test, in place of this checkout's")

func newWorldOf(t *testing.T, binary string, options ...string) *world {
	t.Helper()
	dir := t.TempDir()
	w := &world{t: t, binary: binary, kafka: harness.FreeAddress(t), http: harness.FreeAddress(t), files: filepath.Join(dir, "files")}
	if err := os.Mkdir(w.files, 0o755); err != nil {
		t.Fatal(err)
	}
	w.words = append([]string{
		"server", "--data", filepath.Join(dir, "data"), "--kafka-listen", w.kafka, "--http-listen", w.http, "--grpc-listen", "127.0.0.1:0",
		"--nats-listen", "127.0.0.1:0", "--connect-files", w.files, "--topics-default-partitions", "3",
	}, options...)
	w.start()
	w.admin = kadm.NewClient(w.client(t))
	return w
}

func (w *world) start() {
	w.t.Helper()
	var err error
	if w.node, err = harness.TryProgram(w.t, exec.Command(w.binary, w.words...)); err != nil {
		w.t.Fatal(err)
	}
}

// client is a Kafka client of the node that survives its restarts. It is closed with the test.
func (w *world) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(w.kafka), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
	}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// call sends a request to the HTTP listener, with a body as JSON unless it is nil. The status is 0 where the node is down.
func (w *world) call(method, path string, body any) (status int, answer []byte) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	request, _ := http.NewRequest(method, "http://"+w.http+path, bytes.NewReader(text))
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: timeLimit}).Do(request)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer func() { _ = response.Body.Close() }()
	answer, _ = io.ReadAll(response.Body)
	return response.StatusCode, answer
}

// create makes connectors. A test that fails shows their status.
func (w *world) create(t *testing.T, connectors ...settings) {
	t.Helper()
	for _, c := range connectors {
		if status, answer := w.call("POST", "/connectors", map[string]any{"name": c["name"], "config": c}); status != http.StatusCreated {
			t.Fatalf("creating %s: %d %s", c["name"], status, answer)
		}
		t.Cleanup(func() {
			if t.Failed() {
				_, answer := w.call("GET", "/connectors/"+c["name"]+"/status", nil)
				t.Logf("%s", answer)
			}
		})
	}
}

// topic makes a topic of three partitions.
func (w *world) topic(t *testing.T, name string) {
	t.Helper()
	if _, err := w.admin.CreateTopic(t.Context(), 3, -1, nil, name); err != nil {
		t.Fatal(err)
	}
}

// feed makes a topic, and returns what writes to it without waiting, each record once and in order, and what waits for all of that.
func (w *world) feed(t *testing.T, topic string) (send func(key, value []byte), flush func()) {
	t.Helper()
	w.topic(t, topic)
	c := w.client(t, kgo.DefaultProduceTopic(topic), kgo.MaxBufferedRecords(1<<20))
	var failed sync.Once
	var why error
	send = func(key, value []byte) {
		c.Produce(context.Background(), &kgo.Record{Key: key, Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Do(func() { why = err })
			}
		})
	}
	return send, func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), timeLimit)
		defer cancel()
		if err := c.Flush(ctx); err != nil || why != nil {
			t.Fatalf("writing to %s: %v, %v", topic, err, why)
		}
	}
}

// count is how many records a topic has; 0 where there is none, or the node is down.
func (w *world) count(topic string) (n int) {
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	ends, _ := w.admin.ListEndOffsets(ctx, topic)
	ends.Each(func(o kadm.ListedOffset) { n += int(max(0, o.Offset)) })
	return n
}

// records waits until a topic has at least n records, and returns all that it has, in the order of each partition.
func (w *world) records(t *testing.T, topic string, n int) (all []*kgo.Record) {
	t.Helper()
	c := w.client(t, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), timeLimit)
	defer cancel()
	for len(all) < n || len(all) < w.count(topic) {
		all = append(all, c.PollFetches(ctx).Records()...)
		if ctx.Err() != nil {
			t.Fatalf("%s has %d records, not %d", topic, len(all), n)
		}
	}
	return all
}

// await waits for a condition, which it polls ten times a second.
func await(t *testing.T, fact func() bool, what string, args ...any) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(timeLimit); !fact(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for "+what, args...)
		}
	}
}

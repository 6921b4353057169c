//go:build integration

package iceberg

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/lakereaders"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// timeLimit bounds every wait; the machine may be busy.
const timeLimit = 3 * time.Minute

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

// storage says where a world's tables are.
type storage string

const (
	inFolder storage = "folder"   // the built-in catalog, with a folder as the object store
	inBucket storage = "bucket"   // the built-in catalog, with SeaweedFS as the object store
	external storage = "external" // the catalog of SeaweedFS
)

type settings map[string]string

// world is one or three nodes of the real binary, whose addresses stay over restarts, and one sink. New topics have three partitions.
type world struct {
	t       *testing.T
	storage storage
	sink    string // the connector's name, and its tables' namespace

	cluster        *harness.Cluster
	http, postgres [3]string
	via            int // the node that gets requests

	folder  string                // the object store, if it is inFolder
	proxy   *seaweedfs.FaultProxy // between the nodes and the bucket, or the external catalog
	catalog lakereaders.Catalog
	base    settings // of the sink
	readers []*lakereaders.Reader
}

// newWorld starts the nodes, and PyIceberg and DuckDB as readers. They read through node 0.
func newWorld(t *testing.T, s storage, nodes int) *world {
	t.Helper()
	w := &world{t: t, storage: s, sink: "lake", cluster: harness.NewCluster(t), base: settings{}}
	for i := range nodes {
		w.http[i], w.postgres[i] = harness.FreeAddress(t), harness.FreeAddress(t)
	}
	options, environ := w.prepareStorage()
	binary, c := harness.Binary(t), w.cluster
	c.Program = func(i int, dir string) *exec.Cmd {
		words := harness.NodeCommand(binary, dir, slices.Concat(options, []string{
			"--kafka-listen", c.Kafka[i], "--http-listen", w.http[i], "--postgres-listen", w.postgres[i], "--topics-default-partitions", "3",
		})...)
		if nodes > 1 {
			words = append(words, "--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i])
		}
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Env = append(cmd.Environ(), environ...)
		return cmd
	}
	c.Start([]int{0, 1, 2}[:nodes]...)
	w.readers = []*lakereaders.Reader{lakereaders.PyIceberg(t, w.catalog), lakereaders.DuckDB(t, w.catalog)}
	return w
}

// prepareStorage returns the options and the environment of a node.
func (w *world) prepareStorage() (options, environ []string) {
	w.catalog = lakereaders.Catalog{
		URI: "http://" + w.http[0] + "/iceberg", S3AccessKey: seaweedfs.S3AccessKey, S3SecretKey: seaweedfs.S3SecretKey,
	}
	switch w.storage {
	case inFolder:
		w.folder = w.t.TempDir()
		return []string{"--object-store-url", w.folder}, nil
	case inBucket:
		server := seaweedfs.Shared(w.t)
		w.proxy, w.catalog.S3Endpoint = server.Proxy(w.t), server.Endpoint
		return []string{"--object-store-url", server.NewURL()}, w.proxy.Environ()
	}
	c := seaweedfs.SharedCatalog(w.t)
	w.sink, w.base, w.proxy = c.NewNamespace(), c.Settings(), seaweedfs.S3{Endpoint: c.URI}.Proxy(w.t)
	w.catalog.URI, w.catalog.S3Endpoint, w.base["iceberg.catalog.uri"] = c.URI, c.Endpoint, w.proxy.Endpoint
	return nil, nil
}

// call sends a request with a body as JSON, unless that is nil.
func (w *world) call(method, path string, body any) ([]byte, error) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	request, _ := http.NewRequest(method, "http://"+w.http[w.via]+path, bytes.NewReader(text))
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: timeLimit}).Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	}
	return answer, err
}

func (w *world) mustCall(method, path string, body any) []byte {
	w.t.Helper()
	answer, err := w.call(method, path, body)
	if err != nil {
		w.t.Fatal(err)
	}
	return answer
}

// put creates or changes a connector. Later settings replace earlier ones.
func (w *world) put(name string, all ...settings) {
	w.t.Helper()
	config := settings{}
	for _, s := range all {
		maps.Copy(config, s)
	}
	w.mustCall(http.MethodPut, "/connectors/"+name+"/config", config)
}

func (w *world) putSink(more ...settings) {
	w.t.Helper()
	usual := settings{"connector.class": "iceberg-sink", "iceberg.control.commit.interval-ms": "200"}
	w.put(w.sink, append([]settings{w.base, usual}, more...)...)
}

func (w *world) status() (status report.Status) {
	answer, _ := w.call(http.MethodGet, "/connectors/"+w.sink+"/status", nil)
	_ = json.Unmarshal(answer, &status) // an error has no tasks
	return status
}

// task returns the status of the sink's first task, which is empty while there is none.
func (w *world) task() report.TaskState {
	if tasks := w.status().Tasks; len(tasks) > 0 {
		return tasks[0]
	}
	return report.TaskState{}
}

func (w *world) awaitTask(what string, fact func(report.TaskState) bool) (task report.TaskState) {
	w.t.Helper()
	w.await(func() error {
		if task = w.task(); !fact(task) {
			return fmt.Errorf("the sink's task %s", what)
		}
		return nil
	})
	return task
}

// awaitCommits waits until a task has made n more commits. One that has moved counts from zero.
func (w *world) awaitCommits(n int64) {
	w.t.Helper()
	last := w.task().Figures["committed_snapshots"]
	w.awaitTask("does not commit", func(task report.TaskState) bool {
		if now, ok := task.Figures["committed_snapshots"]; ok {
			n, last = n-max(now-last, 0), now
		}
		return n <= 0
	})
}

// await polls a check until it passes.
func (w *world) await(check func() error) {
	w.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(timeLimit); ; <-tick.C {
		if err := check(); err == nil {
			return
		} else if time.Now().After(deadline) {
			status, _ := w.call(http.MethodGet, "/connectors?expand=status", nil)
			w.t.Fatalf("after %s: %v\n%s", timeLimit, err, status)
		}
	}
}

// repeat calls step in the background, until stop is called or the test ends.
func (w *world) repeat(every time.Duration, step func() error) (stop func()) {
	over, ended := make(chan struct{}, 2), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-over:
				return
			case <-tick.C:
				if err := step(); err != nil {
					w.t.Error(err)
					return
				}
			}
		}
	}()
	stop = func() {
		over <- struct{}{}
		<-ended
	}
	w.t.Cleanup(stop)
	return stop
}

// sql runs a statement on the node.
func (w *world) sql(text string) error {
	conn, err := pgconn.Connect(w.t.Context(), "postgres://test@"+w.postgres[w.via]+"/millstream?sslmode=disable")
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(w.t.Context()) }()
	return conn.Exec(w.t.Context(), text).Close()
}

func (w *world) client() *kgo.Client {
	w.t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(w.cluster.Kafka[w.via]), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.Close)
	return c
}

// command runs the binary with the words of a line that begins with millstream.
func (w *world) command(line string) {
	w.t.Helper()
	words := append(strings.Fields(line)[1:], "--http", w.http[w.via])
	if out, err := exec.CommandContext(w.t.Context(), harness.Binary(w.t), words...).CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

var quotedCommand = regexp.MustCompile("`millstream [^`]+`")

// commandsIn returns the commands that a message quotes.
func commandsIn(message string) (lines []string) {
	for _, quoted := range quotedCommand.FindAllString(message, -1) {
		lines = append(lines, strings.Trim(quoted, "`"))
	}
	return lines
}

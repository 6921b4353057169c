//go:build integration

package workers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology"
)

const patience = time.Minute

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}

// world is a node as one user sees it.
type world struct {
	*testing.T
	ctx    context.Context
	node   *harness.Server
	client *client.Client

	workerCtx context.Context // has the user's credentials
	dial      []grpc.DialOption
}

func newWorld(t *testing.T) world {
	t.Parallel()
	return at(t, harness.StartServer(t, t.TempDir()))
}

func at(t *testing.T, node *harness.Server, options ...remote.Option) world {
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	c, err := remote.Dial(ctx, node.GRPC(), options...)
	w := world{T: t, ctx: ctx, workerCtx: ctx, node: node, client: c}
	w.ok(err)
	t.Cleanup(func() { _ = c.Close() })
	return w
}

func (w world) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w world) has(got any, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			w.Fatalf("%q is not in\n%v", part, got)
		}
	}
}

func (w world) fails(err error, code fault.Code, parts ...string) {
	w.Helper()
	if !errors.Is(err, code) {
		w.Fatalf("got %v, want %v", err, code)
	}
	w.has(err, parts...)
}

// eventually waits until a text has all parts.
func (w world) eventually(get func() string, parts ...string) {
	w.Helper()
	var got strings.Builder
	harness.Await(w.T, patience, func() bool {
		got.Reset()
		got.WriteString(get())
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got.String(), part) })
	}, "%q in\n%v", parts, &got)
}

func (w world) createTopics(names ...string) {
	w.Helper()
	for _, name := range names {
		_, err := w.client.CreateTopic(w.ctx, client.NewTopic{Name: name, Partitions: 3})
		w.ok(err)
	}
}

func (w world) connect(r *apiv1.WorkerRegister) *rawworker.Worker {
	w.Helper()
	worker, err := rawworker.Connect(w.workerCtx, w.node.GRPC(), r, w.dial...)
	w.ok(err)
	return worker
}

func (w world) refused(r *apiv1.WorkerRegister, code fault.Code, parts ...string) {
	w.Helper()
	_, err := rawworker.Connect(w.workerCtx, w.node.GRPC(), r, w.dial...)
	w.fails(err, code, parts...)
}

// start runs a worker with the usual registration.
func (w world) start(name, version string, handle rawworker.Handler) *rawworker.Worker {
	w.Helper()
	worker := w.connect(rawworker.Registration(name, version))
	worker.Serve(handle)
	return worker
}

// produce writes records "key=value" together.
func (w world) produce(topic string, records ...string) {
	w.Helper()
	errs := make(chan error, len(records))
	for _, r := range records {
		key, value, _ := strings.Cut(r, "=")
		w.client.ProduceAsync(w.ctx, client.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}, func(d client.Delivery) {
			errs <- d.Err
		})
	}
	for range records {
		w.ok(<-errs)
	}
}

// counts waits until the committed states are exactly "id=count id=count".
func (w world) counts(name, want string) {
	w.Helper()
	w.eventually(func() string {
		var rows []string
		for row, err := range topology.Scan(w.ctx, w.client, name, topology.KV("counter", serde.String, serde.JSON[int]())) {
			if err != nil {
				return err.Error()
			}
			rows = append(rows, fmt.Sprintf("%s=%d", row.Key, row.Value))
		}
		slices.Sort(rows)
		return fmt.Sprint(rows)
	}, "["+want+"]")
}

// records returns the first n committed records of a topic, or more.
func (w world) records(topic string, n int) (records []client.Record) {
	w.Helper()
	c := w.client.Consumer(client.ReadCommitted)
	defer c.Close()
	w.ok(c.Assign(w.ctx, topic, client.FromEarliest()))
	for len(records) < n {
		polled, err := c.Poll(w.ctx)
		w.ok(err)
		for _, r := range polled {
			records = append(records, r.Clone())
		}
	}
	return records
}

// read returns those records as "key=value", sorted.
func (w world) read(topic string, n int) (records []string) {
	w.Helper()
	for _, r := range w.records(topic, n) {
		records = append(records, fmt.Sprintf("%s=%s", r.Key, r.Value))
	}
	slices.Sort(records)
	return records
}

// state waits until an application has a state, and the status of its workers has all parts.
func (w world) state(name, want string, parts ...string) (d app.Description) {
	w.Helper()
	w.eventually(func() string {
		var err error
		d, err = w.client.DescribeApp(w.ctx, name, false)
		return fmt.Sprintf("state %s, %+v, %v", d.State, d.Workers, err)
	}, append(parts, "state "+want)...)
	return d
}

// epochs waits until all tasks run. The result changes if one is restarted.
func (w world) epochs(name string) (text string) {
	w.Helper()
	harness.Await(w.T, patience, func() bool {
		tasks := w.state(name, app.Running).Tasks
		text = ""
		for _, t := range tasks {
			text += fmt.Sprintf("%s:%d ", t.Task.Task, t.Epoch)
		}
		return text != "" && !slices.ContainsFunc(tasks, func(t app.TaskDetail) bool { return t.State != app.TaskRunning })
	}, "the tasks of %s run", name)
	return text
}

// run returns the output of a command, also of one that fails.
func (w world) run(command string) string {
	cmd := exec.CommandContext(w.ctx, harness.Binary(w.T), strings.Fields(command)...)
	cmd.Env = append(os.Environ(), "MILLSTREAM_ADDR="+w.node.GRPC(), "MILLSTREAM_HTTP_LISTEN="+w.node.HTTP())
	out, err := cmd.CombinedOutput()
	return fmt.Sprintf("%s\nexit: %v", out, err)
}

// request returns the status and body of an HTTP response.
func (w world) request(method, path string) string {
	w.Helper()
	request, err := http.NewRequestWithContext(w.ctx, method, "http://"+w.node.HTTP()+path, nil)
	w.ok(err)
	request.Header.Set("Accept", "application/json")
	response, err := http.DefaultClient.Do(request)
	w.ok(err)
	body, err := io.ReadAll(response.Body)
	w.ok(errors.Join(err, response.Body.Close()))
	return fmt.Sprintf("%s %s", response.Status, body)
}

//go:build integration

package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/jobs/tally"
	"github.com/millstream-io/millstream/topology"
)

// fleet is three nodes, and the processes of the job tally.Fragile.
type fleet struct {
	*run
	nodes   *harness.Cluster
	clients [3]*client.Client
	counts  map[string]int64 // what the store must have
}

const fleetTasks = 6

func newFleet(t *testing.T, options ...string) *fleet {
	f := &fleet{nodes: harness.NewCluster(t), counts: map[string]int64{}}
	for i := range f.clients {
		f.nodes.GRPC[i] = harness.FreeAddress(t)
	}
	f.nodes.Options = options
	f.nodes.Found()
	for i := range f.clients {
		f.clients[i] = dial(t, f.nodes.GRPC[i])
	}
	f.run = &run{observer: look(t, f.nodes.Brokers()), app: "shop"}
	f.create(fleetTasks, "shop.in", "shop.out")
	return f
}

func dial(t *testing.T, address string) *client.Client {
	c, err := remote.Dial(t.Context(), address)
	ok(t, err)
	t.Cleanup(func() { _ = c.Close() }) // its node may be gone
	return c
}

// eventually repeats a check until it has nothing to object to.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	for began := time.Now(); ; <-time.After(2 * tick) {
		if err := check(); err == nil {
			return
		} else if time.Since(began) > limit {
			t.Fatal(err)
		}
	}
}

func unless(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

func contains(text string, parts ...string) error {
	missing := slices.DeleteFunc(slices.Clone(parts), func(part string) bool { return strings.Contains(text, part) })
	return unless(len(missing) == 0, "%q is missing in:\n%s", missing, text)
}

func (f *fleet) launch() job { return f.start(f.t.TempDir(), "-fragile") }

func (r *run) write(key, value string) *kgo.Record {
	r.t.Helper()
	written := &kgo.Record{Topic: r.app + ".in", Key: []byte(key), Value: []byte(value)}
	ok(r.t, r.client.ProduceSync(r.ctx, written).FirstErr())
	return written
}

// fleetKeys is enough keys for every task to get some.
const fleetKeys = 30

func (f *fleet) writeAll() {
	for n := range fleetKeys {
		f.write(customer(n), "fine")
		f.counts[customer(n)]++
	}
}

// awaitCounts reads the store through a node, by key and as a scan of small pages.
func (f *fleet) awaitCounts(node int, want map[string]int64) {
	f.t.Helper()
	eventually(f.t, func() error {
		rows := 0
		for row, err := range topology.Scan(f.ctx, f.clients[node], f.app, tally.PerKey, topology.PageBytes(120)) {
			if err != nil {
				return err
			}
			n, _, err := topology.Get(f.ctx, f.clients[node], f.app, tally.PerKey, row.Key)
			if rows++; err != nil || n != want[row.Key] || row.Value != n {
				return fmt.Errorf("%s: scanned %d, got %d (%v), want %d", row.Key, row.Value, n, err, want[row.Key])
			}
		}
		return unless(rows == len(want), "%d rows, want %d", rows, len(want))
	})
}

func awaitApp(t *testing.T, c *client.Client, name string, holds func(app.Description) bool) (d app.Description) {
	t.Helper()
	eventually(t, func() (err error) {
		d, err = c.DescribeApp(t.Context(), name, false)
		text, _ := json.Marshal(d)
		return cmp.Or(err, unless(err == nil && holds(d), "the description stays %s", text))
	})
	return d
}

// awaitSettled waits until the job and all its tasks have a state, and each of so many instances has an equal share.
func (f *fleet) awaitSettled(node int, state string, instances int) app.Description {
	f.t.Helper()
	return awaitApp(f.t, f.clients[node], f.app, func(d app.Description) bool {
		share := map[uint64]int{}
		for _, t := range d.Tasks {
			if share[uint64(t.Member)]++; string(t.State) != state || len(t.Inputs) == 0 || share[uint64(t.Member)] > fleetTasks/instances {
				return false
			}
		}
		return d.State == state && d.Job.Instances == instances && len(d.Tasks) == fleetTasks
	})
}

func (f *fleet) awaitUnlisted() {
	f.t.Helper()
	for _, c := range f.clients {
		eventually(f.t, func() error {
			all, err := c.Apps(f.ctx)
			return cmp.Or(err, unless(len(all) == 0, "still listed: %+v", all))
		})
	}
}

// killCoordinator kills the coordinator of the job's group, and returns another node.
func (f *fleet) killCoordinator() (survivor int) {
	f.t.Helper()
	at := f.admin.FindGroupCoordinators(f.ctx, f.app)[f.app]
	ok(f.t, at.Err)
	i := slices.Index(f.nodes.Kafka[:], fmt.Sprintf("%s:%d", at.Host, at.Port))
	f.nodes.Servers[i].Kill()
	return (i + 1) % len(f.clients)
}

// restoreCoordinator starts the node again for which killCoordinator has returned survivor.
func (f *fleet) restoreCoordinator(survivor int) { f.nodes.Start((survivor + 2) % len(f.clients)) }

// cli returns the output of a command, with single spaces between its words.
func cli(t *testing.T, grpc string, words ...string) (string, error) {
	out, err := exec.CommandContext(t.Context(), harness.Binary(t), append(words, "--addr", grpc)...).CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

// says waits until a command succeeds and prints all parts.
func says(t *testing.T, grpc, command string, parts ...string) {
	t.Helper()
	eventually(t, func() error {
		out, err := cli(t, grpc, strings.Fields(command)...)
		return cmp.Or(unless(err == nil, "%s: %v: %s", command, err, out), contains(out, parts...))
	})
}

// request returns the status and the body of the response, or the error.
func request(ctx context.Context, method, url, body string) string {
	q, err := http.NewRequestWithContext(ctx, method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	q.Header.Set("Content-Type", "application/json")
	a, err := http.DefaultClient.Do(q)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = a.Body.Close() }()
	text, _ := io.ReadAll(a.Body) // the caller misses what it looks for
	return fmt.Sprintf("%s\n%s", a.Status, text)
}

func (f *fleet) api(node int, method, path, body string) string {
	return request(f.ctx, method, f.nodes.Servers[node].HTTP()+"/api/v1/"+path, body)
}

// awaitLive waits until the first event of a node's live feed satisfies a condition.
func (f *fleet) awaitLive(node int, holds func(live.State) bool) {
	f.t.Helper()
	eventually(f.t, func() error {
		ctx, cancel := context.WithTimeout(f.ctx, time.Second)
		defer cancel()
		_, event, _ := strings.Cut(request(ctx, "GET", f.nodes.Servers[node].HTTP()+"/api/v1/live", ""), "data: ")
		var s live.State
		err := json.NewDecoder(strings.NewReader(event)).Decode(&s)
		return cmp.Or(err, unless(holds(s), "the live feed stays %s", event))
	})
}

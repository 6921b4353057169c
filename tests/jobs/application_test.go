//go:build integration

package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/jobs/tally"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a job without any setting is an application on every node, until it is stopped. Method: two processes and three nodes; the
// command line, gRPC, HTTP, the live feed and a trace through each node.
func TestApplicationOnEveryNode(t *testing.T) {
	takesLong(t)
	onEveryNode(t, newFleet(t))
}

func onEveryNode(t *testing.T, f *fleet) {
	two := []job{f.launch(), f.launch()}
	f.writeAll()
	for node, grpc := range f.nodes.GRPC {
		f.awaitSettled(node, app.Running, 2)
		f.awaitCounts(node, f.counts)
		says(t, grpc, "app ls", "shop running 6 6 0", "2 job instances")
		says(t, grpc, "app describe shop --rows", "runs on 2 job instances", "127.0.0.1", "shop-per-key-changelog - 30 ")
		says(t, grpc, "app topology shop", "shop.in", "per-key")
		says(t, grpc, "app query shop per-key customer7", "customer7")
		ok(t, contains(f.api(node, "GET", "apps/shop/stores/per-key/rows?key=customer7", ""), "200 OK", "customer7"),
			contains(f.api(node, "GET", "apps/shop/graph", ""), "fragile.go:"),
			contains(f.api(node, "POST", "apps/shop/forget", ""), "is running"))
		f.awaitLive(node, func(s live.State) bool {
			a := s.Apps["shop"]
			_, writes := a.Outputs["shop.out"]
			_, apart := s.Clients["millstream"]
			return a.Job && a.Running == fleetTasks && a.Inputs["shop.in"].Lag != nil && writes && !apart && s.Groups["shop"].Owner == "app:shop"
		})

		eventually(t, func() error {
			return contains(f.api(node, "POST", "topics/shop.in/trace", ""), `["shop"]`, `"untold":[]`)
		})
		r := f.write(customer(node), "followed")
		f.counts[customer(node)]++
		eventually(t, func() error {
			return contains(f.api(node, "GET", fmt.Sprintf("topics/shop.in/partitions/%d/records/%d/trace", r.Partition, r.Offset), ""),
				`"state":"done"`, `"per-key"`, `"topic":"shop.out"`)
		})
		t.Logf("the median query through node %d takes %s", node, f.medianQuery(node))
	}
	two[0].stop()
	f.awaitSettled(0, app.Running, 1)
	f.awaitCounts(0, f.counts)
	two[1].stop()
	f.awaitUnlisted()
}

func (f *fleet) medianQuery(node int) time.Duration {
	took := make([]time.Duration, 101)
	for i := range took {
		began := time.Now()
		_, _, err := topology.Get(f.ctx, f.clients[node], f.app, tally.PerKey, customer(i%fleetKeys), topology.WaitRunning())
		ok(f.t, err)
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/2]
}

// Goal: a pause lasts as long as any instance runs, as on nodes, and a skip made meanwhile holds. Method: records and a bad one wait
// while an instance joins, one is killed and restarted, the coordinator is killed, and those that got the commands leave.
func TestApplicationStaysPaused(t *testing.T) {
	takesLong(t)
	staysPaused(t, newFleet(t))
}

func staysPaused(t *testing.T, f *fleet) {
	first, second := f.launch(), f.launch()
	f.writeAll()
	f.awaitSettled(0, app.Running, 2)
	f.awaitCounts(0, f.counts)
	says(t, f.nodes.GRPC[1], "app pause shop")
	ok(t, contains(f.api(2, "GET", "apps", ""), `"state":"paused"`))
	before := maps.Clone(f.counts)
	bad := f.write(customer(0), "bad")
	f.writeAll()
	says(t, f.nodes.GRPC[2], fmt.Sprintf("app skip shop shop.in/%d@%d --execute", bad.Partition, bad.Offset), "shop-dead-letter")
	stillPaused := func(node, instances int) {
		t.Helper()
		f.awaitSettled(node, app.Paused, instances)
		f.awaitCounts(node, before)
	}

	third := f.launch()
	stillPaused(0, 3)
	first.Kill()
	first = f.start(first.dir, "-fragile")
	stillPaused(1, 3)
	node := f.killCoordinator()
	stillPaused(node, 3)
	first.stop()
	second.stop()
	stillPaused(node, 1)
	ok(t, contains(f.api(node, "POST", "apps/shop/resume", ""), "204"))
	f.awaitCounts(node, f.counts)
	f.awaitDeadLetters("bad")

	ok(t, f.clients[node].PauseApp(f.ctx, f.app))
	third.stop()
	f.start(third.dir, "-fragile")
	f.awaitSettled(node, app.Running, 1)
}

func (f *fleet) awaitDeadLetters(want ...string) {
	f.t.Helper()
	f.ends("shop-dead-letter")
	reader := look(f.t, f.address, kgo.ConsumeTopics("shop-dead-letter"))
	eventually(f.t, func() error {
		for _, r := range reader.client.PollFetches(nil).Records() { //nolint:staticcheck // nil asks for what is buffered
			want = slices.DeleteFunc(want, func(value string) bool { return value == string(r.Value) })
		}
		return unless(len(want) == 0, "no dead letters with %q", want)
	})
}

// Goal: a job that has failed or died is shown so with its error, also by the next coordinator; it gets past a record by a skip; and it
// can be removed. Method: a bad record ends two processes, a panic crashes a task, and then the process is killed.
func TestApplicationFails(t *testing.T) {
	takesLong(t)
	fails(t, newFleet(t))
}

func fails(t *testing.T, f *fleet) {
	two := []job{f.launch(), f.launch()}
	f.writeAll()
	f.awaitSettled(0, app.Running, 2)
	bad := f.write(customer(0), "bad")
	place := fmt.Sprintf("shop.in/%d@%d", bad.Partition, bad.Offset)
	harness.Await(t, limit, func() bool { return !two[0].Running() && !two[1].Running() }, "both processes to end")
	ok(t, unless(two[0].End() == 1 && two[1].End() == 1, "the processes have not failed"))
	f.writeAll()
	says(t, f.nodes.GRPC[0], "app describe shop", "state failed", "a bad value", "millstream app skip shop "+place)
	says(t, f.nodes.GRPC[1], "cluster health", "warn job job shop has failed")
	f.awaitLive(2, func(s live.State) bool { return s.Apps["shop"].State == app.Failed && s.Apps["shop"].Lag > fleetKeys })

	node := f.killCoordinator()
	awaitApp(t, f.clients[node], f.app, func(d app.Description) bool {
		return d.State == app.Failed && strings.Contains(d.Job.Error, "a bad value") && d.LagRecords > fleetKeys
	})
	ok(t, contains(f.api(node, "POST", "apps/shop/pause", ""), "has failed"),
		contains(f.api(node, "POST", "apps/shop/skip", fmt.Sprintf(`{"topic":"shop.in","partition":%d,"offset":%d,"execute":true}`,
			bad.Partition, bad.Offset)), `"running":false`, `"done":true`, "shop-dead-letter"))
	f.restoreCoordinator(node)
	again := f.launch()
	f.awaitCounts(node, f.counts)

	empty := f.write(customer(1), "")
	awaitApp(t, f.clients[node], f.app, func(d app.Description) bool { return d.Tasks[empty.Partition].Restarts >= 2 })
	_, err := f.clients[node].SkipRecord(f.ctx, f.app, empty.Topic, record.Partition(empty.Partition), record.Offset(empty.Offset), true)
	ok(t, err)
	f.writeAll()
	f.awaitCounts(node, f.counts)
	f.awaitDeadLetters("bad", "")

	again.Kill()
	says(t, f.nodes.GRPC[node], "app describe shop", "state failed", "has not reported since")
	says(t, f.nodes.GRPC[node], "app forget shop")
	f.awaitUnlisted()
	if err := f.clients[node].ForgetJob(f.ctx, f.app); !errors.Is(err, fault.UnknownApp) {
		t.Errorf("forgetting it twice: %v", err)
	}
	f.launch()
	f.awaitCounts(node, f.counts)
}

// Goal: on any broker, a job serves metrics that Prometheus accepts under the names that nodes use, and its health. Method: promtool
// reads a scrape; a crashing task makes the job unready.
func TestApplicationMetrics(t *testing.T) {
	takesLong(t)
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is not installed")
	}
	onBoth(t, func(t *testing.T, address string) {
		r, at := &run{observer: look(t, address), app: fmt.Sprint("watched", time.Now().UnixMilli())}, harness.FreeAddress(t)
		r.create(partitions, r.app+".in", r.app+".out")
		j := r.start(t.TempDir(), "-fragile", "-http", at)
		get := func(path string) string { return strings.ReplaceAll(request(r.ctx, "GET", at+path, ""), r.app, "APP") }
		for n := range 5 {
			r.write(customer(n), "fine")
		}
		eventually(t, func() error {
			return cmp.Or(contains(get("/readyz"), "200 OK"), contains(get("/healthz"), "200 OK"), contains(get("/metrics"),
				`millstream_app_input_records_total{app="APP",topic="APP.in"} 5`, `millstream_app_lag_records{app="APP"} 0`,
				`millstream_task_taken_records_total{app="APP",subtopology="0"} 5`, `millstream_job_tasks{app="APP",state="running"} 3`,
				`millstream_state_applied_rows_total{app="APP"}`, "millstream_task_watermark_timestamp_seconds{", "millstream_task_busy_ratio{"))
		})
		check := exec.Command(promtool, "check", "metrics")
		check.Stdin = strings.NewReader(strings.TrimPrefix(get("/metrics"), "200 OK\n"))
		if out, err := check.CombinedOutput(); err != nil {
			t.Errorf("promtool: %v\n%s", err, out)
		}
		r.write(customer(0), "")
		eventually(t, func() error { return contains(get("/readyz"), "503", "task APP/0_") })
		if strings.Contains(j.Log(), "does not list") {
			t.Error("the job complains about its broker")
		}
	})
}

//go:build integration && linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

const (
	patience     = 2 * time.Minute
	mainVariable = "TEST_DETECTORS_MAIN" // makes the test binary the example
)

func TestMain(m *testing.M) {
	if os.Getenv(mainVariable) != "" {
		main()
		return
	}
	defer harness.Remove()
	m.Run()
}

// Goal: the example prints what it should with -workers, also when it is repeated. Method: run it twice on one node.
func TestPythonExample(t *testing.T) {
	interpreter, node := harness.Python(t), harness.StartServer(t, t.TempDir())
	want, err := os.ReadFile("testdata/output-workers.txt")
	must(t, err)
	for range 2 {
		var log strings.Builder
		cmd := exec.Command(os.Args[0], "-workers", "-reset", "-address", node.Kafka(), "-grpc", node.GRPC())
		cmd.Env, cmd.Stderr = append(interpreter.Environ(), mainVariable+"=1", "PATH="+filepath.Dir(interpreter.Path)), &log
		if got, err := cmd.Output(); err != nil || string(got) != string(want) {
			t.Fatalf("it ended with %v and printed\n%s\nits log:\n%s", err, got, &log)
		}
	}
}

// Goal: adding, updating and removing a detector loses nothing, restarts nothing and pauses no other. Method: do each under load. The
// update is held open by freezing the old worker, and the others must keep up meanwhile. Compare the epochs of all tasks, and compare
// the alerts and risks with a batch computation.
func TestPythonChangesUnderLoad(t *testing.T) {
	d := startDiamond(t)
	agents := d.worker("agents.py")
	d.keepsUp("travel", "agents")
	epochs := d.epochs("agents", "travel", "upstream", "downstream")

	first := d.worker("volume.py", "1")
	d.keepsUp("travel", "agents", "volume")
	epochs += d.epochs("volume")

	first.Pause()
	d.keepsUp("travel", "agents")
	second := d.worker("volume.py", "2")
	d.keepsUp("travel", "agents")
	first.Resume()
	if first.End() != 0 {
		t.Fatalf("version 1 has failed:\n%s", first.Log())
	}
	d.keepsUp("travel", "agents", "volume")
	updated := d.epochs("volume")

	_, err := d.client.RemoveApp(t.Context(), "detectors-volume", false)
	must(t, err)
	if second.End() != 0 {
		t.Fatalf("version 2 has failed:\n%s", second.Log())
	}
	d.keepsUp("travel", "agents")
	d.worker("volume.py", "3") // continues where the removed one stopped
	d.stopLoad()
	d.keepsUp("travel", "agents", "volume")

	if after := d.epochs("agents", "travel", "upstream", "downstream") + updated; after != epochs {
		t.Errorf("tasks have restarted:\n%s\nwere\n%s", after, epochs)
	}
	if !agents.Running() || strings.Count(agents.Log(), "is connected") != 1 {
		t.Errorf("agents was disconnected:\n%s", agents.Log())
	}
	if want := batchAlerts(d.logins); !maps.EqualFunc(d.alerts, want, slices.Equal) {
		t.Errorf("the alerts are\n%.2000s\nexpected\n%.2000s", fmt.Sprint(d.alerts), fmt.Sprint(want))
	}
	if maps.EqualFunc(d.alerts, batchAlerts(d.logins[1:]), slices.Equal) {
		t.Error("negative control: a lost login goes unnoticed")
	}
	if !d.versions["volume v1"] || !d.versions["volume v2"] || !d.versions["volume v3"] {
		t.Errorf("only these have alerted: %v", d.versions)
	}
	t.Logf("%d logins", len(d.logins))
}

// series names the alerts of one detector about one user.
type series struct{ detector, user string }

// batchAlerts computes the reasons of all alerts from the whole input.
func batchAlerts(logins []Login) map[series][]string {
	alerts, earlier := map[series][]string{}, map[string][]Login{}
	for _, l := range logins {
		add := func(detector, why string) {
			alerts[series{detector, l.User}] = append(alerts[series{detector, l.User}], why)
		}
		before := earlier[l.User]
		if len(before) > 0 && before[len(before)-1].Country != l.Country {
			add("travel", "from "+before[len(before)-1].Country+" to "+l.Country)
		}
		if !slices.ContainsFunc(before, func(b Login) bool { return b.Agent == l.Agent }) {
			add("agents", "logs in with "+l.Agent)
		}
		if earlier[l.User] = append(before, l); len(earlier[l.User])%10 == 0 {
			add("volume", fmt.Sprint(len(earlier[l.User]), " logins"))
		}
	}
	return alerts
}

// diamond is a node, the jobs in Go, a steady load, and what has come out of the downstream job.
type diamond struct {
	t        *testing.T
	node     *harness.Server
	client   *client.Client
	kafka    *kgo.Client
	stopLoad func()

	mu     sync.Mutex
	logins []Login
	rng    *rand.Rand

	alerts   map[series][]string
	points   map[string]int
	versions map[string]bool
}

func startDiamond(t *testing.T) *diamond {
	d := &diamond{
		t: t, node: harness.StartServer(t, t.TempDir()), rng: rand.New(rand.NewPCG(1, 2)),
		alerts: map[series][]string{}, points: map[string]int{}, versions: map[string]bool{},
	}
	var err error
	d.client, err = remote.Dial(t.Context(), d.node.GRPC())
	must(t, err)
	t.Cleanup(func() { _ = d.client.Close() })
	for _, build := range []func() (*topology.Topology, error){Upstream, Travel, Downstream} {
		topo, err := build()
		must(t, err)
		must(t, d.client.EnsureTopics(t.Context(), topo, 3))
		config := host.Config{Address: d.node.Kafka(), Dir: t.TempDir()}
		d.background(func(ctx context.Context) error { return host.Run(ctx, config, topo) })
	}
	d.kafka, err = kgo.NewClient(kgo.SeedBrokers(d.node.Kafka()), kgo.ConsumeTopics(Risks.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(t, err)
	t.Cleanup(d.kafka.Close)
	d.stopLoad = d.background(func(ctx context.Context) error {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			d.send(20)
		}
		return nil
	})
	return d
}

// background runs a function until stop is called, or the test ends.
func (d *diamond) background(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); ctx.Err() == nil {
			d.t.Errorf("a job has ended: %v", err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	d.t.Cleanup(stop)
	return stop
}

// send produces n random logins, and returns all so far.
func (d *diamond) send(n int) []Login {
	d.mu.Lock()
	defer d.mu.Unlock()
	for range n {
		l := Login{
			User: fmt.Sprint("user-", d.rng.IntN(50)), Country: []string{"GB", "GB", "NZ"}[d.rng.IntN(3)],
			Agent: fmt.Sprint("curl/", (len(d.logins)+499)/500), // the first login has an agent of its own
		}
		d.logins = append(d.logins, l)
		value, _ := json.Marshal(l) // it always encodes
		d.kafka.Produce(d.t.Context(), &kgo.Record{Topic: Raw.Name, Key: []byte(l.User), Value: value}, nil)
	}
	return d.logins
}

func (d *diamond) worker(args ...string) *harness.Server {
	cmd := harness.Python(d.t, args...)
	cmd.Env = append(cmd.Env, "MILLSTREAM_ADDR="+d.node.GRPC())
	w := harness.LaunchProgram(d.t, cmd)
	harness.Await(d.t, patience, func() bool { return strings.Contains(w.Log(), "is connected") }, "%v to connect", args)
	return w
}

// keepsUp sends new logins, and waits until the detectors' alerts for all logins so far have passed the downstream job.
func (d *diamond) keepsUp(detectors ...string) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	for s, want := range batchAlerts(d.send(1000)) {
		for slices.Contains(detectors, s.detector) && len(d.alerts[s]) < len(want) {
			fetches := d.kafka.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				d.t.Fatalf("%v has %d of %d alerts: %v", s, len(d.alerts[s]), len(want), err)
			}
			fetches.EachRecord(d.note)
		}
	}
}

func (d *diamond) note(r *kgo.Record) {
	var risk Risk
	must(d.t, json.Unmarshal(r.Value, &risk))
	s := series{strings.Fields(risk.Last.Detector)[0], string(r.Key)}
	d.alerts[s], d.versions[risk.Last.Detector] = append(d.alerts[s], risk.Last.Why), true
	if d.points[s.user] += risk.Last.Points; risk.Points != d.points[s.user] {
		d.t.Fatalf("%s has the risk %d after alerts with %d points", s.user, risk.Points, d.points[s.user])
	}
}

// epochs lists the epoch and the restarts of each task of the applications.
func (d *diamond) epochs(names ...string) (text string) {
	for _, name := range names {
		var tasks []app.TaskDetail
		harness.Await(d.t, patience, func() bool { // jobs report at intervals
			described, err := d.client.DescribeApp(d.t.Context(), "detectors-"+name, false)
			tasks = described.Tasks
			return err == nil && len(tasks) >= 3 && !slices.ContainsFunc(tasks, func(t app.TaskDetail) bool { return t.State != app.Running })
		}, "the tasks of %s to run", name)
		for _, task := range tasks {
			text += fmt.Sprintln(name, task.Task.Task, task.Epoch, task.Restarts)
		}
	}
	return text
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

//go:build integration

package workers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// withReleasedPython runs a test with the Python package of each release that has one.
func withReleasedPython(t *testing.T, test func(*testing.T, harness.PythonPackage)) {
	t.Parallel()
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) { test(t, harness.EarlierPython(t, r.Commit)) })
}

// probe is the application of testdata/probe.py, with what must follow from the numbers that it was given.
type probe struct {
	world
	dir, address string // of a single node

	last          int // the last number given
	sums          map[string]sums
	squares, dead []string // records, as world.read returns them
}

type sums struct{ Numbers, Squares int }

const probeActors = 12

// newProbe starts a node for it.
func newProbe(t *testing.T) *probe {
	p := &probe{dir: t.TempDir(), address: harness.FreeAddress(t), sums: map[string]sums{}}
	p.world = at(t, harness.StartServer(t, p.dir, "--grpc-listen", p.address))
	return p
}

// restartNode kills the node, and starts it again with this gRPC address.
func (p *probe) restartNode(address string) {
	p.node.Kill()
	p.world = at(p.T, harness.StartServer(p.T, p.dir, "--grpc-listen", address))
}

// startWorker returns a worker that has registered.
func (p *probe) startWorker(pkg harness.PythonPackage, options ...string) *harness.Server {
	p.Helper()
	worker := harness.LaunchProgram(p.T, pkg.Command(p.T, append([]string{"testdata/probe.py", p.node.GRPC()}, options...)...))
	harness.Await(p.T, patience, func() bool { return !worker.Running() || connections(worker) > 0 }, "the worker to connect")
	if connections(worker) == 0 {
		p.Fatalf("the worker has ended:\n%s", worker.Log())
	}
	return worker
}

func connections(worker *harness.Server) int { return strings.Count(worker.Log(), "is connected") }

func (p *probe) endsNormally(worker *harness.Server) {
	p.Helper()
	if status := worker.End(); status != 0 {
		p.Fatalf("the worker has ended with status %d:\n%s", status, worker.Log())
	}
}

// next returns a new number for an actor, and notes what follows from it.
func (p *probe) next(id string) int {
	p.last++
	n := p.last
	p.sums[id] = sums{p.sums[id].Numbers + n, p.sums[id].Squares + n*n}
	p.squares = append(p.squares, fmt.Sprintf("%s/%d=%d", id, n, n*n))
	return n
}

// feed writes three records for each actor, of which the second fails.
func (p *probe) feed() {
	p.Helper()
	var records []string
	for actor := range probeActors {
		id := fmt.Sprint("a", actor)
		first, second := p.next(id), p.next(id)
		failing := fmt.Sprintf("%s=%d", id, -first)
		records = append(records, fmt.Sprintf("%s=%d", id, first), failing, fmt.Sprintf("%s=%d", id, second))
		p.dead = append(p.dead, failing)
	}
	p.produce("numbers", records...)
}

func (p *probe) call(actorType, id, message, requestID string) (string, error) {
	to := call.Address{App: "probe", Type: actorType, ID: id}
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	reply, err := p.client.CallActor(ctx, call.Request{To: to, Message: []byte(message), RequestID: requestID})
	return string(reply), err
}

// stateOf returns an actor's committed state in brackets, or the error.
func (p *probe) stateOf(actorType, id string) string {
	snapshot, err := p.client.ActorState(p.ctx, call.Address{App: "probe", Type: actorType, ID: id})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("[%s]", snapshot.State)
}

// verify waits until the states are the computed ones, and compares the squares and the dead letters.
func (p *probe) verify() {
	p.Helper()
	for _, id := range slices.Sorted(maps.Keys(p.sums)) {
		p.eventually(func() string { return p.stateOf("sums", id) },
			fmt.Sprintf(`[{"numbers":%d,"squares":%d}]`, p.sums[id].Numbers, p.sums[id].Squares))
	}
	for topic, want := range map[string][]string{"squares": p.squares, "probe-dead-letter": p.dead} {
		slices.Sort(want)
		p.has(p.read(topic, len(want)), fmt.Sprint(want))
	}
}

// awaitWorkers waits until the connected workers satisfy a condition.
func (p *probe) awaitWorkers(holds func([]app.Worker) bool) {
	p.Helper()
	p.eventually(func() string {
		workers := p.state("probe", app.Running).Workers.Connected
		text, _ := json.Marshal(workers) // it always encodes
		return fmt.Sprintf("the condition is %t for %s", holds(workers), text)
	}, "the condition is true")
}

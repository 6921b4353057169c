//go:build integration

package bank

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// embedded runs the accounts in each node. One of them runs the handler concurrently, so tasks move between both ways.
func embedded(c *Cluster, i int) *exec.Cmd {
	p := program{Dir: c.Dirs[i], Kafka: c.Kafka[i], GRPC: c.GRPC[i], Link: c.Link[i], Join: c.Link[:], Concurrent: i == 0}
	return p.command(os.Args[0])
}

func expectNone(t *testing.T, violations []string) {
	t.Helper()
	if violations != nil {
		t.Error(strings.Join(violations, "\n"))
	}
}

// Goal: the total never changes, and each transfer and each timer takes effect once. Method: the accounts run in three nodes, which
// are killed under load.
func TestNodes(t *testing.T) { expectNone(t, Run(t, Scenario{Node: embedded})) }

// Goal: a run notices a retry with a second effect. Method: the callers do not keep their request ids.
func TestNodesNegativeControl(t *testing.T) {
	violations := strings.Join(Run(t, Scenario{Node: embedded, Fault: FreshRequestIDs}), "\n")
	if !strings.Contains(violations, "has the events") {
		t.Errorf("no transfer was found twice: %q", violations)
	}
}

// Goal: as TestNodes, for actors in a job that are called through nodes. Method: its instances and the nodes are killed in turn.
func TestJobOnMillstream(t *testing.T) {
	expectNone(t, Run(t, Scenario{Start: func(t *testing.T, c *Cluster) Runner { return startJob(t, c.Brokers()) }}))
}

// Goal: as TestNodes, without any node. Method: a job on Apache Kafka is killed, and the caller is a host that runs nothing.
func TestJobOnApacheKafka(t *testing.T) {
	address := kafkaserver.Start(t)
	d := newDriver(t, address, NoFault)
	h, err := host.Open(t.Context(), host.Config{Address: address, Dir: t.TempDir()})
	d.must(err)
	defer func() { d.must(h.Close()) }()
	expectNone(t, check(d.run([]call.Caller{h}, startJob(t, address).Crash)))
}

// job is two instances with the accounts.
type job struct {
	t         *testing.T
	restarted string // the test binary that a victim comes back as
	programs  [2]program
	instances [2]*harness.Server
	crashes   int
}

func startJob(t *testing.T, brokers string) *job {
	return startJobAs(t, brokers, os.Args[0], os.Args[0])
}

// startJobAs starts both instances from one test binary, and after a crash from another.
func startJobAs(t *testing.T, brokers, first, restarted string) *job {
	j := &job{t: t, restarted: restarted}
	for i := range j.programs {
		j.programs[i] = program{Dir: t.TempDir(), Kafka: brokers, Concurrent: i == 0}
		j.instances[i] = harness.LaunchProgram(t, j.programs[i].command(first))
	}
	return j
}

// Crash implements Runner. Every second victim also loses its directory.
func (j *job) Crash(r *rand.Rand) { j.restart(r.IntN(len(j.instances))) }

func (j *job) restart(i int) {
	if !j.instances[i].Running() {
		j.t.Fatalf("instance %d has ended by itself", i)
	}
	j.instances[i].Kill()
	if j.crashes++; j.crashes%2 == 0 {
		j.programs[i].Dir = j.t.TempDir()
	}
	j.instances[i] = harness.LaunchProgram(j.t, j.programs[i].command(j.restarted))
}

//go:build integration

package jobs

import (
	"flag"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/harness"
)

var loseMembers = flag.Bool("lose-members", false, "run a job against three nodes that are killed and frozen in turn")

// Goal: a job survives a server that dies and starts again, and loses and duplicates nothing. Method: kill -9 under steady input.
func TestServerStartsAgain(t *testing.T) {
	t.Parallel()
	data, address := t.TempDir(), harness.FreeAddress(t)
	server := harness.StartServer(t, data, "--kafka-listen", address)
	outlive(t, address, func(*run) {
		server.Kill()
		server = harness.StartServer(t, data, "--kafka-listen", address)
	})
}

// Goal: a job continues with two of three nodes, whether the third refuses connections or accepts them and never responds.
// Method: one is killed or frozen under steady input, each of the three in turn, so that every coordinator is hit.
func TestMemberIsLost(t *testing.T) {
	if !*loseMembers {
		t.Skip("it takes two minutes: give -lose-members")
	}
	for _, frozen := range []bool{false, true} {
		t.Run(map[bool]string{false: "killed", true: "frozen"}[frozen], func(t *testing.T) {
			t.Parallel()
			c := harness.StartCluster(t)
			outlive(t, c.Brokers(), func(r *run) {
				for i, member := range c.Servers {
					if frozen {
						member.Pause()
					} else {
						member.Kill()
					}
					begin := time.Now()
					r.awaitProgress()
					t.Logf("all tasks committed again %s after the loss of node %d", time.Since(begin).Round(100*time.Millisecond), i)
					member.Kill()
					c.Start(i)
					r.awaitProgress()
				}
			})
		})
	}
}

// outlive runs an exactly-once job before, during and after a fault, and verifies its results.
func outlive(t *testing.T, address string, trouble func(*run)) {
	r, dir := newRun(t, address, true), t.TempDir()
	_, stop := runHere(t, host.Config{Address: address, Dir: dir, SessionTimeout: session}, r.topo)
	stopFeeding := r.feed()
	r.awaitProgress()
	trouble(r)
	r.awaitProgress()
	stopFeeding()
	r.awaitDone()
	stop()
	verdict(t, "in the end", r.verify(r.gather(dir), true))
}

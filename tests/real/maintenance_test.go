//go:build integration

package real

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var victims = flag.Int("victims", 1, "how many nodes are killed in turn after each step of an operator; 5 is all")

// startOperated starts three nodes under load, with places for more.
func startOperated(t *testing.T, places int) *operated {
	o := newOperated(t, places)
	o.start(o.nodes[:3]...)
	o.open()
	return o
}

// awaitRemoved waits until a node has ended by itself, and sees its directory rejected.
func (o *operated) awaitRemoved(n *node) {
	o.t.Helper()
	harness.Await(o.t, limit, func() bool { return !n.Running() }, "the end of a node that was removed")
	o.mustBeRefused(n, "removed")
}

func (o *operated) mustBeRefused(n *node, says string) {
	o.t.Helper()
	s := harness.LaunchProgram(o.t, o.server(n, nil))
	o.incarnations = append(o.incarnations, s)
	harness.Await(o.t, limit, func() bool { return strings.Contains(s.Log(), says) }, "a refusal that says %q", says)
	if s.Kill(); strings.Contains(s.Log(), "member ready") {
		o.t.Error("a node that is refused has been ready")
	}
}

func (o *operated) voters() (ids []int) {
	for _, r := range o.list() {
		if r.Votes {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// Goal: the manual's commands move a cluster to new machines, and it can spare any node after each step. Method: a live node and a dead one
// are replaced, and the third by an empty directory; the commands come from the manual.
func TestOperatorReplaces(t *testing.T) {
	o := startOperated(t, 5)
	if out, code := o.try("cluster", "remove", "3"); code == 0 || !strings.Contains(out, "needs 3 nodes") {
		t.Errorf("one of three nodes is removed: %s", out)
	}
	three := o.node(3)
	o.follow("Replace a node", map[string]func(){"start node 4 with an empty data directory": func() { o.start(o.nodes[3]) }})
	o.awaitRemoved(three)
	o.checkReserve()

	o.erase(o.node(1))
	o.awaitHealth(1, "node 1 is away")
	if out, code := o.try("cluster", "ok-to-stop", "2"); code == 0 {
		t.Errorf("a second node may stop: %s", out)
	}
	o.follow("Replace a node", map[string]func(){"start node 4 with an empty data directory": func() { o.start(o.nodes[4]) }}, "3 4", "1 5")
	o.checkReserve()

	two := o.node(2)
	o.erase(two)
	o.start(two)
	o.await("node 6 in the place of node 2", func() (string, bool) {
		rows := o.list()
		return fmt.Sprintf("%+v", rows), len(rows) == 3 && slices.Equal(o.voters(), []int{4, 5, 6})
	})
	o.checkReserve()
	o.verify()
}

// Goal: the manual's commands restart and drain nodes, and steer the balancer; leaders are even again afterwards. Method: a rolling restart
// and a drain under load; the commands come from the manual.
func TestOperatorRestarts(t *testing.T) {
	o := startOperated(t, 3)
	o.run("topic create orders --partitions 12 --replicas 1")
	o.awaitHealth(1, "orders")
	o.follow("Add nodes", nil)
	for id := 1; id <= 3; id++ {
		n := o.node(id)
		o.follow("Restart a node", map[string]func(){"stop node 2, and start it again": func() {
			o.stop(n)
			o.awaitWritable()
			o.start(n)
		}}, "2", fmt.Sprint(id))
	}
	o.awaitEven(3)
	o.checkReserve()
	o.follow("Drain a node", map[string]func(){"work on node 2": func() {
		n := o.node(2)
		o.stop(n)
		o.start(n)
		o.awaitWritable()
		if _, row := o.find(func(r listed) bool { return r.ID == 2 }); row.Leads+row.Tasks > 0 || row.Controller || row.Replicas == 0 {
			t.Errorf("the drained node: %+v", row)
		}
		o.checkReserve()
	}})
	o.follow("The balancer", nil)
	if status := o.run("cluster balance status"); !strings.Contains(status, "64 MiB") || !strings.Contains(status, "30m") {
		t.Errorf("the settings are not kept:\n%s", status)
	}
	o.checkReserve()
	o.verify()
}

// Goal: a cluster grows from one node to three and five and shrinks to three, with no command but remove, and is even at each size. Method:
// real nodes under load.
func TestOperatorGrowsAndShrinks(t *testing.T) {
	onlyLong(t)
	o := newOperated(t, 5)
	o.start(o.nodes[0])
	o.open()
	o.run("topic create orders --partitions 12")
	o.awaitHealth(0, "")
	for _, size := range []int{3, 5} {
		o.start(o.nodes[size-2])
		o.checkReserveIfGreen()
		o.start(o.nodes[size-1])
		o.renewClients()
		o.checkReserve()
		o.awaitEven(size)
		o.checkReserve()
	}
	for _, id := range []int{4, 1} {
		n := o.node(id)
		o.follow("Remove a node", nil, "4", fmt.Sprint(id))
		o.awaitRemoved(n)
		o.checkReserve()
	}
	o.awaitEven(3)
	if voters := o.voters(); !slices.Equal(voters, []int{2, 3, 5}) {
		t.Errorf("%v vote", voters)
	}
	o.verify()
}

// Goal: a cluster in which 0.2.0 has replaced a node, which kept its vote, is upgraded and repaired, and takes the new commands. Its
// balancer moves only leaders until it is turned on. Method: the two real binaries under load.
func TestOperatorUpgradesAfterReplacing(t *testing.T) {
	onlyLong(t)
	o := newOperated(t, 5)
	for _, n := range o.nodes[:4] {
		n.build = harness.EarlierBinary(t, release)
	}
	o.start(o.nodes[:3]...)
	o.open()
	o.erase(o.node(3))
	o.start(o.nodes[3])
	o.run("cluster replace 3 4 --wait")
	for _, n := range o.running() {
		o.awaitHealth(0, "") // as far as 0.2.0 reports, or until this build has passed the vote on
		o.stop(n)
		n.build = o.this
		o.start(n)
		o.awaitWritable()
	}
	o.awaitHealth(0, "moves only leaders")
	o.checkReserve()
	o.run("cluster drain 1 --wait")
	o.run("cluster undrain 1")
	o.start(o.nodes[4])
	if out := o.run("cluster balance resume --dry-run"); !strings.Contains(out, "to even out replicas") {
		t.Errorf("the dry run:\n%s", out)
	}
	o.run("cluster remove 3 --wait")
	o.run("cluster balance resume")
	o.awaitEven(4)
	o.checkReserve()
	o.verify()
}

// Goal: with two of three nodes erased, the manual's commands make a whole cluster of the third, and the old nodes are rejected.
// Method: the survivor has everything when the others go, so nothing may be missing; a copy of one of them comes back.
func TestOperatorRecovers(t *testing.T) {
	o := startOperated(t, 5)
	o.verify()
	o.awaitHealth(0, "")
	survivor, returns := o.node(2), o.node(1)
	o.erase(o.node(3))
	returns.Kill()
	o.awaitHealth(2, "millstream recover")
	printed := o.follow("Recover from the loss of a majority", map[string]func(){
		"stop the survivors, and copy their data directories": survivor.Stop,
		"start the survivors, and add nodes with empty data directories": func() {
			o.start(survivor)
			o.resume()
			o.mustBeRefused(returns, "cluster")
			o.start(o.nodes[3:]...)
		},
	}, "/var/lib/millstream", survivor.dir)
	o.renewClients()
	if !strings.Contains(printed, "load/2") || !strings.Contains(printed, "recovered as cluster") {
		t.Errorf("recover has printed:\n%s", printed)
	}
	o.checkReserve()
	o.verify()
}

// Goal: a copy of all stopped nodes restores at other addresses. Method: the steps of the manual; the load continues at the copy.
func TestOperatorRestores(t *testing.T) {
	o := startOperated(t, 6)
	o.verify()
	o.follow("Back up and restore", map[string]func(){
		"stop all nodes, and copy their data directories": func() {
			o.stop(o.nodes[:3]...)
			for i, n := range o.nodes[:3] {
				if err := os.CopyFS(o.nodes[3+i].dir, os.DirFS(n.dir)); err != nil {
					t.Fatal(err)
				}
			}
		},
		"start a node on each copy, with the new link addresses in --join": func() { o.start(o.nodes[3:]...) },
	})
	o.resume()
	o.checkReserve()
	o.verify()
}

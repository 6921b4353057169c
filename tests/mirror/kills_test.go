//go:build integration && linux

package mirror

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/tests/harness"
)

var (
	seed   = flag.Uint64("seed", 1, "chooses what is killed")
	rounds = flag.Int("rounds", 1, "how often each kind of kill happens")
)

// awaitGrowth waits until every partition of the topics has more records.
func (s *side) awaitGrowth(topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		before := s.ends(topic)
		eventually(s.t, func() error {
			for p, end := range s.ends(topic) {
				if end <= before[p] {
					return fmt.Errorf("%s/%d stays at offset %d", topic, p, end)
				}
			}
			return nil
		})
	}
}

// taskHost returns the index of the node that runs the mirror's first task.
func (n *nodes) taskHost(c *harness.Cluster) (host int) {
	n.t.Helper()
	eventually(n.t, func() error {
		tasks := parse[struct {
			Status struct {
				Tasks []struct {
					State  string
					Worker string `json:"worker_id"`
				}
			}
		}](n, 0, "connect", "describe", "old").Status.Tasks
		for _, node := range parse[[]struct {
			ID   int
			Link string
		}](n, 0, "cluster", "ls") {
			if len(tasks) > 0 && tasks[0].State == "RUNNING" && strings.HasSuffix(tasks[0].Worker, fmt.Sprint("-", node.ID)) {
				host = slices.Index(c.Link[:], node.Link)
				return nil
			}
		}
		return fmt.Errorf("the first task runs nowhere: %+v", tasks)
	})
	return host
}

// Goal: every record is copied once, at its offset, whatever is killed. Method: three brokers and three nodes, with a plain and a
// transactional producer. The copy must go on while a node or a broker is down.
func TestKills(t *testing.T) {
	brokers, addresses := threeBrokers(t)
	c, source, random := harness.StartCluster(t), newSide(t, addresses), rand.New(rand.NewPCG(*seed, 0))
	n := newNodes(t, c.Servers[:])
	plain, transactional := source.create("plain"), source.create("transactional")
	stopPlain, stopTransactional := source.keepWriting(plain), source.keepWriting(transactional, kgo.TransactionalID("writer"))
	source.awaitGrowth(plain, transactional)
	n.run("mirror", "add", "old", "--from", "kafka://"+addresses, "--tasks", "2")
	goesOn := func() { t.Helper(); n.awaitGrowth(plain, transactional) }
	killNode := func(victim int) {
		c.Servers[victim].Kill()
		n.via = (victim + 1) % len(c.Servers)
		goesOn()
		c.Start(victim)
	}
	kills := []func(){
		func() { t.Log("the node of a task"); killNode(n.taskHost(c)) },
		func() { t.Log("any node"); killNode(random.IntN(len(c.Servers))) },
		func() {
			t.Log("all nodes")
			for _, s := range c.Servers {
				s.Kill()
			}
			c.Found()
		},
		func() {
			t.Log("the tasks")
			n.run("connect", "restart", "old")
			goesOn()
			n.run("mirror", "alter", "old", "--tasks", fmt.Sprint(1+random.IntN(3)))
		},
		func() {
			t.Log("a broker")
			victim := brokers[random.IntN(len(brokers))]
			victim.Kill()
			source.awaitGrowth(plain)
			goesOn()
			check(t, victim.Restart())
			source.awaitInSync()
		},
	}
	goesOn()
	for range *rounds {
		for _, i := range random.Perm(len(kills)) {
			kills[i]()
			goesOn()
		}
	}
	acked := map[string]int{plain: stopPlain(), transactional: stopTransactional()}
	source.awaitSettled(transactional)
	for topic, count := range acked {
		n.awaitEqual(source, topic)
		if got := len(n.print(topic)); got < count {
			t.Errorf("%s has %d of %d acknowledged records", topic, got, count)
		}
	}
	check(t, differ("missed", n.awaitHealthy().Missed, 0))
	n.run("mirror", "verify", "old")
}

func (s *side) awaitInSync() {
	s.t.Helper()
	eventually(s.t, func() error {
		topics, err := s.admin.ListTopicsWithInternal(inTime(s.t))
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				err = errors.Join(err, differ("the replicas in sync of "+topic.Topic, len(p.ISR), len(p.Replicas)))
			}
		}
		return err
	})
}

// Goal: a task that was frozen during a promotion appends nothing after a local record, and a promotion whose node froze can be repeated.
// Method: SIGSTOP for the task's node, while its source is written to and it runs a promotion of its own. Another node promotes.
func TestFrozenDuringPromotion(t *testing.T) {
	_, addresses := threeBrokers(t)
	c, source := harness.StartCluster(t), newSide(t, addresses)
	n := newNodes(t, c.Servers[:])
	topic, witness := source.create("orders"), source.create("witness")
	stop, stopWitness := source.keepWriting(topic), source.keepWriting(witness)
	n.run("mirror", "add", "old", "--from", "kafka://"+addresses)
	n.awaitGrowth(topic)

	frozen := n.taskHost(c)
	n.via = frozen
	waiting := exec.CommandContext(inTime(t), harness.Binary(t), "mirror", "promote", "old", topic, "--wait", "5m")
	waiting.Env = n.environ()
	check(t, waiting.Start())
	n.awaitGrowth(topic)
	c.Servers[frozen].Pause()
	n.via = (frozen + 1) % len(c.Servers)
	eventually(t, func() error { return n.try("mirror", "promote", "old", topic, "--force").err() })
	cut := n.promote(topic, "--force")[topic].Cut
	local := slices.Concat(records(topic, 5), records(topic, 5))
	newSide(t, c.Kafka[n.via]).produce(local[:len(local)/2])

	source.awaitGrowth(topic)
	c.Servers[frozen].Resume()
	n.via = frozen
	n.awaitProblem("beyond the cut")
	n.awaitGrowth(witness)
	n.produce(local[len(local)/2:])
	stop()
	stopWitness()
	t.Log("the frozen node's own promotion has ended with", waiting.Wait())
	n.awaitEqual(source, witness)

	copied, after := splitAt(n.print(topic), cut)
	original, _ := splitAt(source.print(topic), cut)
	check(t, difference(copied, original))
	check(t, differ("the records after the cut", payloadsOf(after), valuesOf(local)))
	check(t, differ("the cut", n.awaitState(topic, mirror.StatePromoted).Cut, cut))
}

// Goal: a cluster rejects mirrors until its last node of 0.3.0 is upgraded. Method: a rolling upgrade.
func TestUpgrade(t *testing.T) {
	k, c, release := sharedKafka(t), harness.NewCluster(t), harness.EarlierBinary(t, "6a023fc3")
	binaries := []string{release, release, release}
	c.Program = func(i int, dir string) *exec.Cmd {
		words := harness.NodeCommand(binaries[i], dir,
			"--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i], "--kafka-listen", c.Kafka[i])
		return exec.Command(words[0], words[1:]...)
	}
	c.Found()
	w := worldOf(k, newNodes(t, c.Servers[:]))
	topic := w.topic("orders")
	for i := range c.Servers {
		if i > 0 {
			w.refuses("every node has a build", w.addCommand(k.readOnly()...)...)
			w.refuses("every node has a build", w.addCommand(append(k.readOnly(), "--no-check")...)...)
		}
		c.Servers[i].Stop()
		binaries[i] = harness.Binary(t)
		c.Start(i)
	}
	eventually(t, func() error { return w.try(w.addCommand(append(k.readOnly(), "--dry-run")...)...).err() })
	w.add()
	w.follows(topic)
}

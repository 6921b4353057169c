//go:build integration

package handover

import (
	"flag"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

var (
	changes      = flag.Int("changes", 200, "how many planned changes are made; each moves several leaders")
	withBalancer = flag.Bool("balancer", true, "the first change is the balancer's, which takes over 30 s to begin")
)

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}

// Goal: planned changes of leader fail no request, and the log gives their reasons. Method: see the package's comment. Every client
// completes a request between two changes.
func TestPlannedChanges(t *testing.T) {
	w := startWorld(t)
	w.startClients()
	made, took := map[string]int{}, map[string]time.Duration{}
	for i := 0; i < *changes && !t.Failed(); i++ {
		reason, change := w.changeNumber(i)
		w.change.Store(reason)
		before, began := w.moves(reason), time.Now()
		change()
		w.await("a leader that moves for the reason "+reason, func() bool { return w.moves(reason) > before })
		w.awaitProgress()
		made[reason]++
		took[reason] += time.Since(began)
	}
	for _, reason := range slices.Sorted(maps.Keys(made)) {
		t.Logf("%s: %d changes moved %d leaders in %s", reason, made[reason], w.moves(reason), took[reason].Round(time.Second))
	}
	w.verify()
}

// changeNumber returns a change, and the reason that the log must give for it. Slow kinds are rare.
func (w *world) changeNumber(i int) (reason string, change func()) {
	switch {
	case i == 0 && *withBalancer:
		return "balancer", w.balance
	case i%50 == 4:
		return "shutdown", func() { w.restart(1 + i/50%2) }
	case i%50 == 8:
		return "the node is draining", func() { w.drain(w.ids[i/50%3]) }
	case i%50 == 12:
		return "reassignment", func() { w.reassign(w.ids[i/50%3], w.ids[(i/50+1)%3]) }
	case i%10 == 6:
		return "preferred leader election", w.elect
	}
	return "transfer request", func() {
		w.transfer(w.some(i), func(p client.PartitionMetadata) record.MemberID { return p.Leader%3 + 1 })
	}
}

// moves counts the log lines about leaders that have moved for a reason.
func (w *world) moves(reason string) (n int) {
	for _, s := range w.servers {
		n += strings.Count(s.Log(), `"reason":"`+reason+`"`)
	}
	return n
}

// some returns a third of the topics, in turn.
func (w *world) some(turn int) (topics []string) {
	for i := turn % 3; i < len(w.topics); i += 3 {
		topics = append(topics, w.topics[i])
	}
	return topics
}

// partitions describes the first partition of each topic, once all have a leader.
func (w *world) partitions(topics []string) map[string]client.PartitionMetadata {
	all := map[string]client.PartitionMetadata{}
	w.await("leaders", func() bool {
		described, err := w.admin.Topics(w.t.Context(), topics...)
		w.check(err)
		for _, topic := range described {
			if all[topic.Name] = topic.Partitions[0]; topic.Partitions[0].LeaderEpoch == record.NoEpoch || topic.Partitions[0].Leader == 0 {
				return false
			}
		}
		return true
	})
	return all
}

// transfer moves leaders to the chosen nodes; 0 is any other. A leader may abandon a transfer, so the request is repeated.
func (w *world) transfer(topics []string, choose func(client.PartitionMetadata) record.MemberID) {
	before, asked := w.partitions(topics), time.Time{}
	w.await("transfers", func() bool {
		done, ask := true, time.Since(asked) > 3*time.Second
		for topic, now := range w.partitions(topics) {
			if to := choose(before[topic]); now.Leader != to && (to != 0 || now.Leader == before[topic].Leader) {
				if done = false; ask {
					w.check(w.admin.TransferLeader(w.t.Context(), topic, 0, to))
					asked = time.Now()
				}
			}
		}
		return done
	})
}

// gather moves all leaders to a node, so that the next change concerns every client.
func (w *world) gather(topics []string, on record.MemberID) {
	w.transfer(topics, func(client.PartitionMetadata) record.MemberID { return on })
}

// displace moves the leaders off their preferred replicas. A transfer that names a node would make that one preferred.
func (w *world) displace() {
	w.transfer(w.topics, func(p client.PartitionMetadata) record.MemberID {
		if p.Leader == p.Replicas[0] {
			return 0
		}
		return p.Leader
	})
}

func (w *world) allPartitions(fact func(client.PartitionMetadata) bool, topics []string) bool {
	for _, p := range w.partitions(topics) {
		if !fact(p) {
			return false
		}
	}
	return true
}

func preferredLeads(p client.PartitionMetadata) bool { return p.Leader == p.Replicas[0] }

// balance lets the balancer bring the leaders back. At other times it is paused, so that it does not undo the other changes.
func (w *world) balance() {
	w.displace()
	w.check(w.admin.AlterBalancer(w.t.Context(), client.BalancerChange{Mode: client.BalancerOn}))
	w.await("the balancer", func() bool { return w.moves("balancer") > 0 })
	w.check(w.admin.AlterBalancer(w.t.Context(), client.BalancerChange{Mode: client.BalancerPaused}))
}

func (w *world) elect() {
	w.displace()
	var set kadm.TopicsSet
	for _, topic := range w.topics {
		set.Add(topic, 0)
	}
	w.await("preferred leaders", func() bool {
		_, err := w.kafkaAdmin.ElectLeaders(w.t.Context(), kadm.ElectPreferredReplica, set)
		w.check(err)
		return w.allPartitions(preferredLeads, w.topics)
	})
}

// reassign takes the leaders' replicas away, and then gives each partition three replicas again.
func (w *world) reassign(from, to record.MemberID) {
	w.gather(w.topics, from)
	for _, nodes := range [][]int32{{int32(to)}, {int32(to), int32(to%3 + 1), int32((to+1)%3 + 1)}} {
		var request kadm.AlterPartitionAssignmentsReq
		for _, topic := range w.topics {
			request.Assign(topic, 0, nodes)
		}
		response, err := w.kafkaAdmin.AlterPartitionAssignments(w.t.Context(), request)
		w.check(err)
		w.check(response.Error())
		w.await("the reassignment", func() bool {
			return w.allPartitions(func(p client.PartitionMetadata) bool { return len(p.Replicas) == len(nodes) }, w.topics)
		})
		w.awaitInSync()
	}
}

func (w *world) drain(node record.MemberID) {
	w.gather(w.topics, node)
	_, err := w.admin.ChangeMember(w.t.Context(), client.MemberChange{Member: node, State: client.MemberDraining})
	w.check(err)
	w.await("a drained node", func() bool { return w.state().Members[node-1].Leads == 0 })
	_, err = w.admin.ChangeMember(w.t.Context(), client.MemberChange{Member: node, State: client.MemberActive})
	w.check(err)
	w.await("an active node", func() bool { return w.state().Members[node-1].State == client.MemberActive })
}

func (w *world) restart(i int) {
	w.gather(w.topics, w.ids[i])
	w.awaitInSync()
	w.cluster.Servers[i].Stop()
	w.awaitProgress()
	w.cluster.Start(i)
	w.servers = append(w.servers, w.cluster.Servers[i])
	w.awaitInSync()
}

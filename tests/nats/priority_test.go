//go:build integration

package nats

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Goal: priority groups choose among pulls that wait on different nodes, also after a change of leader. Method: the same scenarios on
// nats-server, with the messages and statuses of the protocol.
func TestPriorityGroups(t *testing.T) {
	compareConsumers(t, map[string]func(clients){
		"invalid": invalidPriorities, "overflow": overflowPulls, "pinned": pinnedPulls, "lapse": lapsingPin, "ranked": prioritizedPulls,
		"limits": limitedPulls, "brief": briefOverflowPulls, "standby": briefStandbyPull, "worse": briefWorsePull,
	})
}

func (c clients) makeWithPolicy(policy jetstream.PriorityPolicy, ttl time.Duration) {
	c.Helper()
	c.make(jetstream.ConsumerConfig{PriorityPolicy: policy, PriorityGroups: []string{"g"}, PinnedTTL: ttl, AckWait: time.Hour})
	c.awaitWaiting(0)
}

// pullIn pulls in the group "g" at a server.
func (c clients) pullIn(at, batch int, more string) *nats.Subscription {
	c.Helper()
	return c.at[at].pull(`{"group":"g","batch":` + strconv.Itoa(batch) + more + "}")
}

func (c clients) awaitWaiting(n int) {
	c.Helper()
	c.awaitInfo(strconv.Itoa(n)+" pulls wait", func(info *jetstream.ConsumerInfo) bool { return info.NumWaiting == n })
}

// awaitPending precedes a pull that does not wait: nats-server tells its consumers of a message after it has acknowledged the publish.
func (c clients) awaitPending(n int) {
	c.Helper()
	c.awaitInfo(strconv.Itoa(n)+" messages are pending", func(info *jetstream.ConsumerInfo) bool { return info.NumPending == uint64(n) })
}

// moveConsumer gives the consumer another leader, if there is one.
func (c clients) moveConsumer() {
	c.Helper()
	if !c.clustered {
		return
	}
	var before string
	c.awaitInfo("the consumer's followers are current", func(info *jetstream.ConsumerInfo) bool {
		before = info.Cluster.Leader
		return before != "" && len(info.Cluster.Replicas) == 2 && info.Cluster.Replicas[0].Current && info.Cluster.Replicas[1].Current
	})
	c.api("CONSUMER.LEADER.STEPDOWN."+c.stream+".c", "", `"success":true`)
	c.awaitInfo("the consumer has another leader", func(info *jetstream.ConsumerInfo) bool {
		return info.Cluster.Leader != before && info.Cluster.Leader != ""
	})
}

func invalidPriorities(c clients) {
	for config, code := range map[string]string{
		`"priority_policy":"overflow"`:                                               "10159",
		`"priority_policy":"overflow","priority_groups":[""]`:                        "10161",
		`"priority_policy":"overflow","priority_groups":["a b"]`:                     "10162",
		`"priority_policy":"overflow","priority_groups":["g"],"deliver_subject":"d"`: "10178",
		`"priority_groups":["g"]`:                                                    "10196",
	} {
		c.api("CONSUMER.CREATE.invalid.c", `{"stream_name":"invalid","config":{"durable_name":"c",`+config+`}}`, code)
	}
	c.makeWithPolicy(jetstream.PriorityPolicyPrioritized, 0)
	for body, want := range map[string]string{
		`{"batch":1}`:                   "Priority Group missing",
		`{"group":"h"}`:                 "Invalid Priority Group",
		`{"group":"g","min_pending":1}`: "Not a Overflow Priority consumer",
		`{"group":"g","id":"x"}`:        "Not a Pinned Client Priority consumer",
		`{"group":"g","priority":10}`:   "Priority must be between 0 and 9",
	} {
		c.expect(c.pull(body), "400 Bad Request - "+want)
	}
	for body, code := range map[string]string{`{}`: "10025", `{"group":"a b"}`: "10162", `{"group":"h"}`: "10160"} {
		c.api("CONSUMER.UNPIN.invalid.c", body, code)
	}
}

func overflowPulls(c clients) {
	c.makeWithPolicy(jetstream.PriorityPolicyOverflow, 0)
	c.publish("1", "2")
	backlog, busy := c.pullIn(1, 2, `,"min_pending":3`), c.pullIn(2, 1, `,"min_ack_pending":3`)
	c.awaitWaiting(2)
	c.publish("3")
	c.expect(backlog, "1")
	c.publish("4")
	c.expect(backlog, "2")
	c.expect(c.pullIn(0, 1, ""), "3")
	c.expect(busy, "4")
	c.moveConsumer()
	c.publish("5")
	c.expect(c.pullIn(1, 1, `,"min_pending":2,"expires":200000000`), "408 Request Timeout 1 0")
	c.expect(c.pullIn(2, 1, `,"min_pending":1`), "5")
}

const noWait = `,"no_wait":true`

// briefOverflowPulls has no_wait pulls below their threshold, and then a redelivery as the only message.
func briefOverflowPulls(c clients) {
	c.makeWithPolicy(jetstream.PriorityPolicyOverflow, 0)
	c.publish("1", "2", "3")
	c.awaitPending(3)
	c.expect(c.pullIn(1, 9, noWait+`,"min_pending":4`), "404 No Messages")
	c.expect(c.pullIn(2, 9, noWait+`,"min_pending":2`), "1", "2")
	c.awaitWaiting(0)
	c.ok(c.expect(c.pullIn(0, 1, ""), "3").Nak())
	c.expect(c.pullIn(1, 1, `,"min_pending":1`), "3")
}

func briefStandbyPull(c clients) {
	c.makeWithPolicy(jetstream.PriorityPolicyPinned, time.Hour)
	c.publish("1", "2")
	c.expect(c.pullIn(0, 1, ""), "1")
	c.expect(c.pullIn(1, 1, noWait), "404 No Messages")
}

// briefWorsePull is the first pull that a leader sees, and no better one comes.
func briefWorsePull(c clients) {
	c.makeWithPolicy(jetstream.PriorityPolicyPrioritized, 0)
	c.publish("1")
	c.awaitPending(1)
	c.expect(c.pullIn(1, 2, noWait+`,"priority":5`), "1")
	c.awaitWaiting(0)
}

func pinOf(m *nats.Msg) string { return `,"id":"` + m.Header.Get("Nats-Pin-Id") + `"` }

func pinnedPulls(c clients) {
	const pinned, unpinned = "CONSUMER.PINNED.pinned.c", "CONSUMER.UNPINNED.pinned.c"
	pins, unpins := c.listen(1, advisories+pinned, ""), c.listen(2, advisories+unpinned, "")
	c.makeWithPolicy(jetstream.PriorityPolicyPinned, time.Hour)
	c.publish("1", "2", "3")
	first := c.expect(c.pullIn(0, 1, ""), "1")
	id := first.Header.Get("Nats-Pin-Id")
	c.advised(pins, pinned, "consumer_group_pinned", `{"consumer":"c","group":"g","pinned_id":"`+id+`","stream":"pinned"}`)
	for _, r := range c.at {
		r.api("CONSUMER.INFO.pinned.c", "", `"pinned_client_id":"`+id+`"`)
	}
	standby := c.pullIn(1, 2, "")
	c.awaitWaiting(1)
	c.expect(c.pullIn(2, 1, `,"id":"other"`), "423 Nats-Pin-Id mismatch")
	moved := c.pullIn(2, 3, pinOf(first)) // the pin is the client's, on any node
	c.expect(moved, "2", "3")
	c.at[1].api("CONSUMER.UNPIN.pinned.c", `{"group":"g"}`, `consumer_unpin_response"}`)
	c.advised(unpins, unpinned, "consumer_group_unpinned", `{"consumer":"c","group":"g","reason":"admin","stream":"pinned"}`)
	c.publish("4", "5")
	second := c.expect(standby, "4", "5")
	c.publish("6")
	c.expect(moved, "423 Nats-Wrong-Pin-Id 1 0")
	if pinOf(second) == pinOf(first) {
		c.Fatal("two clients had the same pin")
	}
	if c.moveConsumer(); c.clustered {
		c.expect(c.pullIn(1, 1, pinOf(second)), "423 Nats-Wrong-Pin-Id 1 0")
		c.expect(c.pullIn(2, 1, ""), "6")
	}
}

// limitedPulls has a message that exceeds the max_bytes of a pull: first of one with a worse priority, and then of the best.
func limitedPulls(c clients) {
	large := strings.Repeat("x", 2000)
	c.makeWithPolicy(jetstream.PriorityPolicyPrioritized, 0)
	small, best := c.pullIn(0, 5, `,"priority":1,"max_bytes":1000`), c.pullIn(0, 1, "")
	here := c // other nodes count all pulls of this one as one
	here.at[1], here.at[2] = c.at[0], c.at[0]
	here.awaitWaiting(2)
	c.publish(large)
	c.expect(best, large)
	c.publish("2")
	c.expect(small, "2")
	worst := c.pullIn(1, 1, `,"priority":2`)
	c.awaitWaiting(2)
	c.publish(large)
	c.expect(worst, large)
}

func lapsingPin(c clients) {
	const unpinned = "CONSUMER.UNPINNED.lapse.c"
	unpins := c.listen(2, advisories+unpinned, "")
	c.makeWithPolicy(jetstream.PriorityPolicyPinned, 300*time.Millisecond)
	c.publish("1", "2")
	c.expect(c.pullIn(0, 1, ""), "1")
	c.expect(c.pullIn(1, 1, ""), "2")
	c.advised(unpins, unpinned, "consumer_group_unpinned", `{"consumer":"c","group":"g","reason":"timeout","stream":"lapse"}`)
}

func prioritizedPulls(c clients) {
	const each = 20
	c.makeWithPolicy(jetstream.PriorityPolicyPrioritized, 0)
	for round := range 2 {
		var subs [3]*nats.Subscription
		for rank := 2; rank >= 0; rank-- {
			subs[rank] = c.pullIn((rank+round)%3, each, `,"priority":`+strconv.Itoa(rank))
		}
		c.awaitWaiting(3)
		for i := range 3 * each { // faster than a node can ask again
			_, err := c.js.PublishAsync("ranked.a", []byte(strconv.Itoa(i)))
			c.ok(err)
		}
		for i := range 3 * each {
			c.expect(subs[i/each], strconv.Itoa(i))
		}
		c.moveConsumer()
	}
}

// Goal: pulls that wait while the leader changes keep their priorities, and only one of them is pinned afterwards. Method: they wait on
// the two followers, and the leader is killed.
func TestPrioritiesOutlastTheLeader(t *testing.T) {
	for name, policy := range map[string]jetstream.PriorityPolicy{
		"ranked": jetstream.PriorityPolicyPrioritized, "pinned": jetstream.PriorityPolicyPinned,
	} {
		t.Run(name, func(t *testing.T) {
			m := newNodes(t, 3)
			if err := m.found(); err != nil {
				t.Fatal(err)
			}
			c := newClients(t, m.addresses, name)
			c.makeWithPolicy(policy, 0)
			leader := c.settled().Leader
			down := slices.IndexFunc(c.at[:], func(r *reader) bool { return r.conn.ConnectedServerName() == leader })
			a, b := (down+1)%3, (down+2)%3
			c.publish("0")
			first := c.expect(c.pullIn(a, 1, ""), "0")
			more := `,"priority":1`
			if name == "pinned" {
				more = pinOf(first)
			}
			worse, better := c.pullIn(a, 2, more), c.pullIn(b, 2, "")
			c.awaitWaiting(2)
			c.ok(first.AckSync(nats.AckWait(limit)))
			m.servers[down].Kill()
			c.reader, c.at[down] = c.at[a], c.at[a]
			c.awaitWaiting(2)
			c.publish("1", "2", "3")
			c.expect(better, "1", "2")
			c.expect(worse, map[string]string{"ranked": "3", "pinned": "423 Nats-Wrong-Pin-Id 2 0"}[name])
		})
	}
}

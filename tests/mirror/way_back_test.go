//go:build integration && linux

package mirror

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

var offsetField = regexp.MustCompile(`"offset":\d+,`)

func withoutOffsets(all []printed) (rest []printed) {
	for _, r := range all {
		r.line = offsetField.ReplaceAllString(r.line, "")
		rest = append(rest, r)
	}
	return rest
}

// Goal: the way back has every record once and in order, and translates any offset exactly, whatever is killed. Method: three brokers
// and three nodes. One topic has a plain producer, and one a transactional one too. Groups are then set all over the latter.
func TestKillsOnTheWayBack(t *testing.T) {
	brokers, addresses := threeBrokers(t)
	c, source, random := harness.StartCluster(t), newSide(t, addresses), rand.New(rand.NewPCG(*seed, 1))
	n := newNodes(t, c.Servers[:])
	plain, mixed := source.create("plain"), source.create("mixed")
	source.write(10, plain, mixed)
	n.run("mirror", "add", "old", "--from", "kafka://"+addresses, "--tasks", "2")
	n.promote("--reverse")
	stopPlain, stopMixed := n.keepWriting(plain), n.keepWriting(mixed)
	goesOn := func() { t.Helper(); source.awaitGrowth(plain, mixed) }
	withoutTaskHost := func(leave, comeBack func(victim int)) {
		victim := n.taskHost(c)
		leave(victim)
		n.via = (victim + 1) % len(c.Servers)
		goesOn()
		goesOn() // the first growth may be older than the kill
		comeBack(victim)
	}
	kills := []func(){
		func() {
			t.Log("the node of a task")
			withoutTaskHost(func(i int) { c.Servers[i].Kill() }, func(i int) { c.Start(i) })
		},
		func() {
			t.Log("the node of a task freezes")
			withoutTaskHost(func(i int) { c.Servers[i].Pause() }, func(i int) { c.Servers[i].Resume() })
		},
		func() { t.Log("the tasks"); n.run("mirror", "alter", "old", "--tasks", fmt.Sprint(1+2*random.IntN(2))) },
		func() {
			t.Log("a broker")
			victim := brokers[random.IntN(len(brokers))]
			victim.Kill()
			goesOn()
			check(t, victim.Restart())
			source.awaitInSync()
		},
	}
	for range *rounds {
		for _, i := range random.Perm(len(kills)) {
			stopTransactions := n.keepWriting(mixed, kgo.TransactionalID("writer"))
			goesOn()
			kills[i]()
			goesOn()
			stopTransactions()
		}
	}
	stopPlain()
	stopMixed()
	n.awaitSettled(mixed)
	here, chosen := n.print(mixed), random.Perm(1000)[:10]
	offsetOf := func(all []printed, permille int) (at kadm.Offsets) {
		r := all[len(all)*permille/1000]
		at.AddOffset(mixed, int32(r.Partition), r.Offset, -1)
		return at
	}
	for _, permille := range chosen {
		n.commit(fmt.Sprint("at-", permille), offsetOf(here, permille))
	}
	n.endReverse()

	source.awaitEqual(n.side, plain)
	there := source.print(mixed)
	check(t, difference(withoutOffsets(there), withoutOffsets(here)))
	for _, permille := range chosen {
		got, err := source.committed(fmt.Sprint("at-", permille))
		check(t, err)
		want := offsetOf(there, permille).Sorted()[0]
		check(t, differ("the translated offset", got, []string{fmt.Sprintf(`%s/%d@%d ""`, mixed, want.Partition, want.At)}))
	}
}

// Goal: going back after one wave names the groups that stay behind, and a second attempt at the move does not pass until it has the
// records that Kafka has got meanwhile. Method: one of two topics is promoted, and a group reads both here; then the printed remedy.
func TestPromoteAgainAfterGoingBack(t *testing.T) {
	w := newWorld(t)
	topic, other, group := w.topic("orders"), w.topic("payments"), w.prefix+"billing"
	w.addTwoWay()
	w.awaitEqual(w.source, topic, other)
	w.promote(topic, "--reverse")
	w.write(5, topic)
	w.commit(group, offsetsAt(topic, 12, ""))
	w.commit(group, offsetsAt(other, 7, ""))
	var ended result
	eventually(t, func() error {
		ended = w.try("mirror", "promote", "old", "--end-reverse")
		return ended.err()
	})
	check(t, lacks(ended.text, fmt.Sprintf("group %q in %s are not copied back", group, other)))
	w.promote(other)

	w.source.write(3, topic)
	w.awaitProblem("does not copy", "from offset 15")
	w.run("mirror", "pause", "old")
	check(t, lacks(w.run("mirror", "rm", "old"), "does not copy", "from offset 15"))
	w.refuses("beyond the cut", w.addCommand("--from", "kafka://"+w.kafka.Address)...) // it is added all the same
	w.awaitProblem("beyond the cut", "delete the topic here")
	w.refuses("beyond the cut", "mirror", "verify", "old")
	w.refuses("beyond the cut", "mirror", "promote", "old")

	w.run("mirror", "rm", "old")
	w.delete(topic)
	w.addTwoWay()
	w.awaitEqual(w.source, topic)
	check(t, differ("the second cut", w.promote()[topic].Cut, w.source.ends(topic)))
}

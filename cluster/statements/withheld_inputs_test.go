//go:build node || integration

package statements_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: beside a lasting transaction a check costs one request, and still finds a write at once. Method: the requests are counted.
func TestLastingTransactionIsListedOnce(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		defer w.hold("t", 0)(0)
		<-time.After(3 * time.Second)
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		inputs := w.inputsOf(writer)
		for range 5 {
			w.equal(inputs.Check(w.ctx, topic), "[<nil>]")
		}
		w.equal(fmt.Sprint(port.offsetRequests.Load(), port.listings.Load(), port.fetches.Load()), "5 1 1")
		w.do("INSERT INTO t VALUES ('a', 1)")
		w.has(inputs.Check(w.ctx, topic), "hides committed")
	})
}

// Goal: unavailable inputs hold up only the first reader, briefly, are reported only once they outlast a failover, and hide nothing about
// other partitions. Method: partition 1 of three topics fails. Then a transaction hides a write in partition 0.
func TestUnavailableInputs(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		var topics []broker.Topic
		for name, partitions := range []int{2, 2, 2, 1} {
			w.do(fmt.Sprintf(racedTable, fmt.Sprint("t", name), partitions))
			_, topic := w.writerOf(fmt.Sprint("t", name))
			topics = append(topics, topic)
		}
		port, writer, _ := w.watched("t0")
		port.lacksPartitionOne.Store(true)
		inputs := w.inputsOf(writer)
		const quiet, silent = "[<nil> <nil> <nil> <nil>]", "a partition has not responded in time"
		check := func() any { return inputs.Check(w.ctx, topics...) }
		for _, wait := range []string{"250ms", "0s"} {
			began := time.Now()
			w.equal(check(), quiet)
			w.equal(time.Since(began), wait)
		}
		<-time.After(10 * time.Second)
		w.equal(check(), quiet)
		<-time.After(10 * time.Second)
		w.equal(check(), fmt.Sprintf("[%s %[1]s %[1]s <nil>]", silent))

		key := "a"
		for record.PartitionFor([]byte(key), 2) != 0 {
			key += "a"
		}
		commitAfter := w.hold("t0", 0)
		w.do("INSERT INTO t0 VALUES ('" + key + "', 1)")
		<-time.After(2 * time.Second)
		w.has(check(), "hides committed")
		commitAfter(0)
		port.lacksPartitionOne.Store(false)
		w.becomes(check, quiet)
	})
}

// Goal: a frozen node is reported like a failed one, and slow coordinators matter only if rows are hidden. Method: a port that lists no
// offsets, and one whose listings take longer than readers wait.
func TestSlowInputs(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		port.isFrozen = true
		inputs := w.inputsOf(writer)
		w.atOnce(func() { w.equal(inputs.Check(w.ctx, topic), "[<nil>]") })
		<-time.After(20 * time.Second)
		w.atOnce(func() { w.has(inputs.Check(w.ctx, topic), "has not responded") })

		defer w.hold("t", 0)(0)
		port, writer, _ = w.watched("t")
		port.listingDelay = 400 * time.Millisecond
		inputs = w.inputsOf(writer)
		for range 5 {
			w.atOnce(func() { w.equal(inputs.Check(w.ctx, topic), "[<nil>]") })
			<-time.After(500 * time.Millisecond)
		}
	})
}

// Goal: an old check does not vouch for a transaction that has begun since. Method: it is 9 seconds old, and its backlog is read slowly.
func TestSlowCheckAfterPauseIsDoubt(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1))
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		port.fetchDelay = 400 * time.Millisecond
		inputs := w.inputsOf(writer)
		w.equal(inputs.Check(w.ctx, topic), "[<nil>]")
		defer w.hold("t", 0)(0)
		w.do("INSERT INTO t VALUES ('a', 1)")
		<-time.After(9 * time.Second)
		w.has(inputs.Check(w.ctx, topic), "still being read")
	})
}

// Goal: a failover does not bring an old warning back, and rare readers still learn of a lasting outage. Method: reads a minute apart.
func TestOldVerdictExpires(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 2))
		_, topic := w.writerOf("t")
		port, writer, _ := w.watched("t")
		inputs, commitAfter := w.inputsOf(writer), w.hold("t", 0)
		w.do("INSERT INTO t" + sixRows)
		<-time.After(2 * time.Second)
		w.has(inputs.Check(w.ctx, topic), "hides committed")
		commitAfter(0)
		port.lacksPartitionOne.Store(true)
		for _, want := range []string{"[<nil>]", "[a partition has not responded in time]"} {
			<-time.After(time.Minute)
			w.equal(inputs.Check(w.ctx, topic), want)
		}
	})
}

// Goal: the checks of deleted topics are not kept. Method: each new topic makes Inputs ask about those that it still has.
func TestInputsForgetDeletedTopics(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		var checks sync.WaitGroup
		var asked atomic.Int64
		w.do(fmt.Sprintf(racedTable, "deleted", 1) + fmt.Sprintf(racedTable, "a", 1) + fmt.Sprintf(racedTable, "b", 1))
		_, writer, _ := w.watched("a")
		inputs := atomicwrite.NewInputs(w.ctx, writer, checks.Go, func(topic broker.Topic) bool {
			if topic.Name == "deleted" {
				asked.Add(1)
			}
			return topic.Name != "deleted"
		})
		for _, name := range []string{"deleted", "a", "b"} {
			_, topic := w.writerOf(name)
			inputs.Check(w.ctx, topic)
			checks.Wait()
		}
		w.equal(asked.Load(), "1")
	})
}

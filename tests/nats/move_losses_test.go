//go:build integration

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: the promotion keeps the messages that have exhausted max_deliver, as nats-server does, and names what it cannot keep. Method: a
// work queue, and interest streams with one consumer, a slower second one, and an excluded one.
func TestMoveExhausted(t *testing.T) {
	m := newMove(t, 1)
	m.there.exhaust("work", jetstream.WorkQueuePolicy, 2)
	m.there.exhaust("one", jetstream.InterestPolicy, 1)
	m.there.exhaust("two", jetstream.InterestPolicy, 2)
	m.there.exhaust("both", jetstream.InterestPolicy, 2)
	m.there.durable("both", jetstream.ConsumerConfig{Durable: "slow"})
	m.there.newStream(jetstream.StreamConfig{Name: "left", Retention: jetstream.InterestPolicy})
	m.there.durable("left", jetstream.ConsumerConfig{Durable: "out"})
	m.there.sendMany("left.a", 3)
	m.says(0, m.add("--exclude-groups out"))
	m.says(0, "mirror status old --wait 2m")
	m.says(0, "mirror promote old", "stream left has no consumer here for 3 of its messages, from sequence 1 on",
		"if consumer c of stream both has exhausted max_deliver for some of the sequences 1 to 3")
	m.nodes.servers[0].Kill()
	m.here.ok(m.nodes.start(0))
	m.here.sameAs(m.there, "work", "one", "two", "both")
	for _, name := range []string{"work", "one", "two"} {
		m.here.keepsExhausted(name)
	}
}

// Goal: deletions are copied before the promotion, and reported after it, also if the source does not list them; so is an erasure here.
// Method: a subject whose messages replace each other a million times, behind one that stays. With max_age, the counts prove nothing.
func TestMoveWithManyGaps(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "s", Storage: jetstream.MemoryStorage, MaxMsgsPerSubject: 1, MaxAge: time.Hour})
	m.there.send("s.first", "")
	for m.there.send("s.often", "") < 1_001_000 {
		for range 5000 {
			m.there.ok(m.there.conn.Publish("s.often", nil))
		}
	}
	deleted := m.there.send("s.deleted", "")
	m.there.send("s.last", "")
	m.says(0, m.add(""))
	m.awaitCopy("s")
	m.there.ok(s.DeleteMsg(t.Context(), deleted))
	m.here.until("the deletion is copied", func() bool { return m.here.state(m.here.named("s")).Msgs == 3 })
	stop := m.keepWriting(func(int) string { return "s.often" })
	defer stop()
	m.here.ok(m.here.named("s").SecureDeleteMsg(t.Context(), deleted+1))
	m.awaitStatus(fmt.Sprint("the copy lacks the message with sequence ", deleted+1))
	stop()
	m.there.ok(s.DeleteMsg(t.Context(), deleted+1))
	m.awaitStatusWithout("the copy lacks")

	erased, hiding := m.there.send("s.erased", ""), m.there.send("s.hiding", "")
	m.here.until("both are copied", func() bool { return m.here.state(m.here.named("s")).LastSeq == hiding })
	m.pause()
	m.here.ok(m.here.named("s").SecureDeleteMsg(t.Context(), erased))
	m.there.ok(s.DeleteMsg(t.Context(), hiding))
	m.says(0, "mirror resume old")
	m.awaitStatus(fmt.Sprint("the copy lacks the message with sequence ", erased))
	m.there.ok(s.DeleteMsg(t.Context(), erased))
	m.says(0, "mirror promote old")
	m.here.sameAs(m.there, "s")
	m.there.ok(s.DeleteMsg(t.Context(), erased-1))
	m.awaitStatus(fmt.Sprint("still here, the first at sequence ", erased-1))
}

// keepWriting publishes to the source without a pause until stop is called, so that the copy always lags.
func (m *move) keepWriting(subject func(i int) string) (stop func()) {
	writing, cancel := context.WithCancel(m.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; writing.Err() == nil; i++ {
			_, _ = m.there.conn.Request(subject(i), nil, time.Second) // the source is the truth, whatever it has got
		}
	})
	return func() { cancel(); writer.Wait() }
}

// Goal: a bucket that is being written gets its deletions, warns of an erasure, and ends equal to its original.
func TestMoveBusyBucket(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "s", Storage: jetstream.MemoryStorage, MaxMsgsPerSubject: 1})
	m.there.send("s.first", "")
	deleted, erased := m.there.send("s.deleted", ""), m.there.send("s.erased", "")
	m.says(0, m.add(""))
	m.awaitCopy("s")
	stop := m.keepWriting(func(i int) string { return fmt.Sprint("s.k", i%5000) })
	defer stop()
	copied := m.here.named("s")
	m.here.until("values are replaced", func() bool { return m.here.state(copied).LastSeq > 6000 })
	m.there.ok(s.DeleteMsg(t.Context(), deleted))
	m.here.ok(copied.SecureDeleteMsg(t.Context(), erased))
	m.awaitStatus(fmt.Sprint("the copy lacks the message with sequence ", erased))
	m.here.until("the deletion is copied", func() bool {
		_, err := copied.GetMsg(t.Context(), deleted)
		return errors.Is(err, jetstream.ErrMsgNotFound)
	})
	m.there.ok(s.DeleteMsg(t.Context(), erased))
	m.awaitStatusWithout("the copy lacks")
	stop()
	m.says(0, "mirror promote old")
	m.here.sameAs(m.there, "s")
}

// Goal: a gap of any length is copied, backed up and restored. Method: a purge that moves the source's sequences far beyond the copy.
func TestMoveOverLongGap(t *testing.T) {
	const far = 1 << 52
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "s"})
	m.there.sendMany("s.a", 3)
	m.says(0, m.add("refresh.interval.ms=600000"))
	m.says(0, "mirror status old --wait 2m")
	m.there.ok(s.Purge(t.Context(), jetstream.WithPurgeSequence(far)))
	m.there.equal("the next sequence", m.there.send("s.a", ""), far)
	m.awaitCopy("s")
	m.here.equal("messages around the gap", m.here.state(m.here.named("s")).Msgs, 4)
	dir, want := m.here.backUp("s"), m.here.contents("s")
	_, other := newCluster(t, 1)
	other.run("stream", "restore", dir)
	other.equal("the restored stream", difference(want, other.contents("s")), "")
	m.says(0, "mirror promote old")
	m.here.sameAs(m.there, "s")
}

// Goal: in a stream that replaces messages, those that a limit has removed before the copy are counted, and replaced ones are not.
// Method: a stream for each limit, and one whose limits are not reached, while the mirror is paused.
func TestMoveCountsTrimmedValues(t *testing.T) {
	m := newMove(t, 1)
	all := []jetstream.StreamConfig{
		{Name: "aged", MaxAge: 2 * time.Second}, {Name: "counted", MaxMsgs: 2}, {Name: "sized", MaxBytes: 100},
		{Name: "replaced", MaxAge: time.Hour, MaxMsgs: 100, MaxBytes: 1 << 30},
	}
	for _, c := range all {
		c.MaxMsgsPerSubject = 1
		m.there.newStream(c)
		m.there.send(c.Name+".a", "")
	}
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	for i := range 5 {
		for _, name := range []string{"aged", "counted", "sized"} {
			m.there.send(fmt.Sprint(name, ".", i), "")
		}
		m.there.send("replaced.a", "")
	}
	m.there.until("the values have expired", func() bool { return m.there.state(m.there.named("aged")).Msgs == 0 })
	m.says(0, "mirror resume old")
	out := m.says(0, "mirror promote old", "topic aged lacks 5 offsets", "topic counted lacks 3 offsets", "topic sized lacks 3 offsets")
	if strings.Contains(out, "replaced lacks") {
		t.Error(out)
	}
}

// Goal: neither a promotion nor a restore repeats a schedule's message that the source has removed. Method: a one-time and a daily
// schedule, whose messages are purged before the copy. A later schedule shows when they would have fired.
func TestMoveFiredSchedules(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "s", AllowMsgSchedules: true})
	soon := time.Now().UTC().Add(3 * time.Second)
	daily := fmt.Sprintf("%d %d %d * * *", soon.Second(), soon.Minute(), soon.Hour())
	m.there.send("s.daily", "", "Nats-Schedule", daily, "Nats-Schedule-Target", "s.out")
	m.there.send("s.once", "", "Nats-Schedule", "@at "+soon.Format(time.RFC3339), "Nats-Schedule-Target", "s.out")
	m.there.until("both have fired", func() bool { return m.there.state(s).LastSeq == 4 })
	m.there.ok(s.Purge(t.Context(), jetstream.WithPurgeSubject("s.out")))
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.says(0, "mirror promote old")
	for range 2 {
		here := m.here.named("s")
		last := m.here.send("s.probe", "", "Nats-Schedule", "@at "+time.Now().Format(time.RFC3339), "Nats-Schedule-Target", "s.done")
		m.here.until("the probe has fired", func() bool {
			done, err := here.GetLastMsgForSubject(t.Context(), "s.done")
			return err == nil && done.Sequence > last
		})
		if fired, err := here.GetLastMsgForSubject(t.Context(), "s.out"); !errors.Is(err, jetstream.ErrMsgNotFound) {
			shown, _ := json.Marshal(fired)
			t.Fatalf("a schedule has fired again: %s, %v", shown, err)
		}
		dir := m.here.backUp("s")
		_, m.here = newCluster(t, 1)
		m.here.run("stream", "restore", dir)
	}
}

// Goal: what a consumer has taken from the copy of a work queue is reported, with a remedy that works. Method: it acknowledges two of six
// messages, and is then deleted.
func TestMoveAfterTrialOnWorkQueue(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "q", Retention: jetstream.WorkQueuePolicy})
	m.there.durable("q", jetstream.ConsumerConfig{Durable: "c"})
	m.there.sendMany("q.a", 6)
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.here.take("q", "c", 2)
	m.awaitStatus("run `millstream topic delete q` to copy both anew", "the copy lacks the message with sequence 1")
	m.says(1, "mirror verify old", "sequence 1 differs or is missing", "sequence 2 differs or is missing")
	m.says(1, "mirror promote old", "millstream topic delete q")
	m.here.ok(m.here.js.DeleteConsumer(t.Context(), "q", "c"))
	m.says(1, "mirror verify old", "sequence 1 differs or is missing")
	m.here.ok(m.here.js.DeleteStream(t.Context(), "q"))
	m.awaitCopy("q")
	m.says(0, "mirror promote old")
	m.here.equal("the messages", m.here.take("q", "c", 6), []uint64{1, 2, 3, 4, 5, 6})
}

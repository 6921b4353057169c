//go:build integration

package nats

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: after any purge of a work queue, the promoted copy has the messages of the source, and its consumers get the same ones. Method:
// each kind of purge hits copied and uncopied messages, in streams whose filtered consumers cannot witness it. Either the mirror runs
// again, or only the promotion compares.
func TestMoveOfPurgedQueues(t *testing.T) {
	t.Run("refresh", func(t *testing.T) { purgedQueues(newMove(t, 1), true) })
	t.Run("promotion", func(t *testing.T) { purgedQueues(newMove(t, 1), false) })
}

func purgedQueues(m *move, refreshes bool) {
	purges := map[string][]jetstream.StreamPurgeOpt{
		"all": nil, "subject": {jetstream.WithPurgeSubject("subject.b")}, "keep": {jetstream.WithPurgeKeep(3)},
		"below": {jetstream.WithPurgeSequence(6)}, "beyond": {jetstream.WithPurgeSequence(100)},
		"both": {jetstream.WithPurgeSubject("both.a"), jetstream.WithPurgeKeep(1)},
	}
	names := slices.Sorted(maps.Keys(purges))
	fill := func(name string, pairs int) {
		for range pairs {
			m.there.send(name+".a", "")
			m.there.send(name+".b", "")
		}
	}
	for _, name := range names {
		m.there.newStream(jetstream.StreamConfig{Name: name, Retention: jetstream.WorkQueuePolicy})
		for _, c := range []string{"a", "b"} {
			m.there.durable(name, jetstream.ConsumerConfig{Durable: c, FilterSubject: name + "." + c, AckWait: time.Hour})
		}
		fill(name, 5)
	}
	if refreshes {
		m.says(0, m.add(""))
	} else {
		m.says(0, strings.Replace(m.add(""), "refresh.interval.ms=200", "refresh.interval.ms=600000", 1))
	}
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	for _, name := range names {
		m.there.take(name, "b", 1)
		if refreshes {
			fill(name, 2)
		}
		m.there.ok(m.there.named(name).Purge(m.Context(), purges[name]...))
		if refreshes {
			fill(name, 1)
		}
	}
	m.says(0, "mirror verify old subject", "the source has removed messages that are still here (sequences 2, 4, 6, 8, 10)")
	if refreshes {
		m.says(0, "mirror resume old")
		for _, name := range names {
			m.here.until(name+" equals its original", func() bool { return difference(m.there.contents(name), m.here.contents(name)) == "" })
		}
	} else {
		names = slices.DeleteFunc(names, func(name string) bool { return name == "beyond" }) // its end has moved, which needs a task
	}
	m.says(0, "mirror promote old "+strings.Join(names, " "))
	m.here.sameAs(m.there, names...)
	for _, name := range names {
		for _, c := range []string{"a", "b"} {
			m.here.equal("consumer "+c+" of "+name, m.here.drain(name, c), m.there.drain(name, c))
		}
	}
}

// drain takes what a consumer has pending.
func (r *reader) drain(stream, consumer string) []uint64 {
	c, err := r.js.Consumer(r.Context(), stream, consumer)
	r.ok(err)
	if pending := int(c.CachedInfo().NumPending); pending > 0 {
		return r.take(stream, consumer, pending)
	}
	return nil
}

// Goal: a purge at the source does not hide that the copy lacks as many other messages. Method: one of each, while the mirror is paused
// and behind a first message that stays.
func TestMovePurgeHidesNoLack(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "q", Retention: jetstream.WorkQueuePolicy})
	for _, subject := range []string{"q.first", "q.purged", "q.taken", "q.last"} {
		m.there.send(subject, "")
	}
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	m.here.durable("q", jetstream.ConsumerConfig{Durable: "trial", FilterSubject: "q.taken"})
	m.here.take("q", "trial", 1)
	m.here.until("the message is taken", func() bool { return m.here.state(m.here.named("q")).Msgs == 3 })
	m.here.ok(m.here.js.DeleteConsumer(t.Context(), "q", "trial"))
	m.there.ok(s.Purge(t.Context(), jetstream.WithPurgeSubject("q.purged")))
	m.says(0, "mirror resume old")
	m.awaitStatus("the copy lacks the message with sequence 3")
	m.says(1, "mirror promote old", "the copy lacks the message with sequence 3")
	m.says(0, "mirror promote old --force", "its lag is unknown")
}

// Goal: a lag is zero only while the mirror sees that. Method: a stream that is recreated with more messages, one that gets some while the
// mirror is paused, and then no source. The control is a forced promotion that reaches the source.
func TestMoveKnowsNoLagUnseen(t *testing.T) {
	m := newMove(t, 1)
	for _, name := range []string{"recreated", "grown", "control"} {
		m.there.newStream(jetstream.StreamConfig{Name: name})
		m.there.sendMany(name+".a", 3)
	}
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m", "lag 0 records")
	m.there.ok(m.there.js.DeleteStream(t.Context(), "recreated"))
	m.there.newStream(jetstream.StreamConfig{Name: "recreated"})
	m.there.sendMany("recreated.b", 9)
	m.awaitStatus("has been recreated", "lag unknown")
	m.says(0, "mirror promote old recreated --force", "its lag is unknown")
	m.says(0, "mirror promote old control --force", "it had no lag")
	m.pause()
	m.there.sendMany("grown.a", 3)
	m.says(0, "mirror status old", "lag unknown")
	m.killSource()
	m.says(0, "mirror promote old grown --force", "its lag is unknown")
}

//go:build integration

package nats

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// supersede makes a stream whose consumers begin with the sequences 1, 4 and 6, and go on with 7 and 8.
func (r *reader) supersede(name string) {
	r.newStream(jetstream.StreamConfig{Name: name})
	for _, subject := range []string{"rare", "a", "a", "a", "b", "b"} {
		r.send(name+"."+subject, "")
	}
	for _, c := range []string{"unread", "partly", "open"} {
		r.durable(name, jetstream.ConsumerConfig{Durable: c, DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: name + ".>"})
	}
	r.sendMany(name+".a", 2)
	r.take(name, "partly", 1)
	r.take(name, "open", 2, 4)
}

func (r *reader) skipsSuperseded(name string) {
	r.Helper()
	r.equal("the unread consumer", r.take(name, "unread", 5), []uint64{1, 4, 6, 7, 8})
	r.equal("the partly read one", r.take(name, "partly", 4), []uint64{4, 6, 7, 8})
	r.equal("the one with an open message", r.take(name, "open", 4), []uint64{4, 6, 7, 8})
}

// Goal: a moved consumer with last_per_subject skips what its original skips, and nothing else. Method: consumers at three points of their
// snapshots, and one that is created after the source has deleted a subject's last message, which the copy still has.
func TestMoveLastPerSubject(t *testing.T) {
	m := newMove(t, 1)
	m.there.supersede("s")
	late := m.there.newStream(jetstream.StreamConfig{Name: "late"})
	m.there.sendMany("late.a", 3)
	m.there.send("late.b", "")
	m.says(0, m.add("refresh.interval.ms=600000"))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	m.there.ok(late.DeleteMsg(t.Context(), 3))
	m.there.durable("late", jetstream.ConsumerConfig{Durable: "c", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: ">"})
	m.says(0, "mirror promote old", "consumer unread of stream s has last_per_subject, and skips the superseded messages up to sequence 6")
	m.here.skipsSuperseded("s")
	m.there.equal("the original", m.there.take("s", "unread", 5), []uint64{1, 4, 6, 7, 8})
	m.here.equal("after a deletion", m.here.take("late", "c", 2), m.there.take("late", "c", 2))
}

// Goal: a backup has what consumers will deliver and keep, also that of a restored stream, and through a node that does not lead it.
// Method: each of three nodes backs up and restores consumers with last_per_subject, and a work queue with an exhausted message.
func TestBackupOfLastPerSubject(t *testing.T) {
	m, r := newCluster(t, 3)
	r.supersede("s")
	r.exhaust("work", jetstream.WorkQueuePolicy, 2)
	for _, name := range []string{"s", "work"} {
		var dirs []string
		for _, address := range m.addresses {
			dirs = append(dirs, connected(t, address).backUp(name))
		}
		for _, dir := range append(dirs, "") {
			if r.ok(r.js.DeleteStream(t.Context(), name)); dir == "" {
				r.run("stream", "restore", dirs[0])
				dir = r.backUp(name)
				r.ok(r.js.DeleteStream(t.Context(), name))
			}
			if r.run("stream", "restore", dir); name == "s" {
				r.skipsSuperseded(name)
			} else {
				r.keepsExhausted(name)
			}
		}
	}
}

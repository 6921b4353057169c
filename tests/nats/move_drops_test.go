//go:build integration

package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Goal: what the source drops from a work queue or an interest stream before the copy is reported, and what was acknowledged is not.
// Method: a stream for each cause, while the mirror is paused. The controls have as many gaps, with no limits or distant ones.
func TestMoveReportsDrops(t *testing.T) {
	for _, retention := range []jetstream.RetentionPolicy{jetstream.WorkQueuePolicy, jetstream.InterestPolicy} {
		t.Run(retention.String(), func(t *testing.T) { reportsDrops(newMove(t, 1), retention) })
	}
}

func reportsDrops(m *move, retention jetstream.RetentionPolicy) {
	all := []jetstream.StreamConfig{
		{Name: "aged", MaxAge: 2 * time.Second}, {Name: "counted", MaxMsgs: 2}, {Name: "sized", MaxBytes: 100},
		{Name: "subject", MaxMsgsPerSubject: 2}, {Name: "ttl", AllowMsgTTL: true}, {Name: "raised", MaxMsgs: 2}, {Name: "purged"}, {Name: "cut"},
		{Name: "plain"}, {Name: "far", MaxAge: time.Hour, MaxMsgs: 100, MaxBytes: 1 << 20, MaxMsgsPerSubject: 100}, {Name: "visited"},
		{Name: "rejecting", MaxMsgs: 2, Discard: jetstream.DiscardNew}, {Name: "followed"},
	}
	for _, c := range all {
		c.Retention = retention
		m.there.newStream(c)
		if consumer := (jetstream.ConsumerConfig{Durable: "c", AckWait: time.Hour}); c.Name == "raised" {
			consumer.FilterSubject = "raised.a" // so that only the earlier limit tells
			m.there.durable(c.Name, consumer)
		} else if c.Name != "visited" {
			m.there.durable(c.Name, consumer)
		}
	}
	m.there.sendMany("followed.a", 5)
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	m.there.durable("visited", jetstream.ConsumerConfig{Durable: "c"})
	for range 5 {
		for _, name := range []string{"aged", "counted", "sized", "subject", "raised", "purged", "cut"} {
			m.there.send(name+".a", "")
		}
		m.there.send("ttl.a", "", "Nats-TTL", "1s")
		for _, name := range []string{"plain", "far", "visited", "rejecting"} {
			m.there.send(name+".a", "")
			m.there.take(name, "c", 1)
		}
	}
	m.there.ok(m.there.js.DeleteConsumer(m.Context(), "visited", "c"))
	m.there.take("counted", "c", 2) // its ack floor passes what was dropped, and the stream is no longer full
	m.there.ok(m.there.named("purged").Purge(m.Context()))
	m.there.ok(m.there.named("followed").Purge(m.Context()))
	m.there.ok(m.there.named("cut").DeleteMsg(m.Context(), 3))
	raised := m.there.named("raised").CachedInfo().Config
	raised.MaxMsgs = -1
	_, err := m.there.js.UpdateStream(m.Context(), raised)
	m.there.ok(err)
	m.there.until("the messages have expired", func() bool {
		return m.there.state(m.there.named("aged")).Msgs+m.there.state(m.there.named("ttl")).Msgs == 0
	})
	m.says(0, "mirror resume old")
	want := []string{
		dropped("aged", "5 messages", "max_age"), dropped("counted", "5 messages", "max_msgs"), dropped("sized", "3 messages", "max_bytes"),
		dropped("subject", "3 messages", "max_msgs_per_subject"), dropped("ttl", "5 messages", "Nats-TTL"),
		dropped("raised", "3 messages", "max_msgs"), dropped("purged", "5 messages", "a purge"), dropped("cut", "1 message", "a purge"),
	}
	m.awaitStatus(append(want, "13 following")...)
	m.nodes.servers[0].Kill()
	m.here.ok(m.nodes.start(0))
	m.awaitStatus(append(want, "13 following")...)
	reports := func(command string) {
		if out := m.says(0, command, want...); strings.Count(out, "may lack") != len(want) {
			m.Errorf("%s doubts a control: %s", command, out)
		}
	}
	reports("mirror verify old")
	reports("mirror promote old")
	m.here.until("the promotion has ended the warnings", func() bool {
		out, _ := m.try("mirror", "status", "old", "--all")
		return strings.Contains(out, "13 promoted") && !strings.Contains(out, "may lack")
	})
	reports("mirror rm old")
}

func dropped(stream, count, cause string) string {
	return fmt.Sprintf("stream %s may lack up to %s that left the source before they were copied, perhaps unacknowledged and by %s",
		stream, count, cause)
}

// Goal: the warning and the table count what was never copied, and the warning says so. Method: five copied messages fill a work queue,
// and five or six more push them out during a pause.
func TestMoveCountsOnlyUncopiedDrops(t *testing.T) {
	m := newMove(t, 1)
	for _, name := range []string{"five", "six"} {
		m.there.newStream(jetstream.StreamConfig{Name: name, Retention: jetstream.WorkQueuePolicy, MaxMsgs: 5})
		m.there.durable(name, jetstream.ConsumerConfig{Durable: "c"})
		m.there.sendMany(name+".a", 5)
	}
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	m.there.sendMany("five.a", 5)
	m.there.sendMany("six.a", 6)
	m.says(0, "mirror resume old")
	m.awaitStatus(dropped("six", "1 message", "max_msgs"), "after the copy is removed here too, and is not counted", "2 following")
	if out := m.says(0, "mirror status old", "may lack 1 message"); strings.Count(out, "may lack") != 2 {
		t.Error(out)
	}
	m.pause()
	want := dropped("six", "1 message", "max_msgs")
	m.says(0, "mirror status old", "may lack 1 message", want)
	for _, command := range []string{"mirror rm old", "mirror promote old --force"} {
		if out := m.says(0, command, want); strings.Count(out, want) != 1 {
			m.Errorf("%s repeats the warning: %s", command, out)
		}
	}
}

// Goal: the promotion reports drops that no refresh has found. Method: a mirror that refreshes only at its start, and a purge of messages
// behind one that stops the copy.
func TestMoveReportsDropsAtPromotion(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "q", Retention: jetstream.WorkQueuePolicy})
	m.there.durable("q", jetstream.ConsumerConfig{Durable: "c", FilterSubject: "q.>"})
	m.says(0, m.add("refresh.interval.ms=600000"))
	m.says(0, "mirror status old --wait 2m")
	m.there.send("q.*", "")
	m.there.sendMany("q.a", 3)
	m.there.ok(s.Purge(t.Context()))
	m.says(0, "mirror promote old --force", dropped("q", "4 messages", "a purge"))
}

// Goal: busy streams whose consumers keep up get no warning. Method: three nats-servers, whose removals follow the acknowledgements with a
// delay, and consumers that ask for some messages again.
func TestMoveOfBusyQueuesDoubtsNothing(t *testing.T) {
	addresses := startNATSServers(t, 3)
	m := &move{T: t, address: strings.Join(addresses, ",nats://"), dir: t.TempDir(), there: connected(t, addresses[0])}
	m.nodes, m.here = newCluster(t, 1)
	all := []jetstream.StreamConfig{
		{Name: "plain", Retention: jetstream.WorkQueuePolicy, Replicas: 3}, {Name: "interest", Retention: jetstream.InterestPolicy, Replicas: 3},
		{Name: "far", Retention: jetstream.WorkQueuePolicy, MaxAge: time.Hour, MaxMsgs: 1_000_000, MaxBytes: 1 << 30},
	}
	for _, c := range all {
		m.there.newStream(c)
		worker, err := m.there.durable(c.Name, jetstream.ConsumerConfig{Durable: "c"}).Consume(func(job jetstream.Msg) {
			if meta, err := job.Metadata(); err == nil && meta.NumDelivered == 1 && meta.Sequence.Stream%1000 == 0 {
				_ = job.Nak()
			} else {
				_ = job.Ack()
			}
		})
		m.there.ok(err)
		defer worker.Stop()
	}
	m.says(0, "mirror add old refresh.interval.ms=50 --from nats://"+m.address)
	m.says(0, "mirror status old --wait 2m")
	for range 200 {
		for _, c := range all {
			m.there.sendMany(c.Name+".a", 50)
		}
	}
	for _, c := range all {
		m.there.until("all is acknowledged", func() bool { return m.there.state(m.there.named(c.Name)).Msgs == 0 })
	}
	if out := m.says(0, "mirror promote old --wait 2m"); strings.Contains(out, "may lack") {
		t.Error(out)
	}
}

// Goal: what a limit takes from the middle of an ordinary stream before the copy is reported, and what it takes at the start only once.
// Method: a first message that stays, while the mirror is paused. The control loses only messages that were copied.
func TestMoveReportsDropsInTheMiddle(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "ttl", AllowMsgTTL: true})
	m.there.send("ttl.first", "")
	for _, name := range []string{"middle", "start", "copied"} {
		m.there.newStream(jetstream.StreamConfig{Name: name, MaxMsgsPerSubject: 100})
		m.there.sendMany(name+".a", 100)
	}
	m.there.send("middle.rare", "")
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.pause()
	m.there.send("ttl.a", "", "Nats-TTL", "1s")
	m.there.sendMany("middle.a", 107)
	m.there.sendMany("start.a", 107)
	m.there.sendMany("copied.a", 50)
	m.there.until("the message has expired", func() bool { return m.there.state(m.there.named("ttl")).Msgs == 1 })
	m.says(0, "mirror resume old")
	want := []string{dropped("middle", "7 messages", "max_msgs_per_subject"), dropped("ttl", "1 message", "Nats-TTL")}
	m.awaitStatus(append(want, "4 following")...)
	if out := m.says(0, "mirror promote old", append(want, "topic start lacks 7 offsets")...); strings.Count(out, "may lack") != len(want) {
		t.Error(out)
	}
}

// Goal: a mirror that lags for moments doubts no stream that loses only what is copied. Method: a hundred subjects at their limit behind
// a first message that stays; each gets fewer new messages than the limit.
func TestMoveOfBusySubjectsDoubtsNothing(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "busy", MaxMsgsPerSubject: 100})
	m.there.send("busy.first", "")
	for subject := range 100 {
		m.there.sendMany(fmt.Sprint("busy.", subject), 100)
	}
	m.says(0, "mirror add old username=mover password=secret-word refresh.interval.ms=50 --from nats://"+m.address)
	m.says(0, "mirror status old --wait 2m")
	for n := range 900 {
		m.there.sendMany(fmt.Sprint("busy.", n%100), 11)
	}
	if out := m.says(0, "mirror promote old --wait 2m"); strings.Contains(out, "may lack") {
		t.Error(out)
	}
}

// Goal: the removal of a mirror, and a forced promotion without the source, say that a stopped copy may be short, although they do not
// count the drops behind it, and claim no lag of zero. Method: a purge of messages behind one that stops the copy.
func TestMoveRemovalSaysCopyHasStopped(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "q", Retention: jetstream.WorkQueuePolicy})
	m.there.durable("q", jetstream.ConsumerConfig{Durable: "c", FilterSubject: "q.>"})
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.there.send("q.*", "")
	m.there.sendMany("q.a", 3)
	m.there.ok(s.Purge(t.Context(), jetstream.WithPurgeSubject("q.a")))
	m.awaitStatus("1 stopped")
	m.says(0, "mirror rm old", "topic q is stopped")
	m.says(0, "mirror status old", "lag unknown")
	m.says(0, "mirror promote old --force", "its lag is unknown", "it may have later records", "keep the messages that are purged")
}

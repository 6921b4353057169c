//go:build integration

package nats

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// restoreFails expects a cause, and that the name stays free.
func (r *reader) restoreFails(name, dir, cause string) {
	r.Helper()
	out, err := r.command("stream", "restore", dir, "--no-progress").CombinedOutput()
	if err == nil || !strings.Contains(string(out), cause) {
		r.Fatalf("want %q, got %v: %s", cause, err, out)
	}
	r.newStream(jetstream.StreamConfig{Name: name})
	r.ok(r.js.DeleteStream(r.Context(), name))
}

// Goal: an interest stream is not restored to be emptied at once, and the remedy works. Method: a backup without its consumer.
func TestBackupOfInterestWithoutConsumers(t *testing.T) {
	_, r := newCluster(t, 1)
	c := r.newStream(jetstream.StreamConfig{Name: "s", Retention: jetstream.InterestPolicy}).CachedInfo().Config
	r.durable("s", jetstream.ConsumerConfig{Durable: "c"})
	r.sendMany("s.a", 5)
	r.take("s", "c", 1)
	dir := r.backUp("s", "--no-consumers")
	r.ok(r.js.DeleteStream(t.Context(), "s"))
	r.restoreFails("s", dir, "no consumer for 4 of its messages, from sequence 2 on")

	limits, file := c, filepath.Join(t.TempDir(), "limits.json")
	limits.Retention = jetstream.LimitsPolicy
	settings, _ := json.Marshal(limits)
	r.ok(os.WriteFile(file, settings, 0o600))
	r.run("stream", "restore", dir, "--config", file)
	r.durable("s", jetstream.ConsumerConfig{Durable: "c"})
	_, err := r.js.UpdateStream(t.Context(), c)
	r.ok(err)
	r.equal("the messages", r.take("s", "c", 4), []uint64{2, 3, 4, 5})
}

// exhaust makes a stream with four messages, whose consumer c gives up the first, acknowledges two, and has not got the last.
func (r *reader) exhaust(name string, retention jetstream.RetentionPolicy, maxDeliver int) {
	s := r.newStream(jetstream.StreamConfig{Name: name, Retention: retention})
	c := r.durable(name, jetstream.ConsumerConfig{Durable: "c", MaxDeliver: maxDeliver, AckWait: time.Second, MaxAckPending: 1})
	r.sendMany(name+".a", 4)
	r.take(name, "c", maxDeliver+2, 1)
	r.until("the first message is given up", func() bool {
		info, err := c.Info(r.Context())
		return err == nil && info.NumAckPending == 0 && r.state(s).Msgs == 2
	})
}

// keepsExhausted checks a copy of the stream that exhaust has made.
func (r *reader) keepsExhausted(name string) {
	r.Helper()
	r.equal("the next delivery of "+name, r.take(name, "c", 1), []uint64{4})
	r.until("only the given-up message is left in "+name, func() bool {
		state := r.state(r.named(name))
		return state.Msgs == 1 && state.FirstSeq == 1
	})
}

// Goal: messages that have exhausted max_deliver stay in a restored stream. Method: a work queue and an interest stream, and one whose
// second consumer acknowledges the message after the restore and a restart.
func TestBackupOfExhausted(t *testing.T) {
	m, r := newCluster(t, 1)
	r.exhaust("work", jetstream.WorkQueuePolicy, 2)
	r.exhaust("one", jetstream.InterestPolicy, 1)
	r.exhaust("two", jetstream.InterestPolicy, 2)
	r.durable("two", jetstream.ConsumerConfig{Durable: "slow"})
	names := []string{"work", "one", "two"}
	for _, name := range names {
		dir := r.backUp(name)
		r.ok(r.js.DeleteStream(t.Context(), name))
		r.run("stream", "restore", dir)
	}
	m.servers[0].Kill()
	r.ok(m.start(0))
	r.named("two")
	r.equal("the second consumer", r.take("two", "slow", 2), []uint64{1, 4})
	for _, name := range names {
		r.keepsExhausted(name)
	}
}

// Goal: a restore shows what its backup could not save, and clients can still create their stream. Method: a share group, and a consumer
// with 10,000 unacknowledged messages.
func TestBackupNamesWhatItLacks(t *testing.T) {
	const many = 10_000
	m, r := newCluster(t, 1)
	s := r.newStream(jetstream.StreamConfig{Name: "s"})
	c := r.durable("s", jetstream.ConsumerConfig{Durable: "c", MaxAckPending: -1, AckWait: time.Hour})
	r.sendMany("s.a", many+1)
	r.take("s", "c", 1)
	batch, err := c.Fetch(many, jetstream.FetchMaxWait(limit))
	r.ok(err)
	for range batch.Messages() {
	}
	sharing, err := kgo.NewClient(kgo.SeedBrokers(m.servers[0].Kafka()), kgo.ShareGroup("g"), kgo.ConsumeTopics("s"))
	r.ok(err)
	r.until("the share group has a record", func() bool {
		r.send("s.b", "")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return sharing.PollFetches(ctx).NumRecords() > 0
	})
	sharing.Close()
	dir := filepath.Join(t.TempDir(), "s")
	r.run("backup", "stream", "s", dir)
	r.ok(r.js.DeleteStream(t.Context(), "s"))
	out := strings.Join(strings.Fields(r.run("backup", "restore", "stream", dir)), " ")
	if !strings.Contains(out, "consumer.c: repeats all from sequence 2") || !strings.Contains(out, "share_groups: 1 not saved") {
		t.Error(out)
	}
	_, err = r.js.CreateStream(t.Context(), s.CachedInfo().Config)
	r.ok(err)
	if again, _ := os.ReadFile(filepath.Join(r.backUp("s"), "backup.json")); bytes.Contains(again, []byte("backup_warning")) {
		t.Errorf("the next backup has %s", again)
	}
}

// Goal: the produce quota counts what a restore stores. Method: an archive that compresses to less than a second of the quota.
func TestBackupRestoreUnderQuota(t *testing.T) {
	const perSecond, seconds = 1 << 20, 8
	m, r := newCluster(t, 1)
	r.newStream(jetstream.StreamConfig{Name: "s"})
	for range 2 * seconds {
		r.send("s.a", strings.Repeat("x", perSecond/2))
	}
	dir := r.backUp("s")
	r.ok(r.js.DeleteStream(t.Context(), "s"))
	client, err := kgo.NewClient(kgo.SeedBrokers(m.servers[0].Kafka()))
	r.ok(err)
	defer client.Close()
	set, err := kadm.NewClient(client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: perSecond}},
	}})
	r.ok(err)
	r.ok(set[0].Err)
	began := time.Now()
	if r.run("stream", "restore", dir); time.Since(began) < seconds/2*time.Second {
		t.Errorf("%d MiB are stored in %s", seconds, time.Since(began))
	}
}

// Goal: a rollup that was written before its stream allowed rollups removes nothing: in the stream, in a mirror, or after a restore.
// Method: a topic that becomes a stream with rollups afterwards; a later rollup is the control.
func TestBackupAndMirrorOfEarlierRollup(t *testing.T) {
	p, c := startCopying(t)
	_, err := p.node.Client().CreateTopic(t.Context(), client.NewTopic{Name: "o", Partitions: 1})
	c.ok(err)
	for _, r := range []client.Record{
		{Topic: "o", Key: []byte("a")}, {Topic: "o", Key: []byte("b"), Headers: []record.Header{{Key: "Nats-Rollup", Value: []byte("all")}}},
	} {
		_, err = p.node.Client().Produce(t.Context(), r)
		c.ok(err)
	}
	change := kadm.AlterConfig{Name: "stream.config", Value: new(`{"subjects":["o.>"],"prefix":"o.","allow_rollup":true}`)}
	altered, err := kadm.NewClient(p.kafka()).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{change}, "o")
	c.ok(err)
	c.ok(altered[0].Err)
	c.holds("o", "1 o.a", "2 o.b")
	dir := c.backUp("o")
	c.createStream(settings{Name: "m", Mirror: &source{Name: "o"}, AllowRollup: true})
	c.holds("m", "1 o.a", "2 o.b")
	_, err = c.js.PublishMsg(t.Context(), &nats.Msg{Subject: "o.c", Header: nats.Header{"Nats-Rollup": {"all"}}})
	c.ok(err)
	c.holds("m", "3 o.c")
	c.says("m", "")
	c.ok(c.js.DeleteStream(t.Context(), "o"))
	c.run("stream", "restore", dir, "--no-progress")
	c.holds("o", "1 o.a", "2 o.b")
}

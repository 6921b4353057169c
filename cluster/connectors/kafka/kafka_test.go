package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: old records go out and come back as they are; one that is too large costs only itself, and nothing is repeated for it.
// Method: the source reads what the sink wrote, as a third cluster.
func TestRecordsAsTheyAre(t *testing.T) {
	w := newWorld(t)
	w.create("out.t", 2, map[string]*string{"max.message.bytes": new("2000"), "cleanup.policy": new("compact")})
	batch := connecttest.Batch("t", 0, "a=\x00\xff", "b="+strings.Repeat("x", 3000), "c", "d=", "e="+strings.Repeat("x", 2<<20), "f=1")
	for i := range batch {
		batch[i].Place.Number, batch[i].Time = 1, time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	}
	batch[0].Headers = []record.Header{{Key: "null"}, {Key: "empty", Value: []byte{}}}
	c := connect.Config{"topic.prefix": "out.", "keep.partitions": "true", "compression.type": "none"}
	connecttest.Write(t, Sink(), w.task(Sink(), c)).Put(batch, 1, 4)

	task := w.task(Source(), connect.Config{"source.topics": "out.t,later", "topic.prefix": "in."})
	task.ClusterID = "third"
	got := connecttest.Read(t, Source(), task, nil).Next(4)
	connecttest.Pairs(t, got, "a=\x00\xff", "c", "d=", "f=1")
	r := got[0]
	if fmt.Sprintf("%s", r.Headers) != "[{null } {empty } {ms-via here} {ms-via there}]" || r.Headers[0].Value != nil ||
		r.Headers[1].Value == nil || !r.Time.Equal(batch[0].Time) || r.Topic != "in.out.t" || !r.Pinned || r.Place.Number != 1 {
		t.Errorf("%+v", r)
	}
	if w.partitions["in.out.t"] != 2 || w.settings["in.out.t"]["cleanup.policy"] != "compact" {
		t.Error(w.partitions, w.settings)
	}
}

// Goal: the records of a batch that the other cluster rejects are not overtaken by those after them.
// Method: many small batches, of which the first has a record that is too large, so that its response may come before the last is
// made. The client's sender is kept awake, as it is by chance for a moment after each flush.
func TestOrderBehindARefusal(t *testing.T) {
	w := newWorld(t)
	w.create("t", 1, map[string]*string{"max.message.bytes": new("60000")})
	var pairs []string
	for i := range 4000 {
		pairs = append(pairs, fmt.Sprintf("k=%0400d", i))
	}
	out := connecttest.Write(t, Sink(), w.task(Sink(), connect.Config{"compression.type": "none", "max.request.size": "64000"}))
	out.Put(connecttest.Batch("t", 0, pairs[0]))
	awake, rest := context.WithCancel(t.Context())
	defer rest()
	go func() {
		for awake.Err() == nil {
			_ = out.Sink.(*sink).client.Flush(awake)
		}
	}()
	out.Put(connecttest.Batch("t", 1, slices.Insert(slices.Clone(pairs[1:]), 1, "k="+strings.Repeat("x", 61000))...), 1)
	rest()
	task := w.task(Source(), connect.Config{"source.topics": "t", "drop.returning": "false"})
	for i, r := range connecttest.Read(t, Source(), task, nil).Next(len(pairs)) {
		if got := string(r.Value.Tree.([]byte)); got != pairs[i][2:] {
			t.Fatalf("record %s is in place %d", strings.TrimLeft(got, "0"), i)
		}
	}
}

// Goal: a cluster that does not answer holds a Write no longer than its context.
// Method: the request that carries the record is swallowed, and ends the context.
func TestSilentCluster(t *testing.T) {
	w := newWorld(t)
	w.create("t", 1, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w.other.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		cancel()
		return nil, nil, true
	})
	err := connecttest.Write(t, Sink(), w.task(Sink(), connect.Config{})).Write(ctx, connecttest.Batch("t", 0, "=a"))
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

// Goal: nothing circles: neither records, nor names of topics, nor a cluster into itself.
// Method: records that have been at their destination, topics with the prefix in them, and equal ids.
func TestNoLoops(t *testing.T) {
	w := newWorld(t)
	for _, topic := range []string{"t", "here.there.t", "connect-x-positions", "nowthere.t"} {
		w.create(topic, 1, nil)
	}
	batch := connecttest.Batch("t", 0, "=from here", "=from there")
	batch[1].Headers = []record.Header{{Key: viaHeader, Value: []byte("there")}}
	connecttest.Write(t, Sink(), w.task(Sink(), connect.Config{})).Put(batch)
	w.send(w.client, "t", 0, "own")
	r := connecttest.Read(t, Source(), w.task(Source(), connect.Config{"source.topics.regex": ".*", "topic.prefix": "there."}), nil)
	connecttest.Pairs(t, r.Next(1), "=own")
	if figure(r, "returned_records") != 1 || fmt.Sprint(w.partitions) != "map[there.nowthere.t:1 there.t:1]" {
		t.Error(figure(r, "returned_records"), w.partitions)
	}
	in, out := w.task(Source(), connect.Config{"source.topics": "t"}), w.task(Sink(), connect.Config{})
	in.ClusterID, out.ClusterID = "there", "there"
	if Source().Check(t.Context(), in) == nil || !errors.Is(connecttest.Write(t, Sink(), out).Write(t.Context(), batch), connect.ErrFatal) {
		t.Error("a cluster is copied into itself")
	}
}

// Goal: each partition is read by one task, also those that come later; only committed records are; the lag ends at nothing.
// Method: two tasks, a topic that grows, a new topic, and a transaction that is aborted.
func TestTasksFindTheirPartitions(t *testing.T) {
	w := newWorld(t)
	w.create("a", 1, nil)
	var tasks [2]*connecttest.Reading
	for n := range tasks {
		task := w.task(Source(), connect.Config{"source.topics.regex": "a|b"})
		task.Number, task.Count = n, 2
		tasks[n] = connecttest.Read(t, Source(), task, nil)
	}
	_, err := w.admin.UpdatePartitions(t.Context(), 2, "a")
	must(t, err)
	w.create("b", 2, nil)
	c := w.newClient(kgo.TransactionalID("x"))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		must(t, c.BeginTransaction())
		for i := range int32(4) {
			w.send(c, "ab"[i/2:i/2+1], i%2, fmt.Sprint(commit))
		}
		must(t, c.EndTransaction(t.Context(), commit))
	}
	seen := map[string]bool{}
	for _, r := range tasks {
		got := r.Next(2)
		connecttest.Pairs(t, got, "=true", "=true")
		seen[got[0].Position.Where], seen[got[1].Position.Where] = true, true
		must(t, until(t, r, func() bool { return figure(r, "lag_records") == 0 }))
	}
	if len(seen) != 4 || w.partitions["a"] != 2 {
		t.Fatal(seen, w.partitions)
	}
}

// Goal: a task attempt continues after its source offset; records that retention took are counted; a topic recreated is read
// whole.
// Method: task attempts around each event. The new topic is longer than the old one.
func TestTheOtherLogChanges(t *testing.T) {
	w := newWorld(t)
	w.create("t", 1, nil)
	w.send(w.client, "t", 0, "0 1 2 3 4")
	task := w.task(Source(), connect.Config{"source.topics": "t"})
	first := connecttest.Read(t, Source(), task, nil)
	first.Next(1)
	connecttest.Pairs(t, connecttest.Read(t, Source(), task, first.Positions).Next(1), "=1")

	_, err := w.admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: 3}}.Offsets())
	must(t, err)
	second := connecttest.Read(t, Source(), task, first.Positions)
	if connecttest.Pairs(t, second.Next(2), "=3", "=4"); figure(second, "missed_records") != 2 {
		t.Error(figure(second, "missed_records"))
	}
	if got := warnings(second.Source); !strings.Contains(got, "records of t/0 before offset 3") {
		t.Error(got)
	}
	_, err = w.admin.DeleteTopic(t.Context(), "t")
	must(t, err)
	w.create("t", 1, nil)
	w.send(w.newClient(), "t", 0, "a b c d e f")
	positions := maps.Clone(second.Positions)
	t.Log(until(t, second, func() bool { return false }))
	connecttest.Pairs(t, connecttest.Read(t, Source(), task, positions).Next(6), "=a", "=b", "=c", "=d", "=e", "=f")
}

// Goal: a group's offset is translated, also by a later task attempt that has mirrored nothing itself.
// Method: records are said to lie at other offsets here; the group commits before and after a restart.
func TestGroupsFollow(t *testing.T) {
	w := newWorld(t)
	w.create("t", 1, nil)
	w.send(w.client, "t", 0, "0 1 2 3")
	task := w.task(Source(), connect.Config{"source.topics": "t", "groups.regex": ".*"})
	r, here := connecttest.Read(t, Source(), task, nil), connect.Partition{Topic: "t"}
	for i, one := range r.Next(4) {
		r.Source.(connect.Follower).Stored(one.Position, connect.Place{Partition: here, Offset: record.Offset(100 + i)})
	}
	for _, next := range []int64{1, 4} {
		for _, group := range []string{"g", "connect-other"} {
			must(t, w.admin.CommitAllOffsets(t.Context(), group, kadm.OffsetsList{{Topic: "t", At: next, LeaderEpoch: -1}}.Offsets()))
		}
		must(t, until(t, r, func() bool { return w.groups["g"][here] == record.Offset(100+next) }))
		r = connecttest.Read(t, Source(), task, r.Positions)
	}
	if len(w.groups) != 1 {
		t.Error(w.groups)
	}
}

// Goal: a translation is never ahead, also thinned and out of a note, and exact for what is new.
// Method: seeded logs with gaps on both sides, beside a list of every record.
func TestTranslationIsNeverAhead(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	var moved translation
	var exact []int64 // by the next offset there: after the last record here that has been read; 0: none
	for there, here := int64(0), int64(0); there < 20_000; there++ {
		if exact = append(exact, here); random.IntN(4) > 0 {
			here += int64(random.IntN(10) / 9)
			moved.add(there, here)
			here++
		}
	}
	noted := parseNote(moved.note())
	if len(moved) > maxRuns || len(noted) != notedRuns || parseNote("5:5+1 1:1+1") != nil || parseNote("x") != nil {
		t.Fatal(len(moved), noted)
	}
	for there, want := range exact {
		got, _ := moved.next(int64(there))
		if rough, _ := noted.next(int64(there)); got > want || rough > want || there > 19_900 && got != want {
			t.Fatalf("%d gives %d and %d, want %d", there, got, rough, want)
		}
	}
}

// Goal: Check names the setting to look at, over TLS and with authentication.
// Method: one fault at a time.
func TestCheck(t *testing.T) {
	authority, err := certs.NewAuthority("of a test")
	must(t, err)
	pair, err := authority.Server("127.0.0.1")
	must(t, err)
	own, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(&tls.Config{Certificates: []tls.Certificate{own}}), kfake.EnableSASL(),
		kfake.Superuser("SCRAM-SHA-512", "ada", "right-one"), kfake.SeedTopics(1, "t"))
	must(t, err)
	defer other.Close()
	for key, fault := range map[string]connect.Config{
		"": {}, "bootstrap.servers": {"tls.ca": ""}, "source.topics": {"source.topics": "missing"}, "topic.prefix": {"topic.prefix": "east"},
		"security.protocol": {"security.protocol": "SSL"}, "groups.regex": {"groups.regex": "a)|(b"}, "password": {"password": ""},
	} {
		c := connect.Config{
			"bootstrap.servers": other.ListenAddrs()[0], "source.topics": "t", "tls.ca": string(authority.Pair().Cert),
			"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "username": "ada", "password": "right-one",
		}
		maps.Copy(c, fault)
		connecttest.Blames(t, Source(), c, key)
	}
}

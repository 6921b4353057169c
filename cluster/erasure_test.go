//go:build node || integration

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: an erased record leaves the files of every node, also of one that is down, and when the log start passes it; readers of
// the topic get all others. Method: a cluster in fake time, whose files are searched. The control is a record that is only
// removed.
func TestErasure(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "t", []record.MemberID{1, 2, 3})
		u := w.beside()
		u.bind("")
		err := u.produce(record.CodecNone, nil, worded("first-secret"), worded("removed"), worded("middle-secret"), worded("kept"))
		refusedWith(t, "records", err, fault.None)
		refusedWith(t, "a batch of its own", u.produce(record.CodecNone, nil, worded("last-secret")), fault.None)

		w.runsBuild(ctx, 9) // the last without erasure
		refusedWith(t, "with an earlier build", u.erase(0), fault.UnsupportedVersion)
		w.runsBuild(ctx, meta.Newest)
		refusedWith(t, "behind the end", u.erase(5), fault.RecordNotFound)

		away := 6 - w.leaderOf("t") - int(u.m.ID())
		w.stop(away)
		mustCall(u, u.m.cluster.RemoveRecord, stream.Remove{Offset: 1})
		refusedWith(t, "one that was removed", u.erase(1), fault.RecordNotFound)
		for _, offset := range []record.Offset{2, 0, 4} {
			refusedWith(t, "the erasure", u.erase(offset), fault.None)
		}
		u.is("the stream", u.all(), "kept")
		u.is("at first", found(t, u.m.dir, "first-secret", "middle-secret", "last-secret"), "[first-secret middle-secret last-secret]")
		w.start(away)
		for n := 1; n <= w.size; n++ {
			w.until("the log start", func() bool { return streamUser{t, w.member(n), "t"}.shows().LogStart == 3 })
		}
		for n := 1; n <= w.size; n++ {
			streamUser{t, w.member(n), "t"}.awaitErased()
			u.is("the files", found(t, w.member(n).dir, "secret", "removed", "kept"), "[removed kept]")
		}
		u.publish("after")
		u.is("the topic", u.read(ctx), "[3 k=kept 5 a=after]")
	})
}

// Goal: in a compacted topic an erased record leaves a tombstone, so that no older value comes back; a topic that is acknowledged
// early is erased too; a restart forgets no erase request, and a stream that denies deletes keeps its records. Method: a node
// alone.
func TestErasureInOtherTopics(t *testing.T) {
	streaming(t, func(u streamUser) {
		table, early := u.of("table"), u.of("early")
		table.create(1, map[string]*string{config.KeyCleanupPolicy: new("compact")})
		early.create(1, map[string]*string{"flush.policy": new("interval")})
		for _, u := range []streamUser{table, early} {
			refusedWith(u.t, "records", u.produce(record.CodecNone, nil, worded("s"), worded("secret"), worded("other")), fault.None)
			refusedWith(u.t, "the erasure", u.erase(1), fault.None)
		}
		ledger := u.of("ledger")
		ledger.create(1, nil)
		ledger.bind(`,"deny_delete":true`)
		ledger.publish("undeletable")
		refusedWith(u.t, "where deletes are denied", ledger.erase(0), fault.PolicyViolation)

		u = u.restarted()
		u.of("table").awaitErased()
		u.of("early").awaitErased()
		u.is("the files", found(u.t, u.m.dir, "secret", "undeletable"), "[undeletable]")
		u.is("the table", u.of("table").read(u.t.Context()), "[0 s=s 1 s= 2 o=other]")
		u.is("as a stream", u.of("table").all(), "other")
		u.is("the other topic", u.of("early").read(u.t.Context()), "[0 s=s 2 o=other]")
	})
}

// worded is a record with a word as its value and in a header. Its key is the first letter.
func worded(word string) record.Record {
	return record.Record{Key: []byte(word[:1]), Value: []byte(word), Headers: []record.Header{{Key: "h", Value: []byte(word)}}}
}

func (u streamUser) erase(offset record.Offset) error {
	_, err := tried(u, u.m.cluster.RemoveRecord, stream.Remove{Offset: offset, Erase: true})
	return err
}

// shows is what the node's replica of the topic says of itself.
func (u streamUser) shows() (p observe.Partition) {
	if r := u.m.replicaOf(u.topic); r != nil {
		p = status.Observed(r)
	}
	return p
}

// awaitErased waits until the node's replica has no pending erase request.
func (u streamUser) awaitErased() {
	u.t.Helper()
	for range 600 {
		if p := u.shows(); p.Serving && p.Erasures == 0 {
			return
		}
		<-time.After(time.Second)
	}
	u.t.Fatalf("the erasure did not come: %+v", u.shows())
}

// read is the topic as its consumers get it.
func (u streamUser) read(ctx context.Context) (all []string) {
	u.t.Helper()
	k := u.m.Client().Consumer()
	defer k.Close()
	err := k.Assign(ctx, u.topic, client.FromEarliest())
	for next := record.Offset(0); err == nil && next < u.shows().HighWatermark; {
		var records []client.Record
		records, err = k.Poll(ctx)
		for _, r := range records {
			all, next = append(all, fmt.Sprintf("%d %s=%s", r.Offset, r.Key, r.Value)), r.Offset+1
		}
	}
	if err != nil {
		u.t.Fatal(err)
	}
	return all
}

// found returns those of the words that stand in a frame file of a data directory.
func found(t *testing.T, dir string, words ...string) (there []string) {
	t.Helper()
	var all []byte
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(d.Name(), "frames") {
			var b []byte
			b, err = os.ReadFile(name)
			all = append(all, b...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, word := range words {
		if bytes.Contains(all, []byte(word)) {
			there = append(there, word)
		}
	}
	return there
}

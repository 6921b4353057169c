package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// sampleChunk has ten batches of two records each, all of one size.
func sampleChunk(t testing.TB) (chunk []byte) {
	for base := record.Offset(0); base < 20; base += 2 {
		var b record.Builder
		check(t, errors.Join(b.Append(&record.Record{Value: []byte("a")}), b.Append(&record.Record{})))
		batch := record.Batch(b.Frame())
		batch.SetBaseOffset(base)
		batch.SetLeaderEpoch(1)
		chunk = append(chunk, batch...)
	}
	return chunk
}

// Goal: a changed bit costs exactly its batch, also outside the batch's checksum. Method: a seeded bit of each byte.
func TestSalvage(t *testing.T) {
	chunk, l, random := sampleChunk(t), Log{Epochs: []Epoch{{1, 0}}}, rand.New(rand.NewPCG(1, 0))
	size := len(chunk) / 10
	for at := range chunk {
		damaged, n := bytes.Clone(chunk), at/size
		damaged[at] ^= 1 << random.IntN(8)
		head, lost, tail := l.salvage(damaged, Gap{0, 20})
		want := Gap{record.Offset(2 * n), record.Offset(2*n + 2)}
		if lost != want || !bytes.Equal(head, chunk[:n*size]) || !bytes.Equal(tail, chunk[(n+1)*size:]) {
			t.Fatalf("byte %d: %v is lost, and %d and %d bytes are kept", at, lost, len(head), len(tail))
		}
	}
}

// Goal: only original bytes are saved from a chunk. Method: fuzz what overwrites a part of it.
func FuzzSalvage(f *testing.F) {
	chunk, l := sampleChunk(f), Log{Epochs: []Epoch{{1, 0}}}
	f.Add(uint16(100), make([]byte, 200))
	f.Fuzz(func(t *testing.T, at uint16, noise []byte) {
		damaged := bytes.Clone(chunk)
		copy(damaged[int(at)%len(chunk):], noise)
		head, lost, tail := l.salvage(damaged, Gap{0, 20})
		if !bytes.HasPrefix(chunk, head) || !bytes.HasSuffix(chunk, tail) || len(chunk)*int(20-lost.To+lost.From) != 20*(len(head)+len(tail)) {
			t.Fatalf("%v is lost, and %d and %d bytes are kept", lost, len(head), len(tail))
		}
	})
}

// Goal: a restore waits for minutes and says so, gives up in the end, and never takes an outage for a loss. Method: fake time.
func TestRestoreWaitsForStore(t *testing.T) {
	for outage, succeeds := range map[time.Duration]bool{10 * time.Minute: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			r, said, ends := &rig{T: t, store: new(objectstoretest.Memory)}, "", time.Now().Add(outage)
			p := r.restorePlan(Log{End: 20, Segments: []Segment{r.segment(Segment{To: 20}, sampleChunk(t))}})
			p.Transfer = NewTransfer(0, func(p backup.Progress) { said += p.Retry })
			r.store.SetHook(func(context.Context, string, string) error {
				if time.Now().Before(ends) {
					return objectstore.Unavailable(errors.New("SlowDown"))
				}
				return nil
			})
			err := p.ForCluster(t.Context(), nil)
			if (err == nil) != succeeds || len(p.Missing) > 0 || !strings.Contains(said, "SlowDown") || p.Transfer.Progress().Retry != "" {
				t.Errorf("an outage of %v: %v, %v, %q", outage, err, p.Missing, said)
			}
		})
	}
}

// garblingStore changes the last byte of one response.
type garblingStore struct {
	objectstore.Store
	countdown int
}

func (s *garblingStore) Get(ctx context.Context, key string, offset int64, into []byte) error {
	err := s.Store.Get(ctx, key, offset, into)
	if s.countdown--; s.countdown == 0 {
		into[len(into)-1] ^= 1
	}
	return err
}

// Goal: one wrong response neither costs records nor gets into a tiered segment. Method: each GET of a survey and a copy in turn.
func TestRestorePastWrongResponse(t *testing.T) {
	for wrong := 1; wrong <= 7; wrong++ {
		ctx, r := t.Context(), &rig{T: t, store: new(objectstoretest.Memory)}
		s := r.segment(Segment{To: 20}, sampleChunk(t))
		p := r.restorePlan(Log{End: 20, Segments: []Segment{s}})
		p.Store, p.Remote, p.ClusterID = &garblingStore{r.store, wrong}, new(objectstoretest.Memory), "c"
		if err := p.ForCluster(ctx, nil); err != nil || len(p.Missing) > 0 {
			t.Fatalf("response %d costs %v: %v", wrong, p.Missing, err)
		}
		list, err := p.copyTiered(ctx, p.reader("t", 0), record.TopicPartition{}, []Segment{s})
		check(t, err)
		check(t, verifySegment(ctx, p.Remote, list.Segments[0].Ref(), p.Transfer))
	}
}

func (r *rig) restorePlan(l Log) *Plan {
	l.Epochs = []Epoch{{1, 0}}
	p := &Plan{Download: Download{Store: r.store, Manifest: manifestOf(r, 1, l), Logs: r.logs, Transfer: NewTransfer(0, nil), Node: 1}}
	p.AllowPartial, p.SaveCheckpoint = true, func([]byte) error { return nil }
	return p
}

// discardedLogs samples the live heap at each write.
type discardedLogs struct {
	state.LogStore
	peak uint64
}

func (*discardedLogs) Load(record.ReplicaID) (state.Tail, []state.Row, error) {
	return state.Tail{}, nil, nil
}

func (d *discardedLogs) Append(_ state.Class, _ state.Write, done func(error)) {
	d.peak = max(d.peak, heapAfterGC())
	done(nil)
}

func heapAfterGC() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// Goal: a restore keeps no records in memory, and damage to one chunk spares the others. Method: the live heap during 40 MiB.
func TestRestoreMemory(t *testing.T) {
	r, logs, value := &rig{T: t, store: new(objectstoretest.Memory)}, new(discardedLogs), make([]byte, 1<<20)
	var l Log
	for ; l.End < 40; l.End += 2 {
		l.Segments = append(l.Segments, r.segment(Segment{From: l.End, To: l.End + 2}, r.batch(l.End, 1, value), r.batch(l.End+1, 1, value)))
	}
	r.store.Damage(r.store.Keys()[3], 100)
	p, before := r.restorePlan(l), heapAfterGC()
	p.Logs = logs
	check(t, p.ForCluster(t.Context(), nil))
	check(t, p.Transfer.Run(t.Context(), p.Jobs("t", p.Manifest.Table.Topics["t"], nil)))
	if logs.peak == 0 || logs.peak > before+12<<20 || !slices.Equal(p.Gaps["t"][0], Gaps{{6, 7}}) {
		t.Errorf("the heap grew from %d to %d bytes, and the gaps are %v", before, logs.peak, p.Gaps)
	}
}

// Goal: a later build reads the state of a withheld topic. Method: a sample.
func TestTopicStateStays(t *testing.T) {
	const sample = `{"topic":"AQ==","withheld":true,"backup":"b","risk":"r","plan":"p","now_ms":1,"writers":[2]}`
	var s TopicState
	check(t, json.Unmarshal([]byte(sample), &s))
	if again, err := json.Marshal(s); err != nil || string(again) != sample {
		t.Errorf("it became %s: %v", again, err)
	}
}

package archive

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// rig has a log store and a location.
type rig struct {
	*testing.T
	logs    *engine.Store
	store   *objectstoretest.Memory
	replica record.ReplicaID
}

func newRig(t *testing.T) *rig {
	logs, err := engine.Open(engine.Options{Dir: t.TempDir(), BallastBytes: -1})
	check(t, err)
	t.Cleanup(func() { check(t, logs.Close()) })
	return &rig{T: t, logs: logs, store: new(objectstoretest.Memory)}
}

func (r *rig) batch(base record.Offset, count int, value []byte) record.Batch {
	var b record.Builder
	for range count {
		check(r, b.Append(&record.Record{Value: value}))
	}
	batch := record.Batch(b.Frame())
	batch.SetBaseOffset(base)
	return batch
}

// segment stores batches as they are.
func (r *rig) segment(s Segment, batches ...[]byte) Segment {
	u := Upload{Store: r.store, Transfer: NewTransfer(0, nil), keys: []string{""}}
	s, err := u.put(r.Context(), s, segmentfile.Description{From: s.From, To: s.To}, batches)
	check(r, err)
	return s
}

// download restores a log as a new replica, and returns the view that the partition core has of it.
func (r *rig) download(l Log) *segment.View {
	r.replica++
	d := Download{Store: r.store, Manifest: manifestOf(r, r.replica, l), Logs: r.logs, Transfer: NewTransfer(0, nil), Node: 1, NowMs: 1}
	check(r, d.Manifest.validate())
	check(r, d.Transfer.Run(r.Context(), d.Jobs("t", d.Manifest.Table.Topics["t"], nil)))
	tail, rows, err := r.logs.Load(r.replica)
	check(r, err)
	core, err := partition.New(partition.Config{ID: r.replica, Tail: tail, Rows: rows})
	check(r, err)
	read := core.Step(time.Now(), partition.Tick{}).Read
	entries, err := r.logs.Entries(r.replica, read.Lo, read.Hi, read.MaxBytes, nil)
	e := core.Step(time.Now(), partition.Loaded{Lo: read.Lo, Hi: read.Hi, Entries: entries, Err: err})
	check(r, e.Stop)
	return e.View
}

func (r *rig) upload(v *segment.View, stored []Segment) Log {
	u := Upload{Store: r.store, Remote: r.store, Logs: r.logs, Transfer: NewTransfer(0, nil), Cut: &partition.Cut{View: v}, Stored: stored}
	l, err := u.Run(r.Context())
	check(r, err)
	return l
}

func (r *rig) read(v *segment.View) []byte {
	batches, err := v.Read(r.logs, v.LogStart, 1<<30)
	check(r, err)
	return bytes.Join(batches, nil)
}

// Goal: a log keeps its bytes, offsets and epochs through restores and backups. Method: seeded logs with gaps, epochs that begin
// in them, a start inside a batch, and stored boundaries that fit nothing. One log exceeds a segment.
func TestRoundTrip(t *testing.T) {
	r := newRig(t)
	for seed := range uint64(12) {
		random, l, size := rand.New(rand.NewPCG(seed, 0)), Log{Epochs: []Epoch{{1, 0}}}, 10
		if seed == 0 {
			size = segmentBytes / 50
		}
		var batches [][]byte
		for range 30 {
			if l.End += record.Offset(random.IntN(3)); random.IntN(4) == 0 {
				l.Epochs = append(l.Epochs, Epoch{l.LastEpoch() + 2, l.End})
			}
			b := r.batch(l.End+record.Offset(random.IntN(2)), 2, make([]byte, size))
			batches, l.End = append(batches, b), b.LastOffset()+1
		}
		l.Start, l.Segments = record.Offset(seed), []Segment{r.segment(Segment{To: l.End}, batches...)}
		again := r.upload(r.download(l), []Segment{{From: l.Start * 2, To: l.Start * 3}}[:min(seed, 1)])
		v := r.download(again)
		want := slices.DeleteFunc(batches, func(b []byte) bool { return record.Batch(b).LastOffset() < l.Start })
		if v.LogStart != l.Start || v.HighWatermark != l.End || !bytes.Equal(r.read(v), bytes.Join(want, nil)) ||
			!slices.Equal(again.Epochs[:len(l.Epochs)], l.Epochs) || len(again.Segments) < 2 {
			t.Fatalf("seed %d: %+v became %+v", seed, l, again)
		}
	}
}

// Goal: a record that waits to be erased from a remote segment is not copied. Method: a list with a pending erasure.
func TestPendingRemoteErasure(t *testing.T) {
	r := newRig(t)
	s := r.segment(Segment{To: 2}, r.batch(0, 1, []byte("secret")), r.batch(1, 1, []byte("public")))
	remote := tiered.Segment{Name: tiered.Name{Dir: "tiered/", ID: s.ID}, End: s.To, Size: s.Size}
	check(t, r.store.Copy(t.Context(), remote.Key(), r.store, s.Ref(record.TopicPartition{}).Key))
	for _, pending := range [][]record.Offset{nil, {0}} {
		list := &tiered.List{Segments: []tiered.Segment{remote}, Erasures: pending}
		got := r.read(r.download(r.upload(&segment.View{HighWatermark: 2, Epochs: []segment.EpochStart{{Epoch: 1}}, Remote: list}, nil)))
		if bytes.Contains(got, []byte("secret")) != (pending == nil) || !bytes.Contains(got, []byte("public")) {
			t.Errorf("with the erasures %v: %q", pending, got)
		}
	}
}

// Goal: frequent backups of a slow partition do not leave it a segment each. Method: plan 200 of them.
func TestSmallSegmentsMerge(t *testing.T) {
	var stored []Segment
	for end := record.Offset(1); end <= 200; end++ {
		count := 0
		for b, from := boundariesOf(stored, end), record.Offset(0); from < end; count++ {
			s := Segment{From: from, To: b.limit(from, end)}
			if s.Size, from = int64(s.To-s.From), s.To; !slices.Contains(stored, s) {
				stored = append(stored, s)
			}
		}
		if count > mergeAt || len(stored) > int(end+end/10) {
			t.Fatalf("backup %d has %d segments, and %d were uploaded so far", end, count, len(stored))
		}
	}
}

// Goal: the rate holds for all jobs together. Method: fake time.
func TestTransferRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transfer, began := NewTransfer(1<<20, nil), time.Now()
		check(t, transfer.Run(t.Context(), slices.Repeat([]Job{func(ctx context.Context) error { return transfer.Add(ctx, 3<<20) }}, 10)))
		if took, p := time.Since(began).Round(time.Second), transfer.Progress(); took != 30*time.Second || p.Done != 10 || p.Bytes != 30<<20 {
			t.Errorf("%+v in %v", p, took)
		}
	})
}

// Goal: an unreadable remote segment costs only its released records. Method: of three, that of the offsets 2 and 3 is missing, and the
// local log starts at, in, or after it.
func TestUploadFallsBackToLocalLog(t *testing.T) {
	r, s := newRig(t), newTieredSite(t)
	var batches [][]byte
	for offset := range record.Offset(6) {
		batches = append(batches, r.batch(offset, 1, []byte{0}))
	}
	_, lost, _ := s.grow(2, 1), s.grow(2, 1), s.grow(2, 1)
	check(t, s.remote.Delete(t.Context(), lost.Key()))
	for local, want := range map[record.Offset]Gaps{2: nil, 3: {{2, 3}}, 4: {{2, 4}}} {
		v := *r.download(Log{Start: local, End: 6, Epochs: []Epoch{{1, 0}}, Segments: []Segment{r.segment(Segment{To: 6}, batches...)}})
		v.Remote, s.list.Local = &s.list, local
		u := Upload{Store: r.store, Remote: s.remote, Logs: r.logs, Transfer: NewTransfer(0, nil), Cut: &partition.Cut{View: &v}}
		u.SkipDamage = want != nil
		l, err := u.Run(t.Context())
		check(t, err)
		p := r.restorePlan(l)
		p.Manifest.Missing = l.Holes("t", 0)
		check(t, p.Manifest.validate())
		check(t, p.ForCluster(t.Context(), nil))
		if !slices.Equal(p.Gaps["t"][0], want) || want == nil && !bytes.Equal(r.read(r.download(l)), bytes.Join(batches, nil)) {
			t.Errorf("local from %d: %+v", local, l)
		}
	}
}

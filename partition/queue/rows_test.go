package queue

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// everything returns a queue that has a row of each kind, and a note in each stage.
func everything(t testing.TB) *rig {
	src := recordsOf(9)
	src.all[5].NotBefore = t0.Add(time.Hour)
	cfg := Config{
		Filters: []string{"a.>"}, Start: StartLastPerSubject, Backoff: []time.Duration{time.Second}, MaxDeliveries: 1,
		Idle: time.Minute, Client: []byte(`{}`),
	}
	r := &rig{Queue: New(t0, cfg, src, Begin{From: 4, Chosen: []record.Offset{1, 3}}), t: t, src: src, disk: disk{}, now: t0}
	r.SetRetaining(true)
	r.takes(9, "1×1 3×1 4×1 6×1 7×1 8×1")
	r.says(Later, 3)
	cfg.MaxDeliveries, cfg.DeadLetters = 3, "dead"
	r.Update(t0, cfg, src)
	r.says(Unsent, 8)
	_ = r.Settle(t0, []Settlement{{Offset: 4, Outcome: Reject, Reason: "bad"}, {Offset: 6, Outcome: Later, Delay: time.Minute}})
	r.Pause(t0.Add(time.Second))
	r.save()
	return r
}

// Goal: the stored bytes never change by accident, and give the queue back. Method: pinned rows of each kind.
func TestRowsArePinned(t *testing.T) {
	const pinned = `
63 01020806000080a8d6b90706d00f800880e0ba84bf03cad6b9950d00ffdb8ff9ce0300ccd6b9950d000206612e3e0280a8d6b9070864656164047b7d
6c00000000 010204
7000000000 010012020090b2cccaef66e0c1cccaef66140a0600f0990712020200ef990706020200cf0f
7000000001 0102040a060090ec83ceef66
7000000002 01061a060290b2cccaef6600
7000000003 010418080490b2cccaef660006626164
73 011210020a0002`
	r := everything(t)
	var got strings.Builder
	for _, row := range r.disk.rows() {
		fmt.Fprintf(&got, "\n%x %x", row.Key, row.Value)
	}
	equal(t, "rows", got.String(), pinned)
	before := r.Describe(t0, 9)
	before.Delivered.At, before.Floor.At = time.Time{}, time.Time{}
	for i := range before.Oldest {
		before.Oldest[i].Holder = ""
	}
	r.crash()
	if after := r.Describe(t0, 9); !reflect.DeepEqual(before, after) {
		t.Fatalf("restored as\n%+v, was\n%+v", after, before)
	}
	equal(t, "dirty", r.Dirty(), false)
	r.disk["s"] = []byte{missedRowVersion + 1}
	_, err := r.disk.restore(t0, r.src)
	equal(t, "a newer row", fault.CodeOf(err), fault.UnsupportedVersion)
	r.disk.save(r.Erase())
	equal(t, "rows after Erase", len(r.disk), 0)
}

// Goal: a save writes what has changed and no more, and few records need few rows. Method: 100,000 records are out; one is
// acknowledged, then all but each thousandth.
func TestRowsStayFewAndSmall(t *testing.T) {
	t.Parallel()
	const n = 100_000
	r := newRig(t, Config{MaxOut: -1}, recordsOf(n))
	r.Take(t0, Ask{Records: n})
	if bytes := r.disk.save(r.Changes()); bytes > 6*n {
		t.Errorf("%d bytes for %d records", bytes, n)
	}
	r.says(Ack, n/2+1)
	if rows := r.Changes(); len(rows) != 1 || r.disk.save(rows) > 3000 {
		t.Errorf("%d rows for one ack", len(rows))
	}
	for offset := range record.Offset(n) {
		if offset%1000 != 0 {
			r.says(Ack, offset)
		}
	}
	r.save()
	equal(t, "rows", len(r.disk), 3)
	r.crash()
	equal(t, "out", r.Describe(t0, 0).Out, 100)
}

// Goal: pages split and join without losing a note. Method: thousands of records with random delays are taken and acknowledged
// in random order, over crashes, and what the queue needs is compared with a set.
func TestPages(t *testing.T) {
	t.Parallel()
	rnd, src := rand.New(rand.NewPCG(1, 2)), recordsOf(6000)
	for i := range src.all {
		src.all[i].NotBefore = t0.Add(time.Duration(rnd.IntN(10)) * time.Second)
	}
	r, done := newRig(t, Config{MaxOut: -1, AckWait: math.MaxInt64}, src), map[record.Offset]bool{}
	var out []Delivery
	for round := 0; len(done) < len(src.all); round++ {
		got, _ := r.Take(r.now, Ask{Records: len(src.all)})
		out = append(out, got...)
		rnd.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
		for range min(len(out), 30*round) {
			r.says(Ack, out[0].Offset)
			done[out[0].Offset], out = true, out[1:]
		}
		if r.save(); round%2 == 0 {
			r.crash()
		}
		if i := slices.IndexFunc(src.all, func(e Entry) bool { return r.Needs(e.Offset) == done[e.Offset] }); i >= 0 || round > 100 {
			t.Fatalf("round %d: offset %d", round, i)
		}
		r.wait(time.Second)
	}
	equal(t, "rows", len(r.disk), 2)
}

// Goal: the first records of StartLastPerSubject survive, and their rows go when they are done. Method: more than one row of them.
func TestChosenRows(t *testing.T) {
	t.Parallel()
	src := recordsOf(2*chosenPerRow + 3)
	begin := Begin{From: src.End() - 1}
	for offset := record.Offset(0); offset < begin.From; offset += 2 {
		begin.Chosen = append(begin.Chosen, offset)
	}
	r := &rig{Queue: New(t0, Config{Start: StartLastPerSubject, Acks: AckNone}, src, begin), t: t, src: src, disk: disk{}, now: t0}
	r.takes(2, "0×1 2×1")
	r.save()
	equal(t, "rows", len(r.disk), 4)
	r.crash()
	got, _ := r.Take(t0, Ask{Records: len(src.all)})
	equal(t, "records", len(got), chosenPerRow)
	r.save()
	equal(t, "rows", len(r.disk), 2)
}

// Goal: neither delayed records nor a wild ack make a queue grow without bound. Method: a stream without end.
func TestLimits(t *testing.T) {
	t.Parallel()
	src, d := endless{t0.Add(time.Hour)}, disk{}
	d.save(New(t0, Config{}, src, Begin{}).Changes())
	q, err := d.restore(t0, src)
	equal(t, "restore", err, nil)
	equal(t, "a wild ack", fault.CodeOf(q.Settle(t0, []Settlement{{Offset: 1 << 30}})), fault.InvalidRequest)
	if got := q.Describe(t0, 0); got.Delayed != MostDelayed || got.Hold != HeldDelayed || got.Detail == "" {
		t.Fatalf("%+v", got)
	}
	equal(t, "next tick", q.NextTick(t0).Sub(t0), time.Hour)
}

// Goal: no rows make Restore or the restored queue panic, and what it saves is read again. Method: one row of a good queue is
// replaced or added.
func FuzzRestore(f *testing.F) {
	r := everything(f)
	shared, _, _ := shareRows()
	for _, row := range slices.Concat(r.disk.rows(), shared.rows()) {
		f.Add(row.Key, row.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		d := disk{}
		d.save(append(r.disk.rows(), state.StateRow{Key: key, Value: value}))
		q, err := d.restore(t0, r.src)
		if err != nil {
			return
		}
		later := t0.Add(2 * time.Hour)
		q.Describe(t0, 9)
		q.Take(later, Ask{Records: 3})
		q.DeadLetters(later, 9)
		for offset := range r.src.End() {
			_ = q.Settle(later, []Settlement{{Offset: offset, Outcome: Outcome(offset % 5)}})
		}
		d.save(q.Changes())
		if _, err := d.restore(later, r.src); err != nil {
			t.Fatal(err)
		}
	})
}

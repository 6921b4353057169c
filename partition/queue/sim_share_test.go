package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// wrongHolder is the checker for acknowledgements that are accepted from another member than the holder, or refused from it.
const wrongHolder = "the wrong member settles a record"

// Goal: an unindexed queue gives a record to one member at a time, takes its outcome only from that member, and loses none. Method:
// from one seed, members acquire after stale reads of a log with gaps, acknowledge late and for each other, and disconnect, while the
// log is trimmed and the queue crashes. Each step is checked against a model of every offset. Then one member must finish the rest.
func TestShareSeeds(t *testing.T) {
	t.Parallel()
	from, to := *firstSeed, *firstSeed+*seeds
	if *oneSeed >= 0 {
		from, to = *oneSeed, *oneSeed+1
	}
	for seed := from; seed < to; seed++ {
		if found := runShareWorld(seed, ""); len(found) > 0 {
			t.Fatalf("%q\nreplay: go test ./partition/queue -run TestShareSeeds -args -seed %d", found, seed)
		}
	}
}

// Goal: each checker of TestShareSeeds finds its fault. Method: the world cheats in the way that the checker is named for.
func TestShareCheckersFindFaults(t *testing.T) {
	t.Parallel()
	for _, checker := range []string{lost, again, twoHolders, wrongHolder, inexact, stalled} {
		found := false
		for seed := 0; seed < 50 && !found; seed++ {
			found = runShareWorld(seed, checker)[checker] != ""
		}
		if !found {
			t.Errorf("no seed finds that %s", checker)
		}
	}
}

// shareWorld has the clock, disk, queue and checkers of a world, with its own log and model.
type shareWorld struct {
	world
	partition    offsetLog
	model, saved shareModel
	reads        []Acquisition
	acks         []memberAcks // in the network
	batchRecords int
}

type memberAcks struct {
	holder string
	ranges []Acknowledgement
}

func runShareWorld(seed int, cheat string) map[string]string {
	w := &shareWorld{world: world{rnd: rand.New(rand.NewPCG(uint64(seed), 2)), now: t0, cheat: cheat, found: map[string]string{}}}
	w.disk, w.batchRecords = disk{}, []int{1, 4, 4, 10, 10, 200}[w.rnd.IntN(6)]
	w.model.cfg = Config{Share: Share{Group: "g", Unindexed: true}}.WithShareSettings(ShareSettings{
		LockDuration: time.Second, DeliveryLimit: 2 + w.rnd.IntN(4), MaxLocks: w.batchRecords * (1 + w.rnd.IntN(20)),
		DeadLetters: []string{"", "dead"}[w.rnd.IntN(2)],
	})
	w.q = New(w.now, w.model.cfg, &w.partition, Begin{})
	w.store()
	steps := []func(){w.produce, w.read, w.read, w.acquire, w.acquire, w.acknowledge, w.acknowledge, w.pass, w.store, w.copyLetters, w.disturb}
	for range 300 {
		steps[w.rnd.IntN(len(steps))]()
		w.check()
	}
	w.finish()
	return w.found
}

func (w *shareWorld) member() string { return fmt.Sprint("member ", w.rnd.IntN(3)) }

func (w *shareWorld) produce() {
	l := &w.partition
	batch := Range{l.end, l.end + record.Offset(1+w.rnd.IntN(w.batchRecords))}
	if l.end = batch.To; w.chance(80) { // else a marker, or aborted
		l.batches = append(l.batches, batch)
	}
	w.follow()
}

func (w *shareWorld) follow() {
	w.model.offsets = append(w.model.offsets, make([]shareItem, int(w.partition.end)-len(w.model.offsets))...)
	before, open := w.q.Losses().Removed, int64(0)
	for offset := range w.partition.start {
		if it := &w.model.offsets[offset]; !it.dying {
			open += bit(w.q.Needs(offset))
			*it = shareItem{done: true}
		}
	}
	w.q.Trim(w.now, w.partition.start)
	w.expect(w.q.Losses().Removed == before+open, inexact, "%+v after %d and %d more", w.q.Losses(), before, open)
}

func (w *shareWorld) read() {
	if !w.q.Ready(w.now) {
		return
	}
	from, _ := w.q.Upcoming(w.now)
	a := w.partition.read(from, 1+w.rnd.IntN(8))
	a.Holder, a.Records, a.WholeBatches = w.member(), 1+w.rnd.IntN(4*w.batchRecords), w.chance(50)
	if w.cheat == lost && len(a.Batches) > 1 {
		a.Batches = a.Batches[1:]
	}
	w.reads = append(w.reads, a)
}

func (w *shareWorld) acquire() {
	if len(w.reads) == 0 {
		return
	}
	a, n := w.reads[0], 0
	w.reads = w.reads[1:]
	if w.cheat == twoHolders {
		w.q.Release(w.now, w.member())
	}
	sent := memberAcks{holder: a.Holder}
	for _, r := range w.q.Acquire(w.now, a) {
		for offset := r.From; offset < r.To; offset++ {
			it := &w.model.offsets[offset]
			read := slices.ContainsFunc(a.Batches, func(b Range) bool { return b.From <= offset && offset < b.To })
			w.expect(!it.done && !it.dying, again, "offset %d", offset)
			w.expect(it.holder == "", twoHolders, "offset %d", offset)
			w.expect(read && r.Count == it.count+1, inexact, "offset %d in %v after %d deliveries", offset, r, it.count)
			*it, n = shareItem{count: r.Count, holder: a.Holder, until: w.now.Add(time.Second)}, n+1
		}
		for from := r.From; from < r.To; {
			to := min(r.To, from+1+record.Offset(w.rnd.IntN(3*w.batchRecords)))
			outcome := []Outcome{Ack, Ack, Ack, Later, Later, Working, Reject, Unsent}[w.rnd.IntN(8)]
			sent.ranges, from = append(sent.ranges, Acknowledgement{Range{from, to}, outcome}), to
		}
	}
	w.expect(a.WholeBatches || n <= a.Records, inexact, "%d records for %+v", n, a)
	if n > 0 {
		w.acks = append(w.acks, sent)
	}
}

func (w *shareWorld) acknowledge() {
	if len(w.acks) == 0 {
		return
	}
	i := w.rnd.IntN(len(w.acks))
	sent := w.acks[i]
	if w.chance(85) { // else it arrives twice
		w.acks = slices.Delete(w.acks, i, i+1)
	}
	sender := sent.holder
	if w.chance(15) {
		sender = w.member()
	}
	if w.cheat != wrongHolder {
		sent.holder = sender
	}
	w.send(sender, sent)
}

func (w *shareWorld) send(sender string, sent memberAcks) {
	from, holds := max(w.q.Floor().Next, w.partition.start), true
	for _, r := range sent.ranges {
		for offset := max(from, r.From); offset < r.To; offset++ {
			holds = holds && w.model.offsets[offset].heldBy(sender)
		}
	}
	err := w.q.Acknowledge(w.now, sent.holder, sent.ranges)
	w.expect(holds == (err == nil), wrongHolder, "%v from %s: %v", sent.ranges, sender, err)
	for _, r := range sent.ranges {
		for offset := max(from, r.From); err == nil && offset < r.To; offset++ {
			w.model.settle(w.now, &w.model.offsets[offset], sender, r.Outcome)
		}
	}
}

func (w *shareWorld) store() {
	if w.saved = w.model.clone(); w.cheat != again || len(w.disk) == 0 {
		w.disk.save(w.q.Changes())
	}
}

func (w *shareWorld) copyLetters() {
	var written []record.Offset
	for _, l := range w.q.DeadLetters(w.now, 2*w.batchRecords) {
		it := &w.model.offsets[l.Offset]
		w.expect(it.dying && it.count == l.Deliveries, inexact, "dead letter %+v of %+v", l, *it)
		written, *it = append(written, l.Offset), shareItem{done: true}
	}
	w.q.Copied(w.now, written, nil)
}

func (w *shareWorld) disturb() {
	switch w.rnd.IntN(4) {
	case 0:
		gone := w.member()
		if w.cheat != inexact {
			w.q.Release(w.now, gone)
		}
		w.model.unlock(func(it *shareItem) bool { return it.holder == gone })
	case 1:
		w.partition.start += record.Offset(w.rnd.IntN(int(w.partition.end-w.partition.start)/2 + 1))
		w.follow()
	case 2:
		w.restart()
	}
}

func (w *shareWorld) restart() {
	q, err := w.disk.restore(w.now, &w.partition)
	if w.expect(err == nil, lost, "restore: %v", err); err != nil {
		return
	}
	w.q, w.model, w.reads = q, w.saved.clone(), nil
	for i := range w.model.offsets {
		if it := &w.model.offsets[i]; !it.dying {
			it.holder, it.inherited, it.count = "", true, min(it.count, w.model.cfg.MaxDeliveries-1)
		}
	}
	w.follow()
}

func (w *shareWorld) check() {
	w.model.unlock(func(it *shareItem) bool { return !it.until.After(w.now) })
	d, out := w.q.Describe(w.now, 0), 0
	for _, b := range w.partition.batches {
		for offset := b.From; offset < b.To; offset++ {
			it := &w.model.offsets[offset]
			if !it.done && (offset < d.Floor.Next || !w.q.Needs(offset)) {
				w.expect(false, lost, "offset %d, floor %d", offset, d.Floor.Next)
			}
			out += int(bit(!it.done && it.count > 0))
		}
	}
	w.expect(d.Out == out && d.Dropped == w.model.dropped, inexact, "out %d and dropped %d, want %d and %d", d.Out, d.Dropped, out,
		w.model.dropped)
}

// finish lets the locks expire, and accepts everything.
func (w *shareWorld) finish() {
	if w.cheat != stalled {
		w.now = w.now.Add(time.Second)
	}
	w.check()
	for n := 0; n < 10_000 && (w.q.Ready(w.now) || w.q.dying.count > 0); n++ {
		w.reads, w.acks = nil, nil
		w.copyLetters()
		w.read()
		w.acquire()
		for _, sent := range w.acks {
			for i := range sent.ranges {
				sent.ranges[i].Outcome = Ack
			}
			w.send(sent.holder, sent)
		}
	}
	w.check()
	d := w.q.Describe(w.now, 0)
	w.expect(d.Pending == 0 && d.Out == 0 && d.Floor.Next == w.partition.end, stalled, "%+v of %d offsets", d, w.partition.end)
}

package queue

import (
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var (
	seeds     = flag.Int("seeds", 60, "how many seeds the simulation runs")
	firstSeed = flag.Int("first-seed", 0, "the seed that a run of many begins with")
	oneSeed   = flag.Int("seed", -1, "run this seed alone, and print what happens")
)

// The checkers.
const (
	lost       = "a record is lost"
	again      = "delivered after a durable ack"
	twoHolders = "two holders"
	inexact    = "differs from the model"
	stalled    = "stalled"
)

// Goal: a queue keeps its promises whatever workers, the network and the disk do. Method: one loop from one seed has workers
// take and settle, loses and reorders what they say, removes records, and crashes the queue back to its saved rows. Every
// step is compared with a naive model. Then the faults stop, and the queue must finish by its own NextTick.
func TestSeeds(t *testing.T) {
	t.Parallel()
	from, to := *firstSeed, *firstSeed+*seeds
	if *oneSeed >= 0 {
		from, to = *oneSeed, *oneSeed+1
	}
	for seed := from; seed < to; seed++ {
		w := newWorld(seed, "")
		if *oneSeed >= 0 {
			w.log = t.Logf
		}
		if w.run(); len(w.found) > 0 {
			t.Fatalf("%q\nreplay: go test ./partition/queue -run 'TestSeeds$' -v -args -seed %d", w.found, seed)
		}
	}
}

// Goal: a seed can be replayed. Method: two runs have the same hash of all steps and rows.
func TestSeedRepeats(t *testing.T) {
	t.Parallel()
	a, b := newWorld(7, ""), newWorld(7, "")
	a.run()
	if b.run(); a.trace != b.trace {
		t.Fatalf("traces %x and %x", a.trace, b.trace)
	}
}

// Goal: each checker finds what it is there for. Method: the world cheats in the way that the checker is named for.
func TestCheckersFindFaults(t *testing.T) {
	t.Parallel()
	for _, checker := range []string{lost, again, twoHolders, inexact, stalled} {
		found := false
		for seed := 0; seed < 50 && !found; seed++ {
			w := newWorld(seed, checker)
			w.run()
			found = w.found[checker] != ""
		}
		if !found {
			t.Errorf("no seed finds that %s", checker)
		}
	}
}

type world struct {
	rnd   *rand.Rand
	now   time.Time
	cheat string
	found map[string]string
	trace uint32
	log   func(string, ...any)

	src      *records
	q        *Queue
	m        *model
	disk     disk
	saved    *model // as of the disk
	saving   *save
	unsaved  []record.Offset // acknowledged since the last Changes
	network  []Settlement
	letters  []DeadLetter
	sequence uint64

	handled map[record.Offset]bool // by a worker, a dead letter, or left out by the start
	durable map[record.Offset]bool
	holds   map[record.Offset]lease
}

type save struct {
	rows  []state.StateRow
	model *model
	acks  []record.Offset
}

type lease struct {
	count int
	until time.Time
}

func newWorld(seed int, cheat string) *world {
	w := &world{
		rnd: rand.New(rand.NewPCG(uint64(seed), 1)), now: t0, cheat: cheat, found: map[string]string{}, src: recordsOf(20), disk: disk{},
		handled: map[record.Offset]bool{}, durable: map[record.Offset]bool{}, holds: map[record.Offset]lease{},
	}
	cfg := Config{
		Acks: Acks(w.rnd.IntN(3) / 2), AckWait: time.Second, MaxOut: []int{-1, 1, 5, 20}[w.rnd.IntN(4)],
		MaxDeliveries: []int{0, 0, 1, 3}[w.rnd.IntN(4)], DeadLetters: []string{"", "dead"}[w.rnd.IntN(2)],
	}
	if cfg.MaxDeliveries != 1 && w.chance(30) {
		cfg.Backoff = []time.Duration{200 * time.Millisecond, 2 * time.Second}
	}
	w.m = &model{cfg: cfg, retaining: w.chance(50)}
	w.m.follow(w.src)
	begin := Begin{From: record.Offset(w.rnd.IntN(2) * 15)}
	for offset := range begin.From {
		if w.chance(40) {
			begin.Chosen = append(begin.Chosen, offset)
		} else {
			w.m.items[offset].done, w.handled[offset] = true, true
		}
	}
	w.q = New(w.now, cfg, w.src, begin)
	w.q.SetRetaining(w.m.retaining)
	w.disk.save(w.q.Changes())
	w.saved = w.m.clone()
	return w
}

func (w *world) chance(percent int) bool { return w.rnd.IntN(100) < percent }

func (w *world) ms(below int) time.Duration {
	return time.Duration(w.rnd.IntN(below)) * time.Millisecond
}

func (w *world) note(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if w.trace = crc32.Update(w.trace, crc32.IEEETable, []byte(line)); w.log != nil {
		w.log("%v %s", w.now.Sub(t0), line)
	}
}

func (w *world) expect(ok bool, checker, format string, args ...any) {
	if !ok && w.found[checker] == "" {
		w.found[checker] = fmt.Sprintf("at %v: ", w.now.Sub(t0)) + fmt.Sprintf(format, args...)
	}
}

func (w *world) run() {
	steps := []func(){
		w.publish, w.publish, w.remove, w.take, w.take, w.take, w.arrive, w.arrive, w.arrive, w.arrive, w.arrive,
		w.pass, w.pass, w.save, w.save, w.bury, w.rare,
	}
	for range 500 {
		steps[w.rnd.IntN(len(steps))]()
		w.compare()
	}
	w.calm()
}

func (w *world) publish() {
	var notBefore time.Time
	if w.chance(15) {
		notBefore = w.now.Add(w.ms(3000))
	}
	offset := w.src.add(notBefore)
	w.note("publish %d, not before %v", offset, notBefore)
	if w.chance(20) {
		w.src.remove(offset) // it does not pass the filters
	} else if w.cheat != inexact || w.chance(90) {
		w.q.Added(offset)
	}
	w.m.follow(w.src)
}

func (w *world) remove() {
	purge := w.chance(10)
	for more := w.chance(40); more; more = purge && w.chance(70) {
		if e, ok := w.src.Get(record.Offset(w.rnd.IntN(len(w.src.all)))); ok {
			w.note("remove %d", e.Offset)
			if w.src.remove(e.Offset); !purge {
				w.q.Removed(w.now, e.Offset)
			}
		}
	}
	if purge {
		w.q.Resync(w.now)
	}
	w.m.follow(w.src)
}

// deliver takes, and checks what the queue hands out.
func (w *world) deliver(n int) []Delivery {
	now := w.now
	if w.cheat == twoHolders && w.chance(20) {
		now = now.Add(2 * time.Second)
	}
	got, _ := w.q.Take(now, Ask{Records: n, Holder: fmt.Sprint("worker ", w.rnd.IntN(4))})
	w.note("take %d: %v", n, got)
	bare := slices.Clone(got)
	for i, d := range got {
		w.expect(!w.durable[d.Offset], again, "offset %d", d.Offset)
		w.expect(!w.holds[d.Offset].until.After(w.now), twoHolders, "offset %d", d.Offset)
		w.expect(d.Sequence == w.sequence+uint64(i)+1, inexact, "%v behind sequence %d", got, w.sequence)
		w.holds[d.Offset], bare[i].Sequence = lease{d.Count, w.now.Add(w.m.wait(d.Count))}, 0
		if w.m.cfg.DeadLetters == "" && d.Count == w.m.cfg.MaxDeliveries {
			w.handled[d.Offset] = true // it has had all its chances
		}
	}
	want := w.m.take(w.now, n)
	w.expect(slices.Equal(bare, want), inexact, "took %v, want %v", bare, want)
	w.sequence += uint64(len(got))
	return got
}

func (w *world) take() {
	got := w.deliver(1 + w.rnd.IntN(4))
	if w.chance(10) {
		var unsent []Settlement
		for _, d := range got {
			unsent = append(unsent, Settlement{Offset: d.Offset, Outcome: Unsent, Count: d.Count})
		}
		w.settle(unsent...)
		w.expect(w.q.Delivered().Sequence == w.sequence-uint64(len(got)), inexact, "sequences of %v are not given back", got)
		return
	}
	for _, d := range got {
		for said := w.chance(90); said; { // else the delivery is lost
			outcome := []Outcome{Ack, Ack, Ack, Ack, Ack, Later, Later, Working, Working, Reject}[w.rnd.IntN(10)]
			w.network = append(w.network, Settlement{Offset: d.Offset, Outcome: outcome, Count: d.Count, Delay: w.ms(2) * 700})
			said = outcome == Working || w.chance(5)
		}
		if w.cheat == lost && w.chance(10) {
			_ = w.q.Settle(w.now, []Settlement{{Offset: d.Offset}})
		}
	}
}

func (w *world) arrive() {
	if len(w.network) == 0 {
		return
	}
	i := w.rnd.IntN(len(w.network))
	s := w.network[i]
	if w.network = slices.Delete(w.network, i, i+1); w.chance(90) {
		w.settle(s)
	}
}

func (w *world) settle(all ...Settlement) {
	w.note("settle %v", all)
	err := w.q.Settle(w.now, all)
	w.expect(err == nil, inexact, "settle: %v", err)
	for _, s := range all {
		w.m.settle(w.now, s)
		switch {
		case s.Outcome == Ack:
			w.handled[s.Offset], w.unsaved = true, append(w.unsaved, s.Offset)
			for earlier := s.Offset; w.m.cfg.Acks == AckUpTo && earlier >= 0; earlier-- {
				w.handled[earlier] = w.handled[earlier] || !w.m.items[earlier].delayed
			}
		case s.Outcome == Reject:
			w.handled[s.Offset] = w.handled[s.Offset] || w.m.cfg.DeadLetters == ""
		case s.Outcome != Working && s.Count == w.holds[s.Offset].count:
			delete(w.holds, s.Offset)
		}
	}
}

func (w *world) pass() { w.now = w.now.Add(w.ms(400)) }

// save is one try: the rows may not arrive, or the response may not. Then the same rows go again.
func (w *world) save() {
	if w.saving == nil {
		w.saving, w.unsaved = &save{w.q.Changes(), w.m.clone(), w.unsaved}, nil
	}
	arrives := w.chance(80)
	if arrives {
		w.note("save %x", w.saving.rows)
		w.disk.save(w.saving.rows)
		w.saved = w.saving.model
	}
	if arrives && w.chance(80) || w.cheat == again {
		for _, offset := range w.saving.acks {
			w.durable[offset] = true
		}
		if arrives {
			w.saving = nil
		}
	}
}

func (w *world) bury() {
	if w.letters == nil {
		w.letters = w.q.DeadLetters(w.now, 3)
		return
	}
	var err error
	if w.chance(30) {
		err, w.letters = errors.New("no room"), w.letters[:w.rnd.IntN(len(w.letters))]
	}
	w.copied(err)
}

func (w *world) copied(err error) {
	var written []record.Offset
	for _, l := range w.letters {
		written, w.handled[l.Offset] = append(written, l.Offset), true
		w.m.copied(l.Offset)
	}
	w.note("copied %v: %v", written, err)
	w.q.Copied(w.now, written, err)
	w.letters = nil
}

func (w *world) rare() {
	switch n := w.rnd.IntN(10); {
	case n == 0:
		w.m.cfg.PausedUntil = w.now.Add(w.ms(1500))
		w.q.Pause(w.m.cfg.PausedUntil)
	case n == 1:
		_ = w.q.Settle(w.now, []Settlement{{Offset: w.src.End() + record.Offset(w.rnd.IntN(3))}, {Offset: -1}})
	case n < 6:
		w.crash()
	}
}

func (w *world) crash() {
	w.note("crash")
	q, err := w.disk.restore(w.now, w.src)
	if w.expect(err == nil, lost, "restore: %v", err); err != nil {
		return
	}
	w.q, w.m, w.saving, w.unsaved, w.letters = q, w.saved.clone(), nil, nil, nil
	w.q.SetRetaining(w.m.retaining)
	w.m.inherited = true
	w.m.follow(w.src)
	for i := range w.m.items {
		w.m.items[i].mine = false
	}
	clear(w.holds)
}

func (w *world) compare() {
	w.m.tick(w.now)
	d := w.q.Describe(w.now, 1)
	pending, out, redelivered := w.m.counts()
	w.expect(d.Pending == pending && d.Out == out && d.Redelivered == redelivered && d.GivenUp == w.m.givenUp, inexact,
		"%+v, want pending %d, out %d, redelivered %d, given up %d", d, pending, out, redelivered, w.m.givenUp)
	w.expect(w.q.Ready(w.now) == (w.m.next(w.now) >= 0), inexact, "ready, with hold %q", d.Hold)
	done := w.q.Done()
	slices.Sort(done)
	slices.Sort(w.m.done)
	w.expect(slices.Equal(done, w.m.done), inexact, "done %v, want %v", done, w.m.done)
	first := d.Delivered.Next
	for i, it := range w.m.items {
		if offset := record.Offset(i); it.there {
			if w.q.Needs(offset) == it.done {
				w.expect(false, inexact, "needs %d, which is %+v", i, it)
			}
			if !it.done && !it.kept {
				first = min(first, offset)
			}
		}
	}
	w.expect(d.Floor.Next <= first && d.Floor.Sequence <= d.Delivered.Sequence, inexact, "floor %v, but %d is not done", d.Floor, first)
	if d.Out == 0 && d.Pending == 0 {
		w.expect(d.Floor.Next == d.Delivered.Next, inexact, "floor %v behind %v, with nothing to do", d.Floor, d.Delivered)
	}
	w.m.done, w.sequence = nil, d.Delivered.Sequence
}

// calm has one faultless worker go on until the queue says that nothing will happen any more.
func (w *world) calm() {
	for range 10_000 {
		w.compare()
		got := w.deliver(8)
		for _, d := range got {
			w.settle(Settlement{Offset: d.Offset, Count: d.Count})
		}
		if w.letters == nil {
			w.letters = w.q.DeadLetters(w.now, 3)
		}
		if w.letters != nil {
			w.copied(nil)
		} else if len(got) == 0 {
			next := w.q.NextTick(w.now)
			if next.IsZero() || w.cheat == stalled {
				break
			}
			w.now = next
		}
	}
	d := w.q.Describe(w.now, 1)
	w.expect(d.Pending == 0 && d.Out == 0 && w.q.NextTick(w.now).IsZero(), stalled, "%+v", d)
	for _, e := range w.src.all {
		w.expect(e.Bytes == 0 || w.handled[e.Offset] || w.found[stalled] != "", lost, "offset %d", e.Offset)
	}
}

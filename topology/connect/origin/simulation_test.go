package origin_test

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	wheres   = 4
	perWhere = 40
	seeds    = 400
)

// Goal: each record is written once, whatever crashes and overlaps. Method: from a seed, task attempts of up to three tasks take
// turns between any two things that they write. Tasks are placed anew and split anew while their earlier task attempts continue,
// partitions are added, and the topic of every other seed is compacted. A last task attempt reads to the end, and then only
// source offsets may be left of the rows.
func TestEachRecordIsWrittenOnce(t *testing.T) {
	leftOut := 0
	for seed := range uint64(seeds) {
		w := newWorld(seed, "")
		if err := w.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		leftOut += w.leftOut
	}
	if leftOut < seeds {
		t.Errorf("only %d records were left out: the crashes hit nothing", leftOut)
	}
}

// Goal: the simulation finds repeats, and each safeguard is needed. Method: the same seeds with one safeguard left out.
func TestSimulationFindsWhatIsLeftOut(t *testing.T) {
	for _, without := range []string{"read-back", "fence of topics", "fence of rows", "covers", "span before records"} {
		found := false
		for seed := uint64(0); seed < seeds && !found; seed++ {
			w := newWorld(seed, without)
			found = w.run() != nil && w.repeats > 0
		}
		if !found {
			t.Errorf("no repeat was found without the %s", without)
		}
	}
}

type floors map[record.ProducerID]record.ProducerEpoch

func (f floors) over(l origin.Attempt) bool { return l.Epoch < f[l.Producer] }

func (f floors) raise(to floors) {
	for id, epoch := range to {
		f[id] = max(f[id], epoch)
	}
}

// log is a partition, with one record in each batch.
type log struct {
	floors  floors
	batches []record.Batch
	keys    []string
}

type world struct {
	rng       *rand.Rand
	without   string
	compacted bool
	placed    floors
	tasks     int
	rowFloors floors
	rows      []origin.Row
	topic     []*log
	attempts  []func() (struct{}, bool)
	stops     []func()

	written          map[connect.Position]bool
	repeats, leftOut int
	err              error
}

func newWorld(seed uint64, without string) *world {
	return &world{
		rng: rand.New(rand.NewPCG(seed, 1)), without: without, compacted: seed%2 == 1, placed: floors{}, rowFloors: floors{},
		topic: []*log{{floors: floors{}}, {floors: floors{}}}, written: map[connect.Position]bool{},
	}
}

func (w *world) run() error {
	defer func() {
		for _, stop := range w.stops {
			stop()
		}
	}()
	w.split(1 + w.rng.IntN(3))
	for range 500 {
		switch n := w.rng.IntN(200); {
		case n < 3:
			w.split(1 + w.rng.IntN(3))
		case n < 7:
			task := w.rng.IntN(w.tasks)
			w.placed[record.ProducerID(task+1)]++
			w.start(task)
		case n < 8 && len(w.topic) < 5:
			w.topic = append(w.topic, &log{floors: floors{}})
		case n < 16 && w.compacted:
			w.topic[w.rng.IntN(len(w.topic))].compact()
		case len(w.attempts) > 0:
			w.turn(n < 18)
		}
	}
	w.split(1)
	for len(w.attempts) > 0 {
		w.turn(false)
	}
	return w.check()
}

func (w *world) turn(crash bool) {
	i := w.rng.IntN(len(w.attempts))
	if _, goesOn := w.attempts[i](); crash || !goesOn {
		w.attempts = slices.Delete(w.attempts, i, i+1)
	}
}

func (w *world) split(tasks int) {
	w.tasks = tasks
	for task := range 3 {
		w.placed[record.ProducerID(task+1)]++
	}
	for task := range tasks {
		w.start(task)
	}
}

func (w *world) start(task int) {
	id := record.ProducerID(task + 1)
	l := &attempt{world: w, self: origin.Attempt{Producer: id, Epoch: w.placed[id]}, floors: maps.Clone(w.placed)}
	for i := task; i < wheres; i += w.tasks {
		l.wheres = append(l.wheres, "w@"+strconv.Itoa(i))
	}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		l.goOn = func() bool { return yield(struct{}{}) }
		l.live()
	})
	w.attempts, w.stops = append(w.attempts, next), append(w.stops, stop)
}

func (w *world) check() error {
	left := map[string]bool{}
	for _, row := range w.rows {
		if left[string(row.Key)] = true; row.Value == nil {
			delete(left, string(row.Key))
		}
	}
	switch {
	case w.err != nil:
		return w.err
	case w.repeats > 0 || len(w.written) != wheres*perWhere:
		return fmt.Errorf("%d of %d records are written, and %d repeats", len(w.written), wheres*perWhere, w.repeats)
	case len(left) != wheres:
		return fmt.Errorf("rows are left: %v", slices.Sorted(maps.Keys(left)))
	}
	return nil
}

func (p *log) compact() {
	for i, key := range p.keys {
		if slices.Contains(p.keys[i+1:], key) && p.batches[i].Count() > 0 {
			p.batches[i] = p.batches[i].AppendEmptied(nil)
		}
	}
}

// attempt does what the runner does. Its steps report whether it continues.
type attempt struct {
	*world
	self    origin.Attempt
	floors  floors
	wheres  []string
	goOn    func() bool
	at      map[string]connect.Position
	ledger  *origin.Ledger
	already *origin.Written
}

func (l *attempt) live() {
	if !l.takeOver() {
		return
	}
	for slices.ContainsFunc(l.wheres, func(where string) bool { return l.at[where].At[0] < perWhere }) {
		if !l.load() || l.rng.IntN(3) == 0 && !l.save() {
			return
		}
		if l.rng.IntN(10) == 0 {
			l.ledger.Rest()
		}
	}
	l.ledger.Close()
	l.save()
}

func (l *attempt) takeOver() bool {
	if l.rowFloors.over(l.self) {
		return false
	}
	if l.without != "fence of rows" {
		l.rowFloors.raise(l.floors)
	}
	if !l.goOn() {
		return false
	}
	book := origin.NewBook()
	for _, row := range l.rows {
		l.fail(book.Apply(row))
	}
	r := book.Recover(l.floors.over)
	for _, t := range r.Trails {
		t.Compacted = l.compacted
		open := t.To == nil
		for p := range t.From {
			if !l.goOn() {
				return false
			}
			if open {
				if l.without != "fence of topics" {
					l.topic[p].floors.raise(floors{t.Attempt.Producer: l.floors[t.Attempt.Producer]})
				}
				t.To = append(t.To, record.Offset(len(l.topic[p].batches)))
			}
			for _, b := range l.topic[p].batches {
				if l.without != "read-back" {
					l.fail(r.See(t, record.Partition(p), b))
				}
			}
		}
	}
	var rows []origin.Row
	l.at = book.Positions
	l.already, l.ledger, rows = r.Finish(l.self)
	return l.write(rows)
}

func (l *attempt) fail(err error) {
	if l.err == nil {
		l.err = err
	}
}

// load writes some records, each partition's in their order.
func (l *attempt) load() bool {
	var moves origin.Moves
	n := len(l.topic)
	lanes := make([][]connect.Position, n)
	for range 1 + l.rng.IntN(6) {
		where := l.wheres[l.rng.IntN(len(l.wheres))]
		p := connect.Position{Where: where, At: connect.Mark{l.at[where].At[0] + 1}}
		if p.At[0] > perWhere {
			continue
		}
		among := func(n int) record.Partition { return record.PartitionFor([]byte(keyOf(p)), n) }
		if l.already.Has(&p) || l.without != "covers" && l.already.Covers(&p, "t", among) {
			l.leftOut++
		} else {
			lanes[among(n)] = append(lanes[among(n)], p)
		}
		l.at[where] = p
		moves.Add(p)
		l.already.Pass(&p)
	}
	if !l.ledger.Knows("t", "id", n) {
		span := origin.Span{ID: "id"}
		for _, p := range l.topic[:n] {
			span.From = append(span.From, record.Offset(len(p.batches)))
		}
		if l.ledger.Begin("t", span); l.without != "span before records" && !l.save() {
			return false
		}
	}
	for _, p := range l.rng.Perm(n) {
		for _, at := range lanes[p] {
			if !l.goOn() || l.topic[p].floors.over(l.self) {
				return false
			}
			l.append(l.topic[p], at)
			l.ledger.Wrote("t", record.Partition(p), record.Offset(len(l.topic[p].batches)))
		}
	}
	l.ledger.Move(&moves)
	return true
}

func keyOf(p connect.Position) string { return p.Where + strconv.Itoa(int(p.At[0]%3)) }

func (l *attempt) append(to *log, at connect.Position) {
	if l.written[at] {
		l.repeats++
	}
	l.written[at] = true
	b := batchOf(l.self, record.Offset(len(to.batches)), at)
	to.batches, to.keys = append(to.batches, b), append(to.keys, keyOf(at))
}

func batchOf(by origin.Attempt, base record.Offset, all ...connect.Position) record.Batch {
	var b record.Builder
	stamper := origin.Stamper{Connector: "c"}
	for _, at := range all {
		if err := b.Append(&record.Record{Headers: []record.Header{{Key: origin.Header, Value: stamper.Stamp(&at)}}}); err != nil {
			panic(err)
		}
	}
	b.Stamp(by.Producer, by.Epoch, 0)
	batch := record.Batch(b.Frame())
	batch.SetBaseOffset(base)
	return batch
}

func (l *attempt) save() bool {
	rows, acked := l.ledger.Rows()
	if !l.write(rows) {
		return false
	}
	for _, p := range acked {
		for ; p.At[0] > 0; p.At[0]-- {
			if !l.written[p] {
				l.fail(fmt.Errorf("%v is acknowledged and not written", p))
			}
		}
	}
	return true
}

// write may end after any row.
func (l *attempt) write(rows []origin.Row) bool {
	for _, row := range rows {
		if !l.goOn() || l.rowFloors.over(l.self) {
			return false
		}
		l.rows = append(l.rows, row)
	}
	return true
}

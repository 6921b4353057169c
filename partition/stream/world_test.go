package stream

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// world is what lies around a core, in one loop and from one seed: a log, rows, and time.
type world struct {
	rand     *rand.Rand
	now      time.Time
	events   []event
	settings Settings

	log       []logged // by offset
	start     record.Offset
	committed record.Offset
	openAt    record.Offset // of the transaction; -1: none
	term      int
	arrives   time.Time // the newest append, at the replica

	rows    map[string][]byte
	opened  *life // the newest that has loaded them
	number  uint64
	letters []Letter

	life    *life
	lossy   bool // answers and requests get lost
	entries bool // a new leader keeps or drops each append as a whole, as the real log does
	eager   bool // a fetch gets all there is
	defect  defect
	refusal error // of all saves

	appends, saves int

	copying func(*life, Effects) // carries out the effects of a mirror or of sources
}

// defect is a fault of the world that a checker must find.
type defect string

type event struct {
	at time.Time
	do func()
}

type logged struct {
	record.Record
	marker, inTransaction, aborted, compacted bool
	continues                                 bool // the append of the record before it
}

func (l *logged) visible() bool { return !l.marker && !l.aborted }

// life is one incarnation: a core with its shell.
type life struct {
	*Core
	term    int
	view    View // that a deposed one goes on seeing
	inbox   []Input
	asked   map[ReqID]func(any)
	lastReq ReqID
	wake    time.Time
	fetch   *Fetch
	idle    bool
	over    bool
}

const patience = 5 * time.Second

var errLost = fault.New(fault.RequestTimedOut, "lost")

func settingsOf(s *config.Stream) Settings {
	return Settings{Stream: s, Prefix: "s.", Limits: index.LimitsOf(&config.Topic{Stream: s}), MaxBatchBytes: 1 << 20, StoresRollups: true}
}

func newWorld(seed uint64, s *config.Stream) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1e9, 0), settings: settingsOf(s), openAt: -1, rows: map[string][]byte{}}
	w.begin()
	return w
}

func (w *world) at(t time.Time, do func()) {
	i := sort.Search(len(w.events), func(i int) bool { return w.events[i].at.After(t) })
	w.events = slices.Insert(w.events, i, event{t, do})
}

func (w *world) delay() time.Duration { return time.Duration(1+w.rand.IntN(3000)) * time.Microsecond }

func (w *world) soon(do func()) { w.at(w.now.Add(w.delay()), do) }

func (w *world) lost() bool { return w.lossy && w.rand.IntN(12) == 0 }

// run lets time pass, until done says so; done may be nil.
func (w *world) run(d time.Duration, done func() bool) {
	until := w.now.Add(d)
	for len(w.events) > 0 && !w.events[0].at.After(until) {
		if done != nil && done() {
			return
		}
		e := w.events[0]
		if w.events = w.events[1:]; e.at.After(w.now) {
			w.now = w.now.Add(e.at.Sub(w.now)) // keeps a step of the wall clock
		}
		e.do()
	}
	if done == nil || !done() {
		w.now = until
	}
}

func (w *world) begin() {
	w.life = &life{Core: New(Config{Name: "s/0", Settings: w.settings}), term: w.term, asked: map[ReqID]func(any){}}
	w.give(w.life, Tick{})
}

// end ends an incarnation. What it has sent goes on.
func (w *world) end(l *life) {
	l.over = true
	for _, req := range slices.Sorted(maps.Keys(l.asked)) {
		l.asked[req](fault.New(fault.NotLeader, "the life has ended"))
	}
	clear(l.asked)
}

func (w *world) restart() {
	w.end(w.life)
	w.begin()
}

// depose begins a new term, and returns the old incarnation, which does not know.
func (w *world) depose() *life {
	old := w.life
	old.view = w.viewOf(old)
	w.term++
	keep := int(w.committed) + w.rand.IntN(len(w.log)-int(w.committed)+1)
	for w.entries && keep < len(w.log) && w.log[keep].continues {
		keep--
	}
	if w.defect == "log loses its tail" && w.openAt < 0 {
		keep = max(int(w.start), keep-3)
	}
	if w.openAt < 0 {
		w.log = w.log[:keep]
	}
	w.committed = record.Offset(len(w.log))
	w.begin()
	return old
}

func (w *world) stable() record.Offset {
	if w.openAt >= 0 {
		return min(w.openAt, w.committed)
	}
	return w.committed
}

func (w *world) viewOf(l *life) View {
	if l.term != w.term {
		return l.view
	}
	return View{
		Leads: true, Open: w.stable() < w.committed, LogStart: w.start, LastStable: w.stable(), HighWatermark: w.committed,
		End: record.Offset(len(w.log)),
	}
}

func (w *world) configure(s Settings) {
	w.settings = s
	w.give(w.life, Configure{s})
}

// send asks an incarnation, and has done called with the response or the error.
func (w *world) send(l *life, body any, done func(any)) ReqID {
	if l.over {
		done(fault.New(fault.NotLeader, "the life has ended"))
		return 0
	}
	l.lastReq++
	l.asked[l.lastReq] = done
	view := w.viewOf(l)
	if w.defect == "views are old" {
		view.LastStable, view.End = 0, 0
	}
	w.give(l, Request{Req: l.lastReq, Body: body, Deadline: w.now.Add(patience), View: view})
	return l.lastReq
}

// ask waits for the response; nil if none comes.
func (w *world) ask(body any) (answer any) {
	w.send(w.life, body, func(a any) { answer = a })
	w.run(patience, func() bool { return answer != nil })
	return answer
}

func (w *world) give(l *life, in Input) {
	if l.inbox = append(l.inbox, in); len(l.inbox) == 1 {
		w.at(w.now.Add(w.delay()/4), func() { w.step(l) })
	}
}

func (w *world) step(l *life) {
	if l.over {
		return
	}
	inputs := l.inbox
	l.inbox = nil
	e := l.Step(w.now, inputs...)
	for _, r := range e.Replies {
		done := l.asked[r.Req]
		must(done != nil, fmt.Sprintf("request %d is answered twice", r.Req))
		delete(l.asked, r.Req)
		done(r.Answer)
	}
	if l.idle = e.Idle; e.Stop != nil {
		if w.end(l); l == w.life {
			w.begin()
		}
		return
	}
	w.act(l, e)
	if wake := e.Wake; !wake.Equal(l.wake) && w.defect != "timers never ring" {
		if l.wake = wake; !wake.IsZero() {
			w.at(wake, func() {
				if l.wake.Equal(wake) {
					l.wake = time.Time{}
					w.give(l, Tick{})
				}
			})
		}
	}
}

func (w *world) act(l *life, e Effects) {
	if w.copying != nil {
		w.copying(l, e)
	}
	for _, a := range e.Appends {
		w.appends++
		if w.arrives.Before(w.now) || w.defect == "appends overtake" {
			w.arrives = w.now
		}
		if w.arrives = w.arrives.Add(w.delay() / 4); w.lost() {
			w.arrives = w.arrives.Add(30 * time.Millisecond)
		}
		w.append(l, a)
	}
	if e.Load {
		w.soon(func() { w.load(l) })
	}
	if e.Save != nil {
		w.saves++
		w.save(l, *e.Save)
	}
	if e.Recall && l.fetch != nil {
		l.fetch = nil
		w.give(l, Fetched{View: w.viewOf(l)})
	}
	if e.Fetch != nil {
		l.fetch = e.Fetch
		w.soon(w.feed)
	}
	if e.Read != nil {
		w.soon(func() { w.give(l, Read(w.fetchFor(l, e.Read.From))) })
	}
	if e.Trim > 0 {
		w.soon(func() {
			if l.term == w.term {
				w.start = max(w.start, e.Trim)
			}
			w.give(l, Trimmed{Err: w.maybe(errLost)})
		})
	}
	for _, b := range e.Buries {
		w.soon(func() {
			err := w.maybe(errLost)
			if err == nil {
				w.letters = append(w.letters, b.Letters...)
			}
			w.give(l, Buried{Token: b.Token, Err: err})
		})
	}
}

func (w *world) maybe(err error) error {
	if w.lost() {
		return err
	}
	return nil
}

// append may tell of a time-out before the append has even arrived.
func (w *world) append(l *life, a Append) {
	answer := func(base record.Offset, err error) {
		w.soon(func() { w.give(l, Appended{Token: a.Token, Base: base, Err: err}) })
	}
	if w.lost() {
		answer(0, errLost)
		if answer = func(record.Offset, error) {}; w.rand.IntN(3) == 0 {
			return
		}
	}
	w.at(w.arrives, func() {
		switch end := record.Offset(len(w.log)); {
		case l.term != w.term:
			answer(0, fault.New(fault.FencedLeaderEpoch, "the term is over"))
		case a.ExpectEnd != nil && *a.ExpectEnd != end && w.defect != "appends are not guarded":
			answer(0, fault.New(fault.ConditionFailed, "the log %w", record.EndsAt(end)))
		case w.defect == "appends lose their first record":
			w.write(decode(a.Frame)[1:], func(err error) { answer(end, err) })
		default:
			w.write(decode(a.Frame), func(err error) { answer(end, err) })
		}
	})
}

func decode(frame []byte) (records []logged) {
	err := eachRecord([][]byte{frame[state.FrameRoom:]}, func(r *record.Record) {
		records = append(records, logged{Record: *r, continues: len(records) > 0})
		records[len(records)-1].Headers = slices.Clone(r.Headers)
	}, func(b record.Batch) { must(b.Check() == nil, "a batch is damaged") })
	must(err == nil, "the frame has no batches")
	return records
}

// write appends records, and commits them a little later.
func (w *world) write(records []logged, done func(error)) {
	for _, r := range records {
		r.Offset = record.Offset(len(w.log))
		if r.TimestampMs == 0 {
			r.TimestampMs = w.now.UnixMilli()
		}
		w.log = append(w.log, r)
	}
	end, term := record.Offset(len(w.log)), w.term
	w.soon(func() {
		if term != w.term {
			done(fault.New(fault.NotLeader, "the term is over"))
			return
		}
		w.committed = max(w.committed, end)
		w.soon(w.feed)
		done(nil)
	})
}

// produce is another gateway.
func (w *world) produce(key string, inTransaction bool) {
	w.produceRecord(record.Record{Key: []byte(key), Value: []byte("foreign")}, inTransaction)
}

func (w *world) produceRecord(r record.Record, inTransaction bool) {
	if inTransaction && w.openAt < 0 {
		w.openAt = record.Offset(len(w.log))
	}
	w.write([]logged{{Record: r, inTransaction: inTransaction}}, func(error) {})
}

func (w *world) endTransaction(abort bool) {
	if w.openAt < 0 {
		return
	}
	for i := int(w.openAt); i < len(w.log); i++ {
		w.log[i].aborted = abort && w.log[i].inTransaction
	}
	w.write([]logged{{marker: true}}, func(error) {})
	w.openAt, w.committed = -1, record.Offset(len(w.log))
}

// feed answers the fetch that waits.
func (w *world) feed() {
	l := w.life
	if l.fetch == nil || l.fetch.From >= w.stable() || w.defect == "fetches hang" {
		return
	}
	from := l.fetch.From
	l.fetch = nil
	w.give(l, w.fetchFor(l, from))
}

func (w *world) fetchFor(l *life, from record.Offset) Fetched {
	in := Fetched{View: w.viewOf(l), Err: w.maybe(errLost)}
	if from < w.start {
		in.Err = fault.New(fault.OffsetOutOfRange, "the log starts later")
	}
	most := 1 + w.rand.IntN(40)
	if w.eager {
		most = len(w.log)
	}
	for o := max(w.start, from-1); in.Err == nil && o < w.stable() && len(in.Batches) <= most; o++ {
		if r := w.log[o]; !r.aborted && !r.compacted && (w.defect != "fetches skip records" || o%7 != 3) {
			in.Batches = append(in.Batches, w.batchOf(r))
		}
	}
	return in
}

func (w *world) batchOf(r logged) []byte {
	var b record.Builder
	if w.defect == "the log forgets headers" {
		r.Headers = nil
	}
	must(b.Append(&r.Record) == nil, "a record does not fit")
	batch := record.Batch(b.Frame())
	if r.marker {
		batch = record.Marker{}.Frame(0, r.TimestampMs)
	}
	batch.SetBaseOffset(r.Offset)
	return batch
}

func (w *world) load(l *life) {
	in := Loaded{View: w.viewOf(l), Err: w.maybe(errLost)}
	if l != w.life {
		in.Err = fault.New(fault.FencedLeaderEpoch, "a later life has begun")
	} else if in.Err == nil {
		w.opened, w.number, in.Rows = l, 0, rowsOf(w.rows)
	}
	w.give(l, in)
}

// save may tell of a time-out, and arrive after later ones.
func (w *world) save(l *life, s Save) {
	answer, delay := func(err error) { w.soon(func() { w.give(l, Saved{Err: err}) }) }, w.delay()
	if w.lost() {
		answer(errLost)
		answer, delay = func(error) {}, 40*delay
	}
	w.at(w.now.Add(delay), func() {
		switch {
		case l != w.opened && w.defect == "rows are not fenced":
			answer(nil)
		case l != w.opened:
			answer(fault.New(fault.FencedLeaderEpoch, "a later life has begun"))
		case w.refusal != nil:
			answer(w.refusal)
		case s.Sequence < w.number:
		default:
			w.number = s.Sequence
			for _, row := range s.Rows {
				if w.rows[string(row.Key)] = row.Value; row.Value == nil || w.defect == "the index's rows are lost" && row.Key[0] == keyIndex {
					delete(w.rows, string(row.Key))
				}
			}
			answer(nil)
		}
	})
}

// proposal makes a record of the subject s.<key>; headers are names and values in turn.
func proposal(key, value string, headers ...string) Proposal {
	p := Proposal{Record: record.Record{Key: []byte(key), Value: []byte(value)}}
	for pair := range slices.Chunk(headers, 2) {
		p.Record.Headers = append(p.Record.Headers, record.Header{Key: pair[0], Value: []byte(pair[1])})
	}
	return p
}

func withID(key, id string) Proposal { return proposal(key, "v", nats.HeaderMsgID, id) }

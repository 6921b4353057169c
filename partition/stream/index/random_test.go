package index

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var seeds = flag.Int("index-seeds", 40, "how many random histories TestAgainstModel goes through")

// Goal: an index answers as a list does, whatever happens, and also after it was made again of its rows, of a log that was cut
// and compacted meanwhile, and of any older cache or none. Method: random operations on both, and random requests after each.
func TestAgainstModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*seeds) {
		if err := play(seed, nil); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// Goal: the comparison finds a checkpoint that lacks something. Method: lose its chunks, or its head.
func TestModelFindsLostRows(t *testing.T) {
	t.Parallel()
	for _, key := range []byte{chunkPrefix, headKey} {
		found := false
		for seed := uint64(0); seed < 20 && !found; seed++ {
			found = play(seed, func(row state.StateRow) bool { return row.Key[0] == key }) != nil
		}
		if !found {
			t.Errorf("rows %c are lost, and nobody notices", key)
		}
	}
}

// history is an index with all that is around it, and the model.
type history struct {
	rng     *rand.Rand
	x       *Index
	m       model
	nowMs   int64
	log     []*known
	start   record.Offset
	rows    map[string][]byte
	lose    func(state.StateRow) bool
	disks   []*disk // the last is in use
	filters []*Filter
	heard   map[record.Offset]string
	wrong   error
	stride  int // the most offsets between two records
	calm    int // how much rarer than usual all but adding is
}

var someFilters = [][]string{nil, {"s.a.0"}, {"s.b.1", "s.c.2", "s.none"}, {"s.a.*"}, {"s.*.3", "s.c.>", "s.a.1"}, {"*"}, {"s.>"}}

func play(seed uint64, lose func(state.StateRow) bool) error {
	h := &history{rng: rand.New(rand.NewPCG(seed, 1)), nowMs: noon.UnixMilli(), rows: map[string][]byte{}, lose: lose, disks: []*disk{{}}}
	h.stride, h.calm = pick(h, 1, 40, 3000, 3000, 50_000), pick(h, 1, 1, 6)
	h.m.limits = h.someLimits()
	h.m.limits.DuplicateWindow = pick(h, 0, 3*time.Second)
	for _, subjects := range someFilters {
		h.filters = append(h.filters, NewFilter(subjects...))
	}
	h.rebuild()
	for step := 0; step < 400; step++ {
		what := h.step()
		if h.ask(); h.wrong != nil {
			return fmt.Errorf("step %d, %s: %w", step, what, h.wrong)
		}
	}
	return nil
}

func pick[T any](h *history, of ...T) T { return of[h.rng.IntN(len(of))] }

func (h *history) now() time.Time { return time.UnixMilli(h.nowMs) }

func (h *history) same(what string, got, want any) {
	if g, w := fmt.Sprint(got), fmt.Sprint(want); g != w && h.wrong == nil {
		h.wrong = fmt.Errorf("%s is %.300s, want %.300s", what, g, w)
	}
}

func (h *history) Added(o record.Offset, subject string) {
	h.same("what was added twice", h.heard[o], "")
	h.heard[o] = subject
}

func (h *history) Removed(o record.Offset, subject string) {
	h.same("the subject of what is removed", subject, h.heard[o])
	delete(h.heard, o)
	h.x.Next(h.filters[3], 0) // observers may read
}

func (h *history) someLimits() Limits {
	return Limits{
		MaxRecords: pick[int64](h, 0, 0, 0, 5, 60), MaxBytes: pick[int64](h, 0, 0, 0, 300, 6000), MaxPerSubject: pick[int64](h, 0, 0, 1, 3),
		AllowRollup: pick(h, true, false), AllowTTL: pick(h, true, false),
		MaxAge: pick(h, 0, 0, 8*time.Second), DuplicateWindow: h.m.limits.DuplicateWindow,
	}
}

// someOffset is mostly that of a record, or next to one.
func (h *history) someOffset() record.Offset {
	if len(h.m.live) == 0 || h.rng.IntN(4) == 0 {
		return record.Offset(h.rng.Int64N(int64(h.m.end) + 2))
	}
	return pick(h, h.m.live...).Offset + pick[record.Offset](h, 0, 0, 1)
}

func (h *history) step() string {
	h.nowMs += h.rng.Int64N(100)
	switch n := h.rng.IntN(100 * h.calm); {
	case n < 8:
		o := h.someOffset()
		h.same("Remove", h.x.Remove(o), h.m.remove(func(k *known) bool { return k.Offset == o }) == 1)
		return "remove"
	case n < 10:
		i, before, keep := h.rng.IntN(len(someFilters)), pick(h, 0, h.someOffset()), pick[int64](h, 0, 2, 20)
		went, _ := h.x.Purge(h.filters[i], before, keep)
		h.same("Purge", went, h.m.purge(someFilters[i], before, keep))
		return "purge"
	case n < 12:
		h.m.limits = h.someLimits()
		h.m.enforce()
		h.x.SetLimits(h.m.limits)
		return "limits"
	case n < 18:
		h.expire()
		return "expire"
	case n < 21:
		h.m.end += record.Offset(h.rng.IntN(h.stride + 1))
		h.x.Advance(h.m.end)
		return "advance"
	case n < 23:
		h.trim()
		return "trim"
	case n < 25:
		h.save()
		return "save"
	case n < 28:
		d := h.disks[len(h.disks)-1]
		h.disks, d.full = slices.Insert(h.disks, 0, d.copy()), h.rng.IntN(3) == 0
		return "copy the cache"
	case n >= 96*h.calm+3*(h.calm-1):
		if h.x.Unsaved() {
			h.save()
		}
		h.compact()
		h.rebuild()
		return "rebuild"
	}
	h.add()
	return "add"
}

func (h *history) add() {
	k := &known{Record: record.Record{
		Offset: h.m.end + record.Offset(pick(h, 0, h.rng.IntN(h.stride))), TimestampMs: h.nowMs - pick[int64](h, 0, 0, 0, 700),
		Key: []byte(pick(h, "a.", "a.", "b.", "c.") + strconv.Itoa(h.rng.IntN(4))), Value: make([]byte, h.rng.IntN(90)),
	}}
	header := func(key, value string) { k.Headers = append(k.Headers, record.Header{Key: key, Value: []byte(value)}) }
	switch n := h.rng.IntN(100); {
	case n < 15:
		k.id, k.TimestampMs = "id"+strconv.Itoa(h.rng.IntN(8)), h.nowMs
		header(nats.HeaderMsgID, k.id)
	case n < 19:
		k.rollup = pick(h, "sub", "sub", "sub", "sub", "sub", "all")
		header(nats.HeaderRollup, k.rollup)
	case n < 25:
		k.ttlMs = 1500
		header(record.HeaderTTL, "1.5s")
	case n < 31:
		k.natsTTLMs, k.delayMs = 2000, 60_000
		header(nats.HeaderTTL, "2")
		header(record.HeaderDelay, "1m")
	case n < 34:
		k.immortal = true
		header(nats.HeaderTTL, "never")
	case n < 37:
		k.Key = pick(h, nil, []byte("no subject"))
	}
	k.subject = string(nats.AppendSubject(nil, "s.", k.Key))
	h.log = append(h.log, k)
	h.m.add(h.nowMs, k)
	h.x.Add(h.now(), &k.Record)
}

func (h *history) expire() {
	due, ok := h.x.NextExpiry()
	before := len(h.m.live)
	h.m.expire(h.nowMs)
	h.same("an expiry that was not announced", len(h.m.live) < before && (!ok || due.After(h.now())), false)
	h.x.Expire(h.now())
	due, ok = h.x.NextExpiry()
	h.same("an expiry in the past", ok && !due.After(h.now()), false)
}

// trim moves the log start as the stream does, or further as retention does.
func (h *history) trim() {
	to := h.x.Keep()
	if h.m.limits.DuplicateWindow == 0 && h.rng.IntN(3) == 0 {
		to = min(h.someOffset(), h.m.end)
	}
	h.start = max(h.start, to)
	before := func(k *known) bool { return k.Offset < h.start }
	h.log = slices.DeleteFunc(h.log, before)
	h.same("records lost at Keep", h.m.remove(before) > 0 && to == h.x.Keep(), false)
	h.x.Trim(h.start)
}

// compact takes of each subject the oldest records out of the log, as far as they are superseded and removed.
func (h *history) compact() {
	newer, stop, end := map[string]int64{}, map[string]bool{}, h.someOffset()
	for _, k := range h.log {
		newer[k.subject]++
	}
	h.log = slices.DeleteFunc(h.log, func(k *known) bool {
		newer[k.subject]--
		most := h.m.limits.MaxPerSubject
		stop[k.subject] = stop[k.subject] || most == 0 || newer[k.subject] < most || k.Offset >= end || k.id != "" || h.x.Has(k.Offset)
		return !stop[k.subject]
	})
}

func (h *history) save() {
	rows := h.x.Changes()
	if h.lose != nil {
		rows = slices.DeleteFunc(rows, h.lose)
	}
	apply(h.rows, rows)
}

func (h *history) rebuild() {
	d := pick(h, h.disks[len(h.disks)-1], h.disks[len(h.disks)-1], pick(h, h.disks...), &disk{}).copy()
	h.disks = append(h.disks, d)
	o := Options{Prefix: "s.", Limits: h.m.limits, Start: h.start, End: h.m.end, MemoryBytes: pick(h, 1, 0)}
	if h.rng.IntN(6) > 0 {
		o.Open = d.open
	}
	x, err := New(o, rowsOf(h.rows))
	h.same("New", err, nil)
	h.x, h.heard = x, map[record.Offset]string{}
	x.Observe(h)
	for rest := h.log; x.End() < h.m.end; {
		if x.Load(h.now()) {
			continue
		}
		for len(rest) > 0 && rest[0].Offset < x.End() {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			x.Advance(h.m.end)
		} else if next := x.End() - x.End()%blockOffsets + blockOffsets; next <= rest[0].Offset && h.rng.IntN(4) > 0 {
			x.Advance(next)
		} else {
			x.Add(h.now(), &rest[0].Record)
		}
	}
	x.SetLimits(h.m.limits)
	h.expire()
}

func (h *history) ask() {
	x, m := h.x, &h.m
	h.same("Err", x.Err(), nil)
	h.same("records, bytes, first, end, heard of", []any{x.Records(), x.Bytes(), x.First(), x.End(), len(h.heard)},
		[]any{len(m.live), m.bytes(), m.first(), m.end, len(m.live)})
	for _, k := range m.live {
		if !x.Has(k.Offset) || h.heard[k.Offset] != k.subject {
			h.same("a record that is missing", k.Offset, nil)
		}
	}
	i, from := h.rng.IntN(len(someFilters)), h.someOffset()
	switch h.rng.IntN(4) {
	case 0, 1:
		h.askFrom(i, from)
	case 2:
		h.askSubjects(i)
	default:
		h.askRest()
	}
}

func (h *history) askFrom(i int, from record.Offset) {
	passing, want := h.m.passing(someFilters[i], from), Entry{}
	if len(passing) > 0 {
		k := passing[0]
		want = Entry{
			Offset: k.Offset, Subject: k.subject, Bytes: len(k.subject) + nats.HeaderBytes(k.Headers) + len(k.Value),
			Stored: k.stored(), Time: time.UnixMilli(k.TimestampMs),
		}
		if k.delayMs > 0 {
			want.NotBefore = time.UnixMilli(k.TimestampMs + k.delayMs)
		}
	}
	if got, ok := h.x.Next(h.filters[i], from); got != want || ok != (len(passing) > 0) {
		h.same("Next", []any{got, ok}, want)
	}
	h.same("Count", h.x.Count(h.filters[i], from), len(passing))
}

func (h *history) askSubjects(i int) {
	page, lasts := h.m.subjects(someFilters[i])
	last, ok := h.x.Last(h.filters[i])
	h.same("Last", ok && last == lasts[len(lasts)-1], len(lasts) > 0)
	skip := h.rng.IntN(3)
	got, matching, err := h.x.Subjects(h.filters[i], skip, 4)
	h.same("Subjects", []any{got, matching, err}, []any{page[min(skip, len(page)):min(skip+4, len(page))], len(page), nil})
	if len(page) == 0 {
		return
	}
	subject := pick(h, page...).Subject
	of := h.m.passing([]string{subject}, 0)
	n, last := h.x.Subject(subject)
	h.same("Subject", []any{n, last, h.x.OldestBytes(subject)}, []any{len(of), of[len(of)-1].Offset, of[0].stored()})
	offsets, _ := h.x.LastPerSubject(h.filters[i])
	h.same("LastPerSubject", offsets, lasts)
}

func (h *history) askRest() {
	x, m := h.x, &h.m
	h.same("subjects", x.Totals().Subjects, len(m.counts(nil)))
	id := "id" + strconv.Itoa(h.rng.IntN(8))
	h.same("Duplicate", fmt.Sprint(x.Duplicate(h.now(), []byte(id))), fmt.Sprint(m.duplicate(h.nowMs, id)))
	if len(h.log) > 0 {
		k := h.log[len(h.log)-1]
		h.same("the last id and time", []any{x.LastID(), x.Totals().LastTime.UnixMilli()}, []any{k.id, k.TimestampMs})
	}
	ms, first := h.nowMs-h.rng.Int64N(5000), m.end
	if i := slices.IndexFunc(m.live, func(k *known) bool { return k.TimestampMs >= ms }); i >= 0 {
		first = m.live[i].Offset
	}
	h.same("FirstAt", x.FirstAt(time.UnixMilli(ms)), first)
	var removed []record.Offset
	for o := m.first(); o < m.end && len(removed) < 20; o++ {
		if h.heard[o] == "" {
			removed = append(removed, o)
		}
	}
	h.same("Removed", x.Removed(20), removed)
}

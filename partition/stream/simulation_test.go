package stream

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	seeds     = flag.Uint64("seeds", 48, "how many seeds the simulation runs")
	firstSeed = flag.Uint64("first-seed", 0, "the seed that it begins with")
)

// The checkers.
const (
	lostPublish  = "an acknowledged publish is lost"
	doubled      = "a message id is stored twice"
	condition    = "a condition was decided wrongly"
	redelivered  = "a record is delivered after its durable acknowledgement"
	returned     = "a removed record is back"
	wrongCount   = "a count is wrong"
	staleAnswer  = "an answer misses what was stable before the question"
	stalled      = "something stalls"
	outOfOrder   = "publishes have changed their order"
	keysInPlay   = 4
	simulatedOps = 250
)

// kinds are the streams that seeds take in turn.
var kinds = []config.Stream{
	{},
	{MaxPerSubject: 1},
	{MaxPerSubject: 3},
	{MaxRecords: 20},
	{Retention: config.RetainWork},
	{Retention: config.RetainInterest},
	withMarkers(config.Stream{MaxPerSubject: 1}),
	withMarkers(config.Stream{MaxPerSubject: 3}),
}

func kindOf(seed uint64) *config.Stream { return &kinds[seed%uint64(len(kinds))] }

// simulation is clients in a world with faults, and what they have heard.
type simulation struct {
	*world
	kind     config.Stream
	filters  map[string][]string // of the queues
	findings map[string]string   // the first of each checker

	proposals map[string]Proposal // by value
	stored    map[string]uint64
	newest    map[*life]int // the number of the publish that was answered with the highest sequence
	highest   map[*life]uint64
	sent      int
	open      int // requests

	held    map[string][]record.Offset
	settled map[taken]bool // an acknowledgement was sent
	acked   map[taken]bool // and answered as durable
	removes map[record.Offset]bool
	removed map[record.Offset]bool
	deposed *life
}

type taken struct {
	queue  string
	offset record.Offset
}

func simulate(seed uint64, d defect) map[string]string {
	kind := *kindOf(seed)
	kind.DuplicateWindow = time.Hour
	s := &simulation{
		world: newWorld(seed, &kind), kind: kind, findings: map[string]string{},
		filters:   map[string][]string{"a": {"s.0", "s.1"}, "b": {"s.2", "s.3"}},
		proposals: map[string]Proposal{}, stored: map[string]uint64{}, newest: map[*life]int{}, highest: map[*life]uint64{},
		held: map[string][]record.Offset{}, settled: map[taken]bool{}, acked: map[taken]bool{},
		removes: map[record.Offset]bool{}, removed: map[record.Offset]bool{},
	}
	if kind.Retention != config.RetainWork {
		s.filters["b"] = []string{"s.*"}
	}
	for _, name := range []string{"a", "b"} {
		s.ask(PutQueue{Name: name, Config: queue.Config{Filters: s.filters[name], AckWait: 200 * time.Millisecond, MaxOut: 30}})
	}
	s.lossy, s.defect = true, d
	for range simulatedOps {
		s.operate()
		s.run(s.delay()*time.Duration(s.rand.IntN(6)), nil)
	}
	s.finish()
	return s.findings
}

func (s *simulation) check(ok bool, checker, format string, args ...any) {
	if !ok && s.findings[checker] == "" {
		s.findings[checker] = fmt.Sprintf(format, args...)
	}
}

func (s *simulation) request(l *life, body any, done func(any)) ReqID {
	s.open++
	return s.send(l, body, func(answer any) {
		s.open--
		done(answer)
	})
}

func (s *simulation) key() string { return fmt.Sprint(s.rand.IntN(keysInPlay)) }

func (s *simulation) queueName() string { return string(rune('a' + s.rand.IntN(2))) }

func (s *simulation) operate() {
	if s.kind.Marks() && s.rand.IntN(5) == 0 {
		s.writeBrief()
	}
	switch n := s.rand.IntN(100); {
	case n < 35:
		s.publish()
	case n < 43:
		s.produce(s.key(), n < 37)
	case n < 50:
		s.endTransaction(n%2 == 0)
	case n < 66:
		s.take(s.queueName(), time.Duration(n%3)*20*time.Millisecond)
	case n < 82:
		s.acknowledge(s.life, s.queueName(), n%3 > 0)
	case n < 86 && s.deposed != nil:
		s.acknowledge(s.deposed, s.queueName(), true)
	case n < 91:
		s.look()
	case n < 95:
		s.takeAway()
	case n == 95:
		s.run(1200*time.Millisecond, nil)
	case n == 96:
		s.restart()
	case n == 97:
		s.deposed = s.depose()
	}
}

// exact reports whether the log alone tells the newest record of each subject.
func (s *simulation) exact() bool { return s.kind.MaxPerSubject > 0 }

func (s *simulation) subjectSequence(key []byte, before record.Offset) uint64 {
	for o := min(int(before), len(s.log)) - 1; o >= 0; o-- {
		if s.log[o].visible() && string(s.log[o].Key) == string(key) {
			return uint64(o + 1)
		}
	}
	return 0
}

func (s *simulation) publish() {
	var p Publish
	for i := range 1 + s.rand.IntN(3) {
		s.sent++
		r := proposal(s.key(), fmt.Sprint(s.sent))
		switch n := s.rand.IntN(8); {
		case n < 3:
			r = proposal(s.key(), fmt.Sprint(s.sent), nats.HeaderMsgID, fmt.Sprint(s.sent/4-s.rand.IntN(4)))
		case n == 3:
			last := uint64(len(s.log) + i)
			r.LastSequence = &last
		case n < 6 && s.exact():
			last := s.subjectSequence(r.Record.Key, s.committed)
			r.SubjectSequence = &last
		}
		p.Records, s.proposals[string(r.Record.Value)] = append(p.Records, r), r
	}
	l, from, number := s.life, s.committed, s.sent
	s.request(l, p, func(answer any) {
		published, _ := answer.(Published)
		for i, receipt := range published.Receipts {
			s.judge(p.Records[i], receipt, from)
			if receipt.Verdict != Stored {
				continue
			}
			s.check(number == s.newest[l] || number > s.newest[l] == (receipt.Sequence > s.highest[l]), outOfOrder, "at %d", receipt.Sequence)
			if receipt.Sequence > s.highest[l] {
				s.newest[l], s.highest[l] = number, receipt.Sequence
			}
		}
	})
}

// judge checks a receipt. An error must have been right at some moment between the request and now.
func (s *simulation) judge(p Proposal, r Receipt, from record.Offset) {
	switch r.Verdict {
	case Stored:
		s.stored[string(p.Record.Value)] = r.Sequence
	case Duplicate:
		ok := r.Sequence <= uint64(s.committed) &&
			string(header(&s.log[r.Sequence-1].Record, nats.HeaderMsgID)) == string(header(&p.Record, nats.HeaderMsgID))
		s.check(ok, lostPublish, "sequence %d is no first copy", r.Sequence)
	case WrongLastSequence:
		ok := r.Sequence != *p.LastSequence && r.Sequence >= uint64(from) && r.Sequence <= uint64(s.committed)
		s.check(ok, condition, "the last sequence was not %d", r.Sequence)
	case WrongSubjectSequence:
		ok := false
		for end := from; end <= s.committed; end++ {
			ok = ok || r.Sequence == s.subjectSequence(p.Record.Key, end)
		}
		s.check(ok && r.Sequence != *p.SubjectSequence, condition, "the sequence of the subject was not %d", r.Sequence)
	}
}

func (s *simulation) take(name string, wait time.Duration) {
	l := s.life
	req := s.request(l, Take{Name: name, Records: 1 + s.rand.IntN(8), Wait: wait}, func(answer any) {
		t, _ := answer.(Taken)
		for _, d := range t.Deliveries {
			s.check(l != s.life || !s.acked[taken{name, d.Offset}], redelivered, "%d by %s", d.Offset, name)
			s.check(l != s.life || !s.removed[d.Offset], returned, "%d is delivered", d.Offset)
			if int(d.Offset) >= len(s.log) || d.Offset < s.start || s.log[d.Offset].compacted {
				s.give(l, Missing{Offsets: []record.Offset{d.Offset}})
				continue
			}
			s.check(s.log[d.Offset].visible() && s.gets(name, d.Offset), wrongCount, "%d is delivered by %s", d.Offset, name)
			s.held[name] = append(s.held[name], d.Offset)
		}
	})
	if s.lost() {
		s.soon(func() { s.give(l, Cancel{req}) })
	}
}

func (s *simulation) gets(name string, o record.Offset) bool {
	return slices.ContainsFunc(s.filters[name], func(f string) bool { return nats.Match(f, "s."+string(s.log[o].Key)) })
}

func (s *simulation) acknowledge(l *life, name string, durable bool) {
	settle := Settle{Name: name, Durable: durable}
	for _, o := range s.held[name] {
		outcome := queue.Ack
		if s.lost() {
			outcome = queue.Later
		}
		// A deposed incarnation knows nothing of what later ones have handed out.
		if l == s.life || l.serving && l.queues[name].q.Needs(o) && o < l.queues[name].q.Delivered().Next {
			settle.Settlements = append(settle.Settlements, queue.Settlement{Offset: o, Outcome: outcome})
			s.settled[taken{name, o}] = s.settled[taken{name, o}] || outcome == queue.Ack
		}
	}
	s.held[name] = nil
	s.request(l, settle, func(answer any) {
		for _, one := range settle.Settlements {
			if answer == (Done{}) && durable && one.Outcome == queue.Ack {
				s.acked[taken{name, one.Offset}] = true
			}
		}
	})
}

func (s *simulation) look() {
	stable, removed := s.stable(), maps.Clone(s.removed)
	s.request(s.life, Describe{}, func(answer any) {
		d, ok := answer.(Description)
		s.check(!ok || d.End >= stable, staleAnswer, "the stream ends at %d, not %d", d.End, stable)
	})
	s.request(s.life, Find{By: FindNext, Limit: 1000}, func(answer any) {
		found, _ := answer.(Found)
		for _, o := range found.Offsets {
			s.check(!removed[o], returned, "%d is found", o)
		}
	})
}

// takeAway compacts the log, trims it, or removes records, as far as the model of the kind can follow.
func (s *simulation) takeAway() {
	switch stable := s.stable(); {
	case s.exact():
		newer := map[string]int64{}
		for o := stable - 1; o >= 0; o-- {
			if r := &s.log[o]; r.visible() {
				// min.compaction.lag.ms spares the message ids of the window.
				r.compacted = r.compacted || newer[string(r.Key)] >= s.kind.MaxPerSubject && len(r.Headers) == 0
				newer[string(r.Key)]++
			}
		}
	case s.kind.MaxRecords > 0 || stable == 0:
	case s.rand.IntN(3) == 0:
		s.remove(record.Offset(s.rand.IntN(int(stable))))
	case s.rand.IntN(3) == 0:
		// Message ids leave with their records where somebody else deletes those.
		for s.start < stable/3 && len(s.log[s.start].Headers) == 0 {
			s.start++
		}
	default:
		key, before, hit := s.key(), 1+stable/2, []record.Offset{}
		for o := range before {
			if string(s.log[o].Key) == key {
				hit, s.removes[o] = append(hit, o), true
			}
		}
		s.request(s.life, Purge{Filter: "s." + key, Before: before}, func(answer any) {
			if _, ok := answer.(Removed); ok {
				for _, o := range hit {
					s.removed[o] = true
				}
			}
		})
	}
}

func (s *simulation) remove(o record.Offset) {
	s.removes[o] = true
	s.request(s.life, Remove{Offset: o}, func(answer any) {
		if _, ok := answer.(Removed); ok {
			s.removed[o] = true
		}
	})
}

// finish ends the faults, lets the workers finish, and compares the stream with the log.
func (s *simulation) finish() {
	s.lossy = false
	if s.deposed != nil {
		s.end(s.deposed)
	}
	s.endTransaction(false)
	for _, o := range slices.Sorted(maps.Keys(s.removes)) {
		s.remove(o)
	}
	s.run(patience, nil)
	s.checkLog()
	if s.kind.Marks() {
		s.run(patience, nil)
		s.checkMarkers()
	}
	if s.rand.IntN(2) == 0 {
		s.restart()
	}
	s.checkCounts()
	for round := 0; round < 200 && !s.drained(); round++ {
		for _, name := range []string{"a", "b"} {
			s.take(name, 300*time.Millisecond)
			s.take(name, 300*time.Millisecond)
			s.run(time.Second, func() bool { return s.open == 0 })
			s.acknowledge(s.life, name, true)
		}
	}
	s.run(patience, nil)
	s.check(s.drained(), stalled, "the queues do not get empty")
	s.check(s.life.idle != s.kind.Tended(), stalled, "idle is %v", s.life.idle)
	live := s.live()
	for _, name := range []string{"a", "b"} {
		for _, o := range live {
			s.check(!s.gets(name, o) || s.settled[taken{name, o}], lostPublish, "%s has left out %d", name, o)
		}
	}
	if d, _ := s.ask(Describe{}).(Description); s.kind.Retention != config.RetainToLimits {
		s.check(d.Records == 0, wrongCount, "%d records are left that nobody needs", d.Records)
	}
	s.check(s.open == 0, stalled, "%d requests have no answer", s.open)
}

func (s *simulation) drained() bool {
	all, ok := s.ask(DescribeQueues{}).(Queues)
	busy := func(d queue.Description) bool { return d.Pending+int64(d.Out) != 0 }
	return ok && len(all.Queues) == 2 && !slices.ContainsFunc(all.Queues, busy)
}

func (s *simulation) checkLog() {
	for value, seq := range s.stored {
		s.check(int(seq) <= len(s.log) && string(s.log[seq-1].Value) == value, lostPublish, "%s is not at sequence %d", value, seq)
	}
	ids := map[string]bool{}
	for _, r := range s.log {
		id, p := string(header(&r.Record, nats.HeaderMsgID)), s.proposals[string(r.Value)]
		s.check(id == "" || !ids[id], doubled, "%q at %d", id, r.Offset)
		ids[id] = true
		s.check(p.LastSequence == nil || *p.LastSequence == uint64(r.Offset), condition, "last sequence at %d", r.Offset)
		s.check(p.SubjectSequence == nil || *p.SubjectSequence == s.subjectSequence(r.Key, r.Offset), condition, "subject at %d", r.Offset)
	}
}

// live is what the stream has to have, but for what queues are done with.
func (s *simulation) live() (offsets []record.Offset) {
	newer := map[string]int64{}
	for o := s.committed - 1; o >= 0; o-- {
		r := &s.log[o]
		if !r.visible() || r.brief() || s.removes[o] || o < s.start && s.kind.MaxRecords+s.kind.MaxPerSubject == 0 {
			continue
		}
		if newer[string(r.Key)]++; s.exact() && newer[string(r.Key)] > s.kind.MaxPerSubject {
			continue
		}
		if s.kind.MaxRecords == 0 || len(offsets) < int(s.kind.MaxRecords) {
			offsets = append(offsets, o)
		}
	}
	slices.Reverse(offsets)
	return offsets
}

func (s *simulation) checkCounts() {
	found, _ := s.ask(Find{By: FindNext, Limit: MaxListed}).(Found)
	live := s.live()
	for _, o := range found.Offsets {
		s.check(!s.removed[o], returned, "%d is found", o)
		s.check(slices.Contains(live, o), wrongCount, "%d is there", o)
	}
	for _, o := range live {
		mayGo, mustGo := s.kind.Retention != config.RetainToLimits, s.kind.Retention != config.RetainToLimits
		for name := range s.filters {
			mayGo = mayGo && (!s.gets(name, o) || s.settled[taken{name, o}])
			mustGo = mustGo && (!s.gets(name, o) || s.acked[taken{name, o}])
		}
		there := slices.Contains(found.Offsets, o)
		s.check(there && !mustGo || !there && mayGo, wrongCount, "%d is there: %v", o, there)
	}
	d, _ := s.ask(Describe{}).(Description)
	s.check(int(d.Records) == len(found.Offsets), wrongCount, "%d records, and %d are found", d.Records, len(found.Offsets))
	all, _ := s.ask(DescribeQueues{Oldest: queue.MostOldest}).(Queues)
	for _, q := range all.Queues {
		want := int64(len(q.Oldest) - q.Out)
		for _, o := range found.Offsets {
			listed := slices.ContainsFunc(q.Oldest, func(out queue.Out) bool { return out.Offset == o })
			if int(o) < len(s.log) && s.gets(q.Name, o) && o >= q.Delivered.Next && !listed {
				want++
			}
		}
		s.check(q.Pending == want, wrongCount, "%d are pending in %s, not %d", q.Pending, q.Name, want)
	}
}

// Goal: the whole core keeps its promises, whatever fails. Method: from each seed, publishers, workers and other gateways act on
// a stream of one kind while responses get lost, lives crash and leaders change; then all is compared with the log.
func TestSeeds(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if findings := simulate(seed, ""); len(findings) > 0 {
			t.Fatalf("%v\nreplay: go test ./partition/stream -run Seeds -args -first-seed %d -seeds 1", findings, seed)
		}
	}
}

// Goal: no condition is decided on an index that lacks a compacted record, and not yet the newer one of its subject. Method: a seed in
// which compaction overtakes the index.
func TestConditionWaitsBehindCompaction(t *testing.T) {
	if findings := simulate(25882822, ""); len(findings) > 0 {
		t.Error(findings)
	}
}

// Goal: each checker finds what it is there for. Method: a world that breaks its contract in one way.
func TestControls(t *testing.T) {
	t.Parallel()
	for d, checker := range map[defect]string{
		"log loses its tail":        lostPublish,
		"the log forgets headers":   doubled,
		"appends are not guarded":   condition,
		"rows are not fenced":       redelivered,
		"the index's rows are lost": returned,
		"fetches skip records":      wrongCount,
		"views are old":             staleAnswer,
		"timers never ring":         stalled,
		"appends overtake":          outOfOrder,
	} {
		seed := uint64(0)
		for ; seed < 100 && simulate(seed, d)[checker] == ""; seed++ {
		}
		if seed == 100 {
			t.Errorf("%s, and nobody finds that %s", d, checker)
		}
	}
}

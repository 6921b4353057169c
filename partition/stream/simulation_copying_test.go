package stream

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The checkers of mirrors and sources.
const (
	copiedTwice = "a record is copied twice, or out of order"
	notCopied   = "a record is not copied"
	wrongCopy   = "a mirror's record or a counter's total differs from the origin"
)

// copyingRun is a stream and its two origins, each in a world of its own, whose clocks advance together.
type copyingRun struct {
	*world
	origins map[string]*world
	ids     map[string]record.TopicID
	reads   int

	divergedAt record.Offset // what the next read is told, if not 0

	termEnds map[string][]record.Offset    // of the origins' earlier terms, from term 1 on
	amend    func(ReadOrigin, *OriginRead) // changes a response, if not nil
	charged  int
}

func newCopyingRun(seed uint64, rules *config.Stream) *copyingRun {
	s := &copyingRun{world: newWorld(seed, rules), origins: map[string]*world{}, ids: map[string]record.TopicID{"a": {1}, "b": {2}}}
	s.origins["a"], s.origins["b"] = newWorld(seed+1<<32, &config.Stream{}), newWorld(seed+2<<32, &config.Stream{})
	s.termEnds = map[string][]record.Offset{}
	s.entries, s.copying = true, func(l *life, e Effects) {
		for _, c := range e.Charges {
			s.charged += c.Bytes
		}
		for _, r := range e.ReadOrigins {
			s.readOrigin(l, r)
		}
		if search := e.Search; search != nil {
			s.soon(func() { s.give(l, Searched(s.fetchFor(l, search.From))) })
		}
		if e.Keep != nil {
			s.keep(l, *e.Keep)
		}
	}
	return s
}

func (s *copyingRun) pass(d time.Duration) {
	for step := min(d, max(d/500, time.Millisecond)); d > 0; d -= step {
		s.origins["a"].run(step, nil)
		s.origins["b"].run(step, nil)
		s.run(step, nil)
	}
}

func (s *copyingRun) readOrigin(l *life, r ReadOrigin) {
	origin, in := s.origins[r.Source.Name], OriginRead{Token: r.Token, Origin: s.ids[r.Source.Name]}
	if s.reads++; in.Origin != r.Origin {
		s.give(l, in)
		return
	}
	if s.divergedAt > 0 && !l.over {
		in.Tailed, s.divergedAt = Tailed{Diverged: true, End: s.divergedAt}, 0
		s.give(l, in)
		return
	}
	ends := s.termEnds[r.Source.Name]
	if seen := r.Tail.Seen; seen.Term > 0 && int(seen.Term) <= len(ends) && ends[seen.Term-1] < seen.End {
		in.Tailed = Tailed{Diverged: true, End: ends[seen.Term-1]}
		s.give(l, in)
		return
	}
	origin.send(origin.life, r.Tail, func(answer any) {
		in.Tailed, _ = answer.(Tailed)
		if in.Err, _ = answer.(error); in.Err == nil {
			in.Err = s.maybe(errLost)
		}
		var records []record.Record
		for _, o := range in.Tailed.Offsets {
			if origin.log[o].compacted { // as the broker does
				origin.give(origin.life, Missing{Offsets: []record.Offset{o}})
				s.readOrigin(l, r)
				return
			}
			records = append(records, origin.log[o].Record)
		}
		in.Tailed.Fill(records)
		if in.Tailed.Seen = (Reached{record.Epoch(len(ends) + 1), in.Tailed.Next}); s.amend != nil {
			s.amend(r, &in)
		}
		s.give(l, in)
	})
}

// endTerm gives an origin a new leader, whose log lacks its last records.
func (s *copyingRun) endTerm(name string, lost int) {
	origin := s.origins[name]
	origin.log = origin.log[:len(origin.log)-lost]
	origin.committed = min(origin.committed, record.Offset(len(origin.log)))
	s.termEnds[name] = append(s.termEnds[name], record.Offset(len(origin.log)))
	origin.restart()
}

// keep may tell of a time-out, and arrive after later ones.
func (s *copyingRun) keep(l *life, a Append) {
	answer, delay := func(err error) { s.soon(func() { s.give(l, Kept{err}) }) }, s.delay()
	if s.lost() {
		answer(errLost)
		answer, delay = func(error) {}, 20*delay
	}
	s.at(s.now.Add(delay), func() {
		end := record.Offset(len(s.log))
		if l.term != s.term {
			answer(fault.New(fault.FencedLeaderEpoch, "the term is over"))
			return
		} else if *a.ExpectEnd != end && s.defect != "appends are not guarded" {
			answer(fault.New(fault.ConditionFailed, "the log %w", record.EndsAt(end)))
			return
		}
		var records []logged
		must(eachRecord([][]byte{a.Frame[state.FrameRoom:]}, func(r *record.Record) {
			for end+record.Offset(len(records)) < r.Offset {
				records = append(records, logged{compacted: true})
			}
			records = append(records, logged{Record: *r})
		}, func(record.Batch) {}) == nil, "the frame has no batches")
		for i := range records {
			records[i].continues = i > 0
		}
		s.write(records, answer)
	})
}

// compact drops every committed record that has a newer one of its key.
func (s *copyingRun) compact() {
	seen := map[string]bool{}
	for o := s.committed - 1; o >= 0; o-- {
		s.log[o].compacted, seen[string(s.log[o].Key)] = seen[string(s.log[o].Key)], true
	}
}

func (s *copyingRun) problems() string {
	var all []string
	for _, status := range s.ask(Describe{}).(Description).Sources {
		all = append(all, status.Problem)
	}
	return strings.Join(all, "")
}

var copyingKinds = []config.Stream{
	{Sources: []config.StreamSource{{Name: "a"}, {Name: "b", Filter: "s.0"}}},
	{Sources: []config.StreamSource{{Name: "a"}, {Name: "b"}}, MaxRecords: 1},
	{Sources: []config.StreamSource{{Name: "a"}, {Name: "b"}}, MaxRecords: 6, DiscardNew: true},
	{Sources: []config.StreamSource{{Name: "a"}, {Name: "b"}}, MaxPerSubject: 1},
	{Sources: []config.StreamSource{{Name: "a"}, {Name: "b"}}, AllowCounter: true},
	{Mirror: &config.StreamSource{Name: "a", Filter: "s.0"}},
	{Mirror: &config.StreamSource{Name: "a"}, MaxRecords: 6, DiscardNew: true},
}

func simulateCopying(seed uint64, d defect) map[string]string {
	rules := &copyingKinds[seed%uint64(len(copyingKinds))]
	s := newCopyingRun(seed, rules)
	s.settings.MaxBatchBytes, s.settings.Compacted = 400, rules.MaxPerSubject == 1
	s.configure(s.settings)
	s.lossy, s.defect = !s.settings.Compacted || seed%2 == 0, d
	mayDoubt := s.lossy && s.settings.Compacted // an append without a response shields nothing
	for n := range 200 {
		key, name := strconv.Itoa(s.rand.IntN(2)), string(rune('a'+s.rand.IntN(2)))
		switch choice := s.rand.IntN(24); {
		case choice == 0:
			s.restart()
		case choice == 1:
			s.depose()
		case choice == 2:
			s.endTerm(name, 0)
		case choice == 3:
			s.pass(300 * time.Millisecond)
		case choice < 6 && !rules.AllowCounter && !s.settings.Compacted:
			s.send(s.life, Purge{}, func(any) {})
		case choice < 9 && !rules.IsMirror():
			s.send(s.life, Publish{Records: []Proposal{proposal(key, "", nats.HeaderIncrement, "0")}}, func(any) {})
		default:
			s.origins[name].produceRecord(proposal(key, fmt.Sprintf(`{"val":"%d"}`, n)).Record, false)
		}
		if s.pass(2 * s.delay()); s.settings.Compacted {
			s.compact()
		}
	}
	s.lossy = false
	for range 40 {
		if s.pass(2500 * time.Millisecond); !rules.DiscardNew && s.now.After(time.Unix(1e9+20, 0)) {
			break
		} else if rules.DiscardNew {
			s.ask(Purge{})
		}
	}
	findings := s.checkCopies()
	if mayDoubt && strings.Contains(s.problems(), "may be copied twice") {
		delete(findings, copiedTwice)
	}
	return findings
}

func (s *copyingRun) checkCopies() map[string]string {
	findings, rules := map[string]string{}, s.settings.Stream
	copied, totals := map[string][]record.Offset{}, map[string]int64{}
	for _, r := range s.log {
		if from, ok := nats.ParseStreamSource(header(&r.Record, nats.HeaderStreamSource)); ok {
			copied[from.Stream] = append(copied[from.Stream], record.Offset(from.Sequence-1))
		} else if log := s.origins["a"].log; rules.IsMirror() && !r.compacted {
			copied["a"] = append(copied["a"], r.Offset)
			if int(r.Offset) >= len(log) || string(log[r.Offset].Value) != string(r.Value) || log[r.Offset].TimestampMs != r.TimestampMs {
				findings[wrongCopy] = fmt.Sprint("at ", r.Offset)
			}
		}
		if rules.AllowCounter {
			totals[string(r.Key)] = nats.ParseCounterValue(r.Value).Int64()
		}
	}
	for _, source := range rules.Origins() {
		have, newest := copied[source.Name], map[string]int64{}
		if !slices.IsSorted(have) || len(slices.Compact(slices.Clone(have))) < len(have) {
			findings[copiedTwice] = fmt.Sprint(source.Name, have)
		}
		for _, r := range s.origins[source.Name].log {
			if nats.Match(source.Filters()[0], "s."+string(r.Key)) != slices.Contains(have, r.Offset) {
				findings[notCopied] = fmt.Sprint(source.Name, r.Offset, have, s.problems())
			}
			newest[string(r.Key)] = nats.ParseCounterValue(r.Value).Int64()
		}
		for key, total := range newest {
			totals[key] -= total
		}
	}
	if rules.AllowCounter && (totals["0"] != 0 || totals["1"] != 0) {
		findings[wrongCopy] = fmt.Sprint(totals)
	}
	return findings
}

// Goal: each record of an origin is copied once and in order, whatever the stream has removed. Method: seeds of worlds that lose requests
// and responses, restart cores and change the leader, with purges, limits and compaction; then the whole log is read.
func TestCopyingSeeds(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if findings := simulateCopying(seed, ""); len(findings) > 0 {
			t.Fatalf("%v\nreplay: go test ./partition/stream -run CopyingSeeds -args -first-seed %d -seeds 1", findings, seed)
		}
	}
}

// Goal: each of those checkers finds what it is there for. Method: a world that breaks its contract in one way.
func TestCopyingControls(t *testing.T) {
	t.Parallel()
	for checker, d := range map[string]defect{
		copiedTwice: "the log forgets headers", notCopied: "appends lose their first record", wrongCopy: "appends are not guarded",
	} {
		found := false
		for seed := uint64(0); seed < 100 && !found; seed++ {
			found = simulateCopying(seed, d)[checker] != ""
		}
		if !found {
			t.Errorf("%s, and nobody finds that %s", d, checker)
		}
	}
}

// caughtUp returns a stream that has copied three records of the origin a.
func caughtUp(rules config.Stream) *copyingRun {
	s := newCopyingRun(1, &rules)
	for range 3 {
		s.origins["a"].produce("k", false)
	}
	s.pass(3 * time.Second)
	return s
}

// Goal: an idle source costs one request in tailWait, and no save. Method: a minute without records.
func TestIdleSourceRests(t *testing.T) {
	s := caughtUp(config.Stream{Sources: []config.StreamSource{{Name: "a"}}})
	reads, saves := s.reads, s.saves
	if s.pass(time.Minute); s.reads-reads > 13 || s.saves > saves {
		t.Errorf("%d reads and %d saves", s.reads-reads, s.saves-saves)
	}
}

// Goal: no loss passes in silence, and its report outlasts the incarnation. Method: each cause, for a mirror and a source; the control
// is a stream without any.
func TestCopyingReportsLosses(t *testing.T) {
	replace := func(s *copyingRun) {
		s.origins["a"].end(s.origins["a"].life)
		s.origins["a"] = newWorld(9, &config.Stream{})
	}
	for _, c := range []struct {
		cause            func(*copyingRun)
		source, mirrored string
	}{
		{func(*copyingRun) {}, "", ""},
		{func(s *copyingRun) {
			s.end(s.life)
			s.origins["a"].produce("k", false)
			s.pass(time.Second)
			s.origins["a"].ask(Purge{})
		}, "removed up to 1 messages", "removed up to 1 messages"},
		{func(s *copyingRun) { replace(s); s.ids["a"] = record.TopicID{9} }, "copied from its start", "not those of this mirror"},
		{replace, "are copied too", "delete the mirror"},
		{func(s *copyingRun) { s.divergedAt = 2 }, "are copied too", "delete the mirror"},
		{func(s *copyingRun) {
			s.end(s.life)
			if s.settings.Stream.HasSources() {
				s.produce("other", false)
				s.pass(time.Second)
				s.start = s.committed
			}
		}, "may be copied twice", ""},
	} {
		a := config.StreamSource{Name: "a"}
		for rules, want := range map[*config.Stream]string{{Sources: []config.StreamSource{a}}: c.source, {Mirror: &a}: c.mirrored} {
			s := caughtUp(*rules)
			c.cause(s)
			for range 2 {
				s.restart()
				s.pass(30 * time.Second)
				if got := s.problems(); !strings.Contains(got, want) || want == "" && got != "" {
					t.Errorf("mirror %v: got %q, want %q", rules.IsMirror(), got, want)
				}
			}
		}
	}
}

// Goal: a stream whose log has lost copies makes them again, although its rows are ahead. Method: the last two of three are cut off.
func TestLostCopiesAreMadeAgain(t *testing.T) {
	a := config.StreamSource{Name: "a"}
	for _, rules := range []config.Stream{{Sources: []config.StreamSource{a}}, {Mirror: &a}} {
		s := caughtUp(rules)
		s.log, s.committed = s.log[:1], 1
		s.restart()
		s.pass(3 * time.Second)
		same(t, "records", len(s.log), 3)
		same(t, "reported", strings.Contains(s.problems(), "lost its messages after sequence 1"), rules.HasSources())
	}
}

// Goal: a stream that has copies but no rows, as after a move from nats-server, copies nothing twice, and skips no origin that is
// shorter. Method: one message with the header in each of its forms, before the source is added; the control has another filter.
func TestSourceContinuesAfterEarlierCopies(t *testing.T) {
	for value, want := range map[string]int{"a 2 > >": 1, "a 2 > > s.k": 1, "a 2 > > s.k tag": 1, "a 9 > > s.k": 3, "a 2 s.k > s.k": 3} {
		s := caughtUp(config.Stream{})
		s.produceRecord(proposal("k", "", nats.HeaderStreamSource, value).Record, false)
		s.pass(time.Second)
		s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a"}}}))
		s.pass(30 * time.Second)
		same(t, value, len(s.log)-1, want)
		same(t, value+" is reported", strings.Contains(s.problems(), "had copies"), strings.Contains(value, "> >"))
	}
}

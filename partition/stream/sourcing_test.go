package stream

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	sourceOfA = config.Stream{Sources: []config.StreamSource{{Name: "a"}}}
	mirrorOfA = config.Stream{Mirror: &config.StreamSource{Name: "a"}}
)

func (s *copyingRun) reports(t *testing.T, want string) {
	t.Helper()
	if got := s.problems(); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("it reports %q, want %q", got, want)
	}
}

// Goal: a loss in the origin is noticed although the position of the lost records was not saved. Method: saves fail while two records are
// copied, in the saved term and in a later one. The origin loses them and gets three others before the next incarnation begins.
func TestLostOriginAfterCrash(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		for _, newTerm := range []bool{false, true} {
			s := caughtUp(rules)
			if s.refusal = errLost; newTerm {
				s.endTerm("a", 0)
			}
			s.origins["a"].produce("lost", false)
			s.origins["a"].produce("lost", false)
			s.pass(time.Second)
			s.end(s.life)
			s.endTerm("a", 2)
			for range 3 {
				s.origins["a"].produce("new", false)
			}
			s.pass(time.Second)
			s.refusal = nil
			s.restart()
			s.pass(3 * time.Second)
			switch {
			case newTerm: // nothing was copied without a save
				same(t, "records", len(s.log), 6)
				same(t, "the fourth", string(s.log[3].Key), "new")
			case rules.IsMirror():
				s.reports(t, "delete the mirror")
			default:
				same(t, "records", len(s.log), 8)
				s.reports(t, "lost its messages after sequence 3")
			}
		}
	}
}

// Goal: no record of another writer moves a source. Method: the header of a copy with a later sequence, and a real copy of a stream that
// was restored from this one; each read by the running incarnation and by the next.
func TestForeignHeaderMovesNoSource(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		s, restored := caughtUp(sourceOfA), caughtUp(sourceOfA)
		restored.restart()
		restored.life.topic = record.TopicID{7}
		restored.origins["a"].produce("k", false)
		restored.pass(time.Second)
		if restarts {
			s.end(s.life)
		}
		from, _ := nats.ParseStreamSource(header(&s.log[2].Record, nats.HeaderStreamSource))
		from.Sequence = 5
		s.produceRecord(proposal("k", "", nats.HeaderStreamSource, string(from.Append(nil))).Record, false)
		s.produceRecord(restored.log[3].Record, false)
		s.pass(time.Second)
		for range 3 {
			s.origins["a"].produce("k", false)
		}
		if restarts {
			s.pass(time.Second)
			s.restart()
		}
		s.pass(3 * time.Second)
		same(t, "records", len(s.log), 8)
		s.reports(t, "")
	}
}

// Goal: a stream without positions says so if it may repeat copies, and only then. Method: it removes none, the last or all of three
// copies, and loses its rows. Then a source is added to a stream that has removed its own messages, imported or not.
func TestSourceWithoutRowsReportsRepeats(t *testing.T) {
	for _, c := range []struct {
		removal any
		records int
		report  string
	}{
		{Describe{}, 3, "after sequence 3 are copied. If message 3"},
		{Remove{Offset: 2}, 5, "may be copied twice"},
		{Purge{}, 6, "may be copied twice"},
	} {
		s := caughtUp(sourceOfA)
		s.ask(c.removal)
		if _, one := c.removal.(Remove); one { // as compaction would
			s.log[2].compacted = true
			s.produce("k", false)
		}
		s.pass(3 * time.Second)
		clear(s.rows)
		s.restart()
		s.pass(3 * time.Second)
		same(t, fmt.Sprintf("records after %T", c.removal), len(s.log), c.records)
		s.reports(t, c.report)
	}
	for imported, report := range map[bool]string{false: "", true: "may be copied twice"} {
		s := caughtUp(config.Stream{MaxPerSubject: 1})
		s.ask(Publish{Records: []Proposal{proposal("k", "1"), proposal("k", "2")}})
		s.pass(3 * time.Second)
		s.settings = settingsOf(&config.Stream{MaxPerSubject: 1, Sources: sourceOfA.Sources})
		s.settings.Imported = imported
		s.restart()
		s.pass(3 * time.Second)
		s.reports(t, report)
	}
}

// Goal: a copy removes records only if the origin obeys rollups too, and for a source only if its owner may delete. Method: a rollup of
// all after three records.
func TestCopiedRollups(t *testing.T) {
	denied := fault.New(fault.PolicyViolation, "may not delete")
	for _, c := range []struct {
		rules   config.Stream
		inert   bool
		denial  error
		records int64
		report  string
	}{
		{sourceOfA, false, nil, 1, ""},
		{sourceOfA, false, denied, 3, "may not delete"},
		{sourceOfA, true, denied, 4, ""},
		{mirrorOfA, false, denied, 1, ""},
		{mirrorOfA, true, nil, 4, ""},
	} {
		c.rules.AllowRollup = true
		s := caughtUp(c.rules)
		s.amend = func(_ ReadOrigin, in *OriginRead) { in.NoRollups = c.denial }
		s.origins["a"].configure(settingsOf(&config.Stream{AllowRollup: !c.inert}))
		s.pass(time.Second)
		s.origins["a"].produceRecord(proposal("k", "", nats.HeaderRollup, "all").Record, false)
		s.pass(3 * time.Second)
		same(t, "records", s.life.index.Records(), c.records)
		s.reports(t, c.report)
	}
}

// Goal: a round costs what it writes, however often a full stream reads the records. Method: room for four of twenty.
func TestCopiesCostWhatIsWritten(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		rules.MaxRecords, rules.DiscardNew = 4, true
		s := newCopyingRun(1, &rules)
		s.amend = func(_ ReadOrigin, in *OriginRead) {
			in.Charged = SizeOf(in.Tailed.Records)
			s.charged += in.Charged
		}
		for range 20 {
			s.origins["a"].produce("k", false)
		}
		s.pass(10 * time.Second)
		s.run(time.Second, func() bool { return s.life.sourcing.round == nil })
		written := 0
		for _, r := range s.log {
			written += record.RecordSize(&r.Record)
		}
		same(t, "bytes", s.charged, written)
	}
}

// Goal: the sources of an owner wait for a quota together, take turns, and skip nothing. Method: a quota that admits one record after each
// wait.
func TestThrottledSourcesTakeTurns(t *testing.T) {
	s := newCopyingRun(1, &config.Stream{Sources: []config.StreamSource{{Name: "a"}, {Name: "b"}}})
	s.amend = func(r ReadOrigin, in *OriginRead) {
		if a := &in.Tailed; r.Tail.Limit > 0 && !r.Waited {
			in.Throttled = 10 * time.Second
			a.Unread()
		} else if len(a.Records) > 1 {
			a.Next, a.Pending, a.Records = a.Records[1].Offset, int64(len(a.Records)-1), a.Records[:1]
		}
	}
	for range 3 {
		s.origins["a"].produce("a", false)
		s.origins["b"].produce("b", false)
	}
	s.pass(25 * time.Second)
	if len(s.log) != 2 || string(s.log[0].Key) == string(s.log[1].Key) {
		t.Errorf("after two waits it has %v", s.log)
	}
	s.reports(t, "waits for the quota")
	s.pass(time.Minute)
	same(t, "records", len(s.log), 6)
	s.reports(t, "")
}

// Goal: a mirror without its position says that it cannot know its origin. Method: a restart with its rows, and one without.
func TestMirrorWithoutRowsReportsIt(t *testing.T) {
	s := caughtUp(mirrorOfA)
	for _, report := range []string{"", "has come without its position"} {
		s.restart()
		s.pass(3 * time.Second)
		s.reports(t, report)
		clear(s.rows)
	}
}

// Goal: a mirror waits instead of skipping to another block of its index while memory is short. Method: a filter that passes one record
// after a long run of others.
func TestSparseMirrorWaitsForMemory(t *testing.T) {
	s := newCopyingRun(1, &config.Stream{Mirror: &config.StreamSource{Name: "a", Filter: "s.rare"}})
	s.settings.Shortage = fault.New(fault.ThrottlingQuotaExceeded, "short of memory")
	s.configure(s.settings)
	for range 5000 {
		s.origins["a"].produce("k", false)
	}
	s.origins["a"].produce("rare", false)
	s.pass(3 * time.Second)
	s.reports(t, "short of memory")
	s.settings.Shortage = nil
	s.configure(s.settings)
	s.pass(time.Minute)
	same(t, "records", s.life.index.Records(), int64(1))
	s.reports(t, "")
}

// Goal: a source that gets a consumer reports the messages that it repeats or skips. Method: the consumer starts at the first
// message, after those that are copied, or later, while the stream is not running. Then the source loses it again.
func TestSourceWithNewConsumer(t *testing.T) {
	for start, report := range map[record.Offset]string{0: "1 to 3 may be copied twice", 3: "", 4: "4 to 4 are not copied"} {
		s := caughtUp(sourceOfA)
		origin := s.origins["a"]
		origin.produce("k", false)
		origin.ask(PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: start}})
		s.settings = settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}})
		s.restart()
		s.pass(3 * time.Second)
		same(t, "records", len(s.log), 7-int(start))
		s.reports(t, report)
		same(t, "a removal is reported", strings.Contains(s.problems(), "has removed"), false)
		s.configure(settingsOf(&sourceOfA))
		s.pass(3 * time.Second)
		same(t, "a repeat is reported", strings.Contains(s.problems(), "from sequence 4 to 4 may be copied twice"), start < 4)
	}
}

// Goal: a source with a consumer reports what a purge has taken, as one without does. Method: it waits at a full stream meanwhile.
func TestPurgePassesSourceWithConsumer(t *testing.T) {
	rules := config.Stream{MaxRecords: 1, DiscardNew: true, Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}
	s := newCopyingRun(1, &rules)
	origin := s.origins["a"]
	origin.ask(PutQueue{Name: "q"})
	for range 3 {
		origin.produce("k", false)
	}
	s.pass(3 * time.Second)
	origin.ask(Purge{})
	s.pass(time.Minute)
	s.reports(t, "has removed up to 2 messages")
}

// Goal: a source that gets a consumer at the right sequence reports nothing, although other subjects follow. Method: both have a filter.
func TestFilteredSourceWithNewConsumer(t *testing.T) {
	s := newCopyingRun(1, &config.Stream{Sources: []config.StreamSource{{Name: "a", Filter: "s.k"}}})
	origin := s.origins["a"]
	origin.produce("k", false)
	s.pass(3 * time.Second)
	origin.ask(PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.k"}, Start: queue.StartOffset, StartOffset: 1}})
	s.configure(settingsOf(&config.Stream{}))
	s.pass(time.Second)
	origin.produce("other", false)
	origin.produce("k", false)
	s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
	s.pass(3 * time.Second)
	same(t, "records", len(s.log), 2)
	s.reports(t, "")
}

// Goal: a source with a consumer copies what its origin stores at the offsets of a lost end, or reports that retention has removed it.
// Method: the origin loses two of three records, and gets two others before it restores the consumer. It crashes again right after its
// first response.
func TestConsumerGoesBackToLostEnd(t *testing.T) {
	for name, c := range map[string]struct {
		queue     queue.Config
		retention config.Retention
	}{
		"all":              {},
		"by sequence":      {queue: queue.Config{Start: queue.StartOffset, StartOffset: 3}},
		"last per subject": {queue: queue.Config{Start: queue.StartLastPerSubject}},
		"interest":         {queue.Config{Start: queue.StartOffset, StartOffset: 3}, config.RetainInterest},
	} {
		t.Run(name, func(t *testing.T) {
			s := caughtUp(config.Stream{})
			origin := s.origins["a"]
			got[Put](t, origin, PutQueue{Name: "other", Config: queue.Config{Filters: []string{"s.k"}}})
			got[Put](t, origin, PutQueue{Name: "q", Config: c.queue})
			origin.configure(settingsOf(&config.Stream{Retention: c.retention}))
			s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
			s.pass(3 * tailWait)
			s.end(s.life)
			s.pass(2 * tailWait)
			before := len(s.log)
			s.endTerm("a", 2)
			origin.end(origin.life)
			origin.produce("new", false)
			origin.produce("new", false)
			s.pass(time.Second)
			origin.restart()
			s.pass(3 * time.Second)
			s.amend = func(ReadOrigin, *OriginRead) {
				s.amend = nil
				origin.soon(origin.restart)
			}
			s.restart()
			s.pass(3 * tailWait)
			s.reports(t, "are copied too")
			if c.retention == config.RetainInterest {
				s.reports(t, "has removed up to 2 messages")
				return
			}
			same(t, "new copies", len(s.log)-before, 2)
			same(t, "a removal is reported", strings.Contains(s.problems(), "has removed"), false)
		})
	}
}

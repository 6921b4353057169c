package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// downWith returns a copy that has the three records of its origin, and is down. The origin then gets other rules.
func downWith(rules, ofOrigin config.Stream) (*copyingRun, *world) {
	s := caughtUp(rules)
	s.end(s.life)
	s.pass(2 * tailWait)
	s.origins["a"].configure(settingsOf(&ofOrigin))
	return s, s.origins["a"]
}

// Goal: a copy reports what max_age removes behind a message that never expires, unless it has copied that. Method: two such messages,
// with delete markers and without, in an origin that runs or is down at that time.
func TestAgeBehindImmortalIsReported(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		for _, c := range []struct{ marks, runs, copied bool }{{}, {runs: true}, {marks: true}, {true, true, false}, {runs: true, copied: true}} {
			t.Run(fmt.Sprintf("%t %+v", rules.IsMirror(), c), func(t *testing.T) {
				ofOrigin := config.Stream{AllowTTL: true, AllowRollup: true}
				if c.marks {
					ofOrigin.MarkerTTL = 24 * time.Hour
				}
				s, origin := downWith(rules, ofOrigin)
				origin.produceRecord(proposal("first", "", nats.HeaderTTL, "never").Record, false)
				origin.produce("a", false)
				origin.produce("b", false)
				report := "has removed up to"
				if c.copied {
					s.restart()
					report = ""
				}
				s.pass(3 * time.Second)
				if origin.settings.Limits.MaxAge = time.Hour; c.runs {
					origin.configure(origin.settings)
					s.pass(61 * time.Minute)
				}
				s.resume()
				s.reports(t, report)
			})
		}
	}
}

// Goal: a copy reports what a limit removes from an origin that also replaces messages. Method: the origin restarts while message ids
// keep the log start behind the stream's.
func TestEvictionBeforeRestartIsReported(t *testing.T) {
	s, origin := downWith(sourceOfA, config.Stream{MaxPerSubject: 9, MaxRecords: 1, DuplicateWindow: 24 * time.Hour})
	for _, key := range []string{"a", "b", "c"} {
		origin.produceRecord(proposal(key, "", nats.HeaderMsgID, key).Record, false)
	}
	s.resume()
	s.reports(t, "up to 2 messages")
}

// Goal: a copy reports a schedule that has ended before it was copied. Method: one that fires once.
func TestUncopiedScheduleIsReported(t *testing.T) {
	s, origin := downWith(sourceOfA, config.Stream{AllowSchedules: true, AllowRollup: true})
	got[Published](t, origin, Publish{Records: []Proposal{
		proposal("job", "v", nats.HeaderSchedule, "@at 2001-01-01T00:00:00Z", nats.HeaderScheduleTarget, "s.out", nats.HeaderRollup, "sub"),
	}})
	s.resume()
	s.reports(t, "up to 1 messages")
}

// Goal: a copy without a consumer reports what its origin has removed during a time with another retention. Method: a consumer needs
// the older records, and none needs the new one.
func TestPastRetentionIsReported(t *testing.T) {
	s, origin := downWith(sourceOfA, config.Stream{})
	origin.ask(PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.k"}}})
	origin.configure(settingsOf(&config.Stream{Retention: config.RetainInterest}))
	origin.produce("unwanted", false)
	s.pass(3 * time.Second)
	origin.configure(settingsOf(&config.Stream{}))
	s.resume()
	s.reports(t, "up to 1 messages")
}

// Goal: a copy reports an erased message although its deletion never reaches the stream. Method: the log loses it after the check, and
// the origin restarts or finds that by a read. The control is the whole erasure, which counts once.
func TestInterruptedErasureIsReported(t *testing.T) {
	for _, then := range []string{"restart", "read", "delete"} {
		t.Run(then, func(t *testing.T) {
			s, origin := downWith(sourceOfA, config.Stream{})
			origin.produce("erased", false)
			origin.produce("k", false)
			s.pass(time.Second)
			got[Done](t, origin, CheckRemove{Offset: 3})
			switch origin.log[3].compacted = true; then {
			case "restart":
				origin.restart()
			case "delete":
				origin.ask(Remove{Offset: 3, Erase: true})
			}
			s.restart()
			s.pass(3 * time.Second)
			s.reports(t, "up to 1 messages")
		})
	}
}

// Goal: a deleted message counts once. Method: a full stream waits just before it, restarts or not, and gets room.
func TestDeletionCountsOnce(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		rules := config.Stream{MaxRecords: 1, DiscardNew: true, Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}
		s := newCopyingRun(1, &rules)
		origin := s.origins["a"]
		origin.configure(settingsOf(&config.Stream{Retention: config.RetainWork}))
		origin.ask(PutQueue{Name: "q"})
		for range 4 {
			origin.produce("k", false)
		}
		s.pass(3 * time.Second)
		origin.ask(Remove{Offset: 2})
		s.pass(3 * tailWait)
		s.reports(t, "up to 1 messages")
		if restarts {
			s.restart()
			s.pass(3 * tailWait)
		}
		roomy := rules
		roomy.MaxRecords = 0
		s.configure(settingsOf(&roomy))
		s.pass(3 * tailWait)
		same(t, "records", len(s.log), 3)
		s.reports(t, "up to 1 messages")
	}
}

// Goal: a limit that is lifted hides nothing that it has removed. Method: as message ids keep the log start, and the origin restarts.
func TestLiftedLimitIsReported(t *testing.T) {
	s, origin := downWith(sourceOfA, config.Stream{MaxPerSubject: 9, MaxRecords: 1, DuplicateWindow: 24 * time.Hour})
	for _, key := range []string{"a", "b", "c"} {
		origin.produceRecord(proposal(key, "", nats.HeaderMsgID, key).Record, false)
	}
	s.pass(3 * time.Second)
	origin.configure(settingsOf(&config.Stream{MaxPerSubject: 9, DuplicateWindow: 24 * time.Hour}))
	s.resume()
	s.reports(t, "up to 2 messages")
}

// Goal: that also holds before the log start has followed. Method: the limit is lifted, and the origin restarts, within trimEvery.
func TestLimitLiftedJustBeforeRestartIsReported(t *testing.T) {
	_, origin := downWith(mirrorOfA, config.Stream{MaxPerSubject: 9, MaxRecords: 1})
	origin.run(3*time.Second, nil)
	for _, key := range []string{"a", "b", "c"} {
		origin.produce(key, false)
	}
	origin.run(100*time.Millisecond, nil)
	origin.configure(settingsOf(&config.Stream{MaxPerSubject: 9}))
	origin.run(100*time.Millisecond, nil)
	origin.restart()
	same(t, "missed", got[Tailed](t, origin, Tail{Done: 3, From: 3, Limit: 9}).Missed, int64(2))
}

// Goal: replaced values of a running bucket are no loss, although its log start passes the copy. Method: three values of one key. The
// controls have a purge, or a deletion of the log's records, before the last.
func TestReplacedIsNoLoss(t *testing.T) {
	for event, report := range map[string]string{"": "", "purge": "has removed up to", "trim": "has removed up to"} {
		s, origin := downWith(mirrorOfA, config.Stream{MaxPerSubject: 1})
		origin.produce("k", false)
		origin.produce("k", false)
		switch s.pass(3 * time.Second); event {
		case "purge":
			got[Removed](t, origin, Purge{})
		case "trim":
			origin.start = origin.committed
			origin.ask(Describe{})
		}
		origin.produce("k", false)
		s.pass(3 * time.Second)
		same(t, "the log start", origin.start, record.Offset(5))
		s.restart()
		s.pass(3 * time.Second)
		s.reports(t, report)
	}
}

// Goal: a rollup of a subject replaces, and so does a bucket's limit per subject, but a higher limit drops events. Method: 70
// messages of a subject while the copy is down.
func TestOnlyDisplacedEventsAreLosses(t *testing.T) {
	rollup := []record.Header{{Key: nats.HeaderRollup, Value: []byte("sub")}}
	for _, c := range []struct {
		rules   config.Stream
		headers []record.Header
		report  string
	}{
		{config.Stream{AllowRollup: true}, rollup, ""},
		{config.Stream{AllowRollup: true}, []record.Header{{Key: nats.HeaderRollup, Value: []byte("all")}}, "has removed up to"},
		{config.Stream{AllowRollup: true, MaxRecords: 5}, nil, "has removed up to"},
		{config.Stream{MaxPerSubject: 64}, nil, ""},
		{config.Stream{MaxPerSubject: 65}, nil, "has removed up to"},
		{config.Stream{MaxPerSubject: 80}, nil, ""},
	} {
		s, origin := downWith(mirrorOfA, c.rules)
		for range 70 {
			origin.produceRecord(record.Record{Key: []byte("k"), Value: []byte("v"), Headers: c.headers}, false)
		}
		s.pass(3 * time.Second)
		s.restart()
		s.pass(3 * time.Second)
		s.reports(t, c.report)
	}
}

// Goal: a bucket counts what it has removed before its first reader came. Method: a purge, and a Tail from the start.
func TestPurgeBeforeFirstTailCounts(t *testing.T) {
	w := newWorld(1, &config.Stream{MaxPerSubject: 1})
	w.produce("k", false)
	w.run(time.Second, nil)
	got[Removed](t, w, Purge{})
	same(t, "missed", got[Tailed](t, w, Tail{Limit: 9}).Missed, int64(1))
}

// Goal: a copy reports records that the middle of its origin's log has lost. Method: the origin keeps running, and finds that by a read.
func TestDamagedRangeIsReported(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		s, origin := downWith(rules, config.Stream{})
		for range 4 {
			origin.produce("k", false)
		}
		s.pass(time.Second)
		origin.log[4].compacted, origin.log[5].compacted = true, true
		s.restart()
		s.pass(3 * time.Second)
		s.reports(t, "up to 2 messages")
	}
}

// Goal: the remedy for an origin that needs a consumer repeats and reports nothing. Method: a source of subject k has copied one of three,
// and is refused after a change of retention.
func TestConsumerOfHintContinues(t *testing.T) {
	s, origin := lagging(config.Stream{}, false)
	origin.configure(settingsOf(&config.Stream{Retention: config.RetainInterest}))
	s.resume()
	s.reports(t, "by_start_sequence at 2,")
	origin.ask(PutQueue{Name: "new", Config: queue.Config{Filters: []string{"s.k"}, Start: queue.StartOffset, StartOffset: 1}})
	s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "new"}}}))
	s.pass(3 * time.Second)
	same(t, "records", len(s.log), 3)
	s.reports(t, "")
}

// Goal: a consumer gets the messages that an earlier source has left out. Method: that source began at the third of three.
func TestNewConsumerCopiesWhatStartLeftOut(t *testing.T) {
	s := caughtUp(config.Stream{Sources: []config.StreamSource{{Name: "a", StartSequence: 3}}})
	s.origins["a"].ask(PutQueue{Name: "q"})
	s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
	s.pass(3 * tailWait)
	same(t, "records", len(s.log), 4)
	s.reports(t, "may be copied twice")
}

// Goal: a source reports what retention has removed while its consumer was missing, and only that. Method: another consumer holds the
// stream's start, and a message that none needs is published or not. Then the source gets its consumer, with a filter or without.
func TestGapBeforeConsumerIsReported(t *testing.T) {
	byQueue := config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}
	for name, c := range map[string]struct {
		before  config.Stream
		copies  bool // the first message
		expects bool
	}{
		"it had none":      {sourceOfA, true, true},
		"it was replaced":  {byQueue, true, true},
		"it needed one":    {sourceOfA, false, true},
		"it waited for it": {byQueue, false, true},
		"it is new":        {config.Stream{}, false, false},
	} {
		for _, filters := range [][]string{nil, {"s.*"}} {
			for _, drops := range []bool{false, true} {
				t.Run(fmt.Sprint(name, filters, drops), func(t *testing.T) {
					s := newCopyingRun(1, &config.Stream{})
					origin, put := s.origins["a"], PutQueue{Name: "q", Config: queue.Config{Filters: filters}}
					origin.ask(PutQueue{Name: "other", Config: queue.Config{Filters: []string{"s.held"}}})
					if origin.produce("held", false); c.copies {
						origin.ask(put)
						s.configure(settingsOf(&c.before))
					}
					s.pass(3 * time.Second)
					s.end(s.life)
					s.pass(2 * tailWait)
					origin.ask(DeleteQueue{Name: "q"})
					origin.configure(settingsOf(&config.Stream{Retention: config.RetainInterest}))
					s.settings = settingsOf(&c.before)
					s.restart()
					if s.pass(3 * time.Second); drops {
						origin.produce("unwanted", false)
					}
					s.pass(3 * time.Second)
					if c.copies && c.before.Sources[0].Queue == "" {
						put.Config.Start, put.Config.StartOffset = queue.StartOffset, 1
					}
					origin.ask(put)
					s.settings = settingsOf(&byQueue)
					s.restart()
					s.pass(3 * time.Second)
					same(t, "records", len(s.log), 1)
					if drops && c.expects {
						s.reports(t, "up to 1 messages")
					} else {
						s.reports(t, "")
					}
				})
			}
		}
	}
}

// Goal: a source that gets a consumer reports a deletion since its last copy, and no earlier one. Method: it is removed meanwhile.
func TestDeletionBeforeConsumerIsReported(t *testing.T) {
	for deleted, report := range map[record.Offset]string{1: "", 4: "up to 1 messages"} {
		s := caughtUp(sourceOfA)
		s.configure(settingsOf(&config.Stream{}))
		s.pass(2 * tailWait)
		origin := s.origins["a"]
		origin.produce("k", false)
		origin.produce("k", false)
		s.pass(time.Second)
		got[Removed](t, origin, Remove{Offset: deleted})
		origin.ask(PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: 3}})
		s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
		s.pass(3 * time.Second)
		s.reports(t, report)
	}
}

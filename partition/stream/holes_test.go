package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// giveUp lets the origin a lose a record, and continue in term 2. The loss is recorded when the result is called.
func (s *copyingRun) giveUp(o record.Offset, acknowledged bool) (recordLoss func()) {
	s.origins["a"].log[o].compacted = true
	s.endTerm("a", 0)
	return func() {
		s.amend = func(_ ReadOrigin, in *OriginRead) {
			in.Holes = []Hole{{Span: Span{o, o + 1}, Loss: 1, Term: 2, Acknowledged: acknowledged}}
		}
	}
}

// Goal: a copy reports a hole that its origin's rebuilt index skips, for a day, unless it had copied those records. Method: it has three
// of six records, and the loss is recorded before it resumes, or after it has passed the hole and restarted.
func TestHoleIsReported(t *testing.T) {
	for _, rules := range []config.Stream{sourceOfA, mirrorOfA} {
		for lost, report := range map[record.Offset]string{2: "", 3: "lost messages from sequence 4 to 4"} {
			for _, late := range []bool{false, true} {
				t.Run(fmt.Sprint(rules.IsMirror(), lost, late), func(t *testing.T) {
					s, origin := downWith(rules, config.Stream{})
					for range 3 {
						origin.produce("k", false)
					}
					s.pass(time.Second)
					recordLoss := s.giveUp(lost, true)
					if late {
						s.restart()
						s.pass(3 * time.Second)
					}
					recordLoss()
					for range 2 {
						s.restart()
						s.pass(3 * time.Second)
						s.reports(t, report)
					}
					s.end(s.life)
					s.pass(noticeFor)
					s.restart()
					s.pass(3 * time.Second)
					s.reports(t, "")
				})
			}
		}
	}
}

// Goal: a copy that has had no response reports a hole, which may be why, unless that is acknowledged or before its start. Method: a
// source that is added after the loss.
func TestHoleBeforeFirstResponse(t *testing.T) {
	for _, c := range []struct {
		start        uint64
		acknowledged bool
		report       string
	}{{0, false, "cluster losses"}, {0, true, ""}, {2, true, "cluster losses"}, {3, false, ""}} {
		s := caughtUp(config.Stream{})
		s.giveUp(1, c.acknowledged)()
		s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", StartSequence: c.start}}}))
		s.pass(3 * time.Second)
		s.reports(t, c.report)
	}
}

// Goal: a source that gets a consumer reports no hole that it had copied, and hides none. Method: it has three of five records when the
// origin loses one, and has seen the recorded loss or not when it gets a consumer at its position.
func TestHoleBeforeConsumer(t *testing.T) {
	for _, c := range []struct {
		lost               record.Offset
		acknowledged, seen bool
		report             string
	}{{1, true, true, ""}, {1, false, true, ""}, {3, true, true, "sequence 4 to 4"}, {3, true, false, "sequence 4 to 4"}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			s, origin := downWith(sourceOfA, config.Stream{})
			origin.produce("k", false)
			origin.produce("k", false)
			s.pass(time.Second)
			recordLoss := s.giveUp(c.lost, c.acknowledged)
			if c.seen {
				recordLoss()
			}
			s.restart()
			s.pass(3 * time.Second)
			origin.ask(PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: 5}})
			s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
			recordLoss()
			s.pass(3 * time.Second)
			s.reports(t, c.report)
		})
	}
}

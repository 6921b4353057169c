package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a source that gets a consumer reports the new messages of a lost end that the consumer starts after. Method: while the copy is
// down, the origin loses two of three records and gets three others. A consumer that starts at the lost end is the control.
func TestLostEndBeforeTakeover(t *testing.T) {
	for start, report := range map[record.Offset]string{3: "2 to 3 are not copied", 1: "has lost its messages after sequence 1"} {
		s := caughtUp(sourceOfA)
		origin := s.origins["a"]
		s.pass(3 * tailWait)
		s.end(s.life)
		s.pass(2 * tailWait)
		s.endTerm("a", 2)
		origin.restart()
		s.pass(3 * time.Second)
		for range 3 {
			origin.produce("new", false)
		}
		got[Put](t, origin, PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: start}})
		s.settings = settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}})
		s.restart()
		s.pass(3 * tailWait)
		s.reports(t, report)
		same(t, "records", len(s.log), 7-int(start))
	}
}

// Goal: a source that returns to an earlier position reports the repeated messages, also if a lost end lies between. Method: it gets a
// consumer, which copies past the lost end, and loses it again.
func TestReturnAfterLostEnd(t *testing.T) {
	s := caughtUp(sourceOfA)
	origin := s.origins["a"]
	got[Put](t, origin, PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: 3}})
	s.configure(settingsOf(&config.Stream{Sources: []config.StreamSource{{Name: "a", Queue: "q"}}}))
	s.pass(3 * tailWait)
	s.endTerm("a", 2)
	origin.restart()
	s.pass(3 * tailWait)
	for range 4 {
		origin.produce("new", false)
	}
	s.pass(3 * tailWait)
	s.configure(settingsOf(&sourceOfA))
	s.pass(3 * tailWait)
	s.reports(t, "2 to 5 may be copied twice")
}

package stream

import (
	"strings"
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

func withSources(sources ...config.StreamSource) Settings {
	return settingsOf(&config.Stream{Sources: sources})
}

var (
	filteredA = config.StreamSource{Name: "a", Filter: "s.k"}
	mappedA   = config.StreamSource{Name: "a", Transforms: []config.Mapping{{Source: "s.k", Destination: "s.mapped"}}}
)

// whileDown changes an origin while its copy does not run, and starts that with other sources.
func (s *copyingRun) whileDown(change func(origin *world), sources ...config.StreamSource) {
	s.pass(3 * tailWait)
	s.end(s.life)
	s.pass(2 * tailWait)
	change(s.origins["a"])
	s.pass(3 * time.Second)
	s.settings = withSources(sources...)
	s.restart()
	s.pass(3 * tailWait)
}

// removing gives an origin two records, and then has it handle a request.
func removing(request any) func(*world) {
	return func(origin *world) {
		origin.produce("k", false)
		origin.produce("k", false)
		origin.run(time.Second, nil)
		origin.ask(request)
	}
}

// Goal: a changed source reports what the origin has removed before its first response, unless that was copied. Method: each kind of
// change and of removal, after three copied records and two others.
func TestChangedSourceReportsRemovals(t *testing.T) {
	limit := func(origin *world) {
		removing(Describe{})(origin)
		origin.configure(settingsOf(&config.Stream{MaxRecords: 1}))
	}
	for change, c := range map[string]struct {
		from config.Stream
		to   []config.StreamSource
	}{
		"filter":    {sourceOfA, []config.StreamSource{filteredA}},
		"transform": {sourceOfA, []config.StreamSource{mappedA}},
		"split":     {sourceOfA, []config.StreamSource{{Name: "a", Filter: "s.other"}, filteredA}},
		"mirror":    {mirrorOfA, sourceOfA.Sources},
	} {
		for removal, r := range map[string]struct {
			remove func(*world)
			report string
		}{
			"purge":    {removing(Purge{}), "has removed up to 2 messages"},
			"deletion": {removing(Remove{Offset: 3}), "has removed up to 1 messages"},
			"limit":    {limit, "has removed up to 1 messages"},
			"copied":   {removing(Purge{Before: 3}), ""},
		} {
			t.Run(change+" "+removal, func(t *testing.T) {
				s := caughtUp(c.from)
				s.whileDown(r.remove, c.to...)
				s.reports(t, r.report)
			})
		}
	}
}

// Goal: a source answers for its predecessor once, and a further source takes the origin as it finds it. Method: a change, then copied
// records are purged, and another source is added.
func TestAddedSourceReplacesNothing(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.configure(withSources(filteredA))
	s.origins["a"].produce("k", false)
	s.pass(3 * tailWait)
	same(t, "records, as the changed source starts anew", len(s.log), 7)
	s.whileDown(func(origin *world) { origin.ask(Purge{}) }, filteredA, mappedA)
	same(t, "a removal is reported", strings.Contains(s.problems(), "has removed"), false)
}

// Goal: a change does not end the report of a loss. Method: a change after a reported purge.
func TestChangedSourceKeepsReport(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.whileDown(removing(Purge{}), sourceOfA.Sources...)
	s.configure(withSources(filteredA))
	s.pass(3 * tailWait)
	s.reports(t, "has removed up to 2 messages")
}

// Goal: a changed source reports an origin that is no longer what its predecessor has read. Method: it is recreated, or loses its end.
func TestChangedSourceReportsOtherOrigin(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.whileDown(func(*world) { s.ids["a"] = record.TopicID{9} }, filteredA)
	s.reports(t, "old one after sequence 3 were not copied")
	s = caughtUp(sourceOfA)
	s.whileDown(func(*world) { s.endTerm("a", 2) }, filteredA)
	s.reports(t, "has lost its messages after sequence 1")
}

// Goal: a source that keeps its consumer and gets a transform reports a purge, and nothing without one. Method: both.
func TestChangedSourceWithSameConsumer(t *testing.T) {
	for request, report := range map[any]string{Purge{}: "4 to 5 are not copied", Describe{}: ""} {
		s := caughtUp(config.Stream{})
		got[Put](t, s.origins["a"], PutQueue{Name: "q"})
		s.configure(withSources(config.StreamSource{Name: "a", Queue: "q"}))
		s.whileDown(removing(request), config.StreamSource{Name: "a", Queue: "q", Transforms: mappedA.Transforms})
		s.reports(t, report)
	}
}

// Goal: a changed source reports the tombstones that its predecessor was too late for. Method: a gap in a compacted origin, while the copy
// is down for longer than tombstones stay.
func TestChangedSourceReportsTombstones(t *testing.T) {
	s := caughtUp(sourceOfA)
	settings := settingsOf(&config.Stream{MaxPerSubject: 1})
	settings.Compacted, settings.TombstonesFor = true, time.Minute
	s.origins["a"].configure(settings)
	s.whileDown(func(origin *world) {
		removing(Describe{})(origin)
		s.pass(2 * time.Minute)
	}, filteredA)
	s.reports(t, "has removed up to")
}

// Goal: a removed source is not used up by one with other subjects. Method: one of two filters is removed, with or before a change of
// the other. It returns with a transform after a purge.
func TestSourceSucceedsOwnSubjects(t *testing.T) {
	other, changed := config.StreamSource{Name: "a", Filter: "s.other.>"}, config.StreamSource{Name: "a", Filter: "s.other.x"}
	for _, between := range []config.StreamSource{other, changed} {
		s := caughtUp(config.Stream{Sources: []config.StreamSource{filteredA, other}})
		s.whileDown(func(*world) {}, between)
		s.whileDown(func(*world) {}, changed)
		s.whileDown(func(origin *world) { origin.produce("k", false) }, changed)
		s.reports(t, "")
		s.whileDown(func(origin *world) { origin.ask(Purge{}) }, changed, mappedA)
		s.reports(t, "has removed up to 1 messages")
	}
}

// Goal: a source that is split in two updates reports what the second half has missed between them, unless it is told to start later.
func TestSourceSplitInTwoSteps(t *testing.T) {
	other := config.StreamSource{Name: "a", Filter: "s.other"}
	for _, startsLater := range []bool{false, true} {
		s := caughtUp(sourceOfA)
		s.whileDown(func(*world) {}, other)
		s.whileDown(removing(Describe{}), other)
		added, report := filteredA, "has removed up to 2 messages"
		if startsLater {
			added.StartTime, report = new(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)), ""
		}
		s.whileDown(func(origin *world) { origin.ask(Purge{}) }, other, added)
		s.reports(t, report)
	}
}

// Goal: a queue that begins between the ends of two replaced sources reports both the gap and the overlap.
func TestQueueBetweenReplacedSources(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.whileDown(func(*world) {}, filteredA)
	s.whileDown(removing(Describe{}), filteredA)
	s.whileDown(func(origin *world) {
		got[Put](t, origin, PutQueue{Name: "q", Config: queue.Config{Start: queue.StartOffset, StartOffset: 4}})
	}, config.StreamSource{Name: "a", Queue: "q"})
	s.reports(t, "4 to 4 are not copied")
	s.reports(t, "5 to 5 may be copied twice")
}

// Goal: a wider source answers for each of its subjects, whichever source has read it last. Method: "s.k" is dropped from the sources,
// by a removal or a narrower filter, and gets a record. That is purged or not. Then the remaining source is widened.
func TestWidenedSourceAnswersForEachSubject(t *testing.T) {
	other := config.StreamSource{Name: "a", Filter: "s.other"}
	for _, first := range [][]config.StreamSource{{filteredA, other}, sourceOfA.Sources} {
		for request, report := range map[any]string{Purge{}: "has removed up to 2 messages", Describe{}: "1 to 3 may be copied twice"} {
			s := caughtUp(config.Stream{Sources: first})
			s.whileDown(func(*world) {}, other)
			s.whileDown(removing(Describe{}), other)
			s.whileDown(func(origin *world) { origin.ask(request) }, config.StreamSource{Name: "a", Filter: "s.>"})
			s.reports(t, report)
			same(t, "a removal is reported", strings.Contains(s.problems(), "has removed"), request == Purge{})
		}
	}
}

// Goal: a source that was removed long ago causes no false alarm. Method: one of two is removed, with the other's subjects or not. The
// other copies more records, which are purged, and is then changed.
func TestChangedSourceIgnoresEarlierRemoval(t *testing.T) {
	for _, filter := range []string{"", "s.other"} {
		s := caughtUp(config.Stream{Sources: []config.StreamSource{{Name: "a", Filter: filter}, filteredA}})
		s.whileDown(removing(Describe{}), filteredA)
		s.whileDown(func(origin *world) { origin.ask(Purge{}) }, mappedA)
		s.reports(t, "")
	}
}

// Goal: a start time excuses a gap only if it is after the predecessor's removal. Method: a purge while there is no source.
func TestSuccessorWithStartTime(t *testing.T) {
	for shift, report := range map[time.Duration]string{time.Second: "", -time.Hour: "has removed up to 2 messages"} {
		s := caughtUp(sourceOfA)
		s.whileDown(func(*world) {})
		start := s.life.wall.Add(shift)
		s.whileDown(removing(Purge{}), config.StreamSource{Name: "a", Filter: "s.k", StartTime: &start})
		s.reports(t, report)
	}
}

// Goal: a changed source reports a recreated origin, although it has found the old one. Method: its consumer does not exist.
func TestWaitingSuccessorReportsOtherOrigin(t *testing.T) {
	waiting := config.StreamSource{Name: "a", Queue: "q"}
	for _, last := range []config.StreamSource{waiting, filteredA} {
		s := caughtUp(sourceOfA)
		s.whileDown(func(*world) {}, waiting)
		s.whileDown(func(*world) { s.ids["a"] = record.TopicID{9} }, last)
		s.reports(t, "old one after sequence 3 were not copied")
	}
}

// Goal: a change ends no other report either. Method: a notice and an unsure rollup, then a filter with the same or other subjects.
func TestChangedSourceKeepsNotices(t *testing.T) {
	for _, filter := range []string{"s.*", "s.other"} {
		s := caughtUp(config.Stream{Sources: []config.StreamSource{filteredA}})
		s.whileDown(func(*world) { s.ids["a"] = record.TopicID{9} }, filteredA)
		s.life.sourcing.feeds[0].UnsureAt = s.life.wall
		s.configure(withSources(config.StreamSource{Name: "a", Filter: filter}))
		s.pass(3 * tailWait)
		s.reports(t, "was deleted and created again")
		s.reports(t, "older rollups")
	}
}

package stream

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *copyingRun) hasRepeats() bool {
	copied := map[uint64]bool{}
	for i := range s.log {
		from, _ := nats.ParseStreamSource(header(&s.log[i].Record, nats.HeaderStreamSource))
		copied[from.Sequence] = true
	}
	return len(copied) < len(s.log)
}

// Goal: a changed source reports it if it repeats messages, and not otherwise. Method: each kind of change, with and without a restart.
// The origin gets a record of "s.k" and one of "s.j" before each step, and the log tells whether any is copied twice.
func TestChangedSourceReportsRepeats(t *testing.T) {
	type sources = []config.StreamSource
	filtered := func(filter string) config.StreamSource { return config.StreamSource{Name: "a", Filter: filter} }
	mapped := func(to string) config.StreamSource {
		return config.StreamSource{Name: "a", Transforms: []config.Mapping{{Source: "s.k", Destination: to}}}
	}
	k, j, all := filtered("s.k"), filtered("s.j"), filtered("")
	for name, c := range map[string]struct {
		steps   []sources
		repeats string
	}{
		"widened":         {[]sources{{k}, {all}}, "1 to 2"},
		"narrowed":        {[]sources{{all}, {j}}, "2 to 2"},
		"split":           {[]sources{{all}, {k, j}}, "1 to 2"},
		"merged":          {[]sources{{k, j}, {all}}, "1 to 2"},
		"destination":     {[]sources{{mapped("s.x")}, {mapped("s.y")}}, "1 to 2"},
		"removed first":   {[]sources{{k}, {}, {all}}, "1 to 2"},
		"added first":     {[]sources{{k}, {k, all}, {all}}, "1 to "},
		"changed back":    {[]sources{{k}, {{Name: "a", StartSequence: 3}}, {k}}, "3 to 4"},
		"early start":     {[]sources{{all}, {{Name: "a", Filter: "s.*", StartSequence: 2}}}, "2 to 2"},
		"late start":      {[]sources{{k}, {{Name: "a", StartSequence: 3}}}, ""},
		"late time":       {[]sources{{k}, {{Name: "a", StartTime: new(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC))}}}, ""},
		"other subjects":  {[]sources{{k}, {j}}, ""},
		"other origin":    {[]sources{{k}, {{Name: "b"}}}, ""},
		"no destination":  {[]sources{{k}, {mapped("")}}, ""},
		"added again":     {[]sources{{k}, {}, {k}}, ""},
		"nothing between": {[]sources{{all}, {filtered("s.none")}, {all}}, ""},
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				s := newCopyingRun(1, &config.Stream{})
				for _, step := range c.steps {
					produce := func(origin *world) {
						origin.produce("k", false)
						origin.produce("j", false)
					}
					if restarts {
						s.whileDown(produce, step...)
						continue
					}
					s.configure(withSources(step...))
					produce(s.origins["a"])
					s.pass(3 * tailWait)
				}
				same(t, "a message is copied twice", s.hasRepeats(), c.repeats != "")
				if c.repeats == "" {
					s.reports(t, "")
					return
				}
				s.reports(t, "from sequence "+c.repeats)
				s.reports(t, "may be copied twice")
			})
		}
	}
}

// Goal: a source that replaces a mirror reports the repeats too.
func TestSourceRepeatsMirror(t *testing.T) {
	s := caughtUp(mirrorOfA)
	s.whileDown(func(*world) {}, sourceOfA.Sources...)
	s.reports(t, "1 to 3 may be copied twice")
}

// Goal: the range includes a mirror's copies after its last saved position. Method: saves fail until a crash.
func TestSourceRepeatsUnsavedMirror(t *testing.T) {
	s := caughtUp(mirrorOfA)
	s.refusal = errLost
	s.origins["a"].produce("k", false)
	s.pass(time.Second)
	same(t, "records", len(s.log), 4)
	s.whileDown(func(*world) { s.refusal = nil }, sourceOfA.Sources...)
	s.reports(t, "1 to 4 may be copied twice")
}

// Goal: nothing is repeated before its report is saved. Method: a source returns to its earlier position, and saves fail from the
// origin's first response on, until a restart.
func TestRepeatsWaitForTheirReport(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.configure(withSources(config.StreamSource{Name: "a", Filter: "s.k", StartSequence: 4}))
	s.origins["a"].produce("k", false)
	s.pass(3 * tailWait)
	s.amend = func(ReadOrigin, *OriginRead) { s.refusal = errLost }
	s.configure(settingsOf(&sourceOfA))
	s.pass(time.Second)
	same(t, "records", len(s.log), 4)
	s.amend, s.refusal = nil, nil
	s.restart()
	s.pass(3 * tailWait)
	s.reports(t, "4 to 4 may be copied twice")
}

// Goal: a report of repeats hides no earlier report, and a long series of them has a limit. Method: a recreated origin, then changes.
func TestRepeatsKeepEarlierNotice(t *testing.T) {
	s := caughtUp(sourceOfA)
	s.whileDown(func(*world) { s.ids["a"] = record.TopicID{9} }, sourceOfA.Sources...)
	for i := range 20 {
		s.configure(withSources(config.StreamSource{Name: "a", Transforms: []config.Mapping{{Destination: strings.Repeat("x.", i+1) + ">"}}}))
		s.pass(3 * time.Second)
		if s.reports(t, "1 to 3 may be copied twice"); i < 3 {
			s.reports(t, "was deleted and created again")
		}
	}
	same(t, "the report is short", len(s.problems()) < 5000, true)
}

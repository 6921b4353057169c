package capture

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
)

// schedule is a source whose passes are not run: a test says how each one ends, and what time it is. tests/connect has the real ones.
type schedule struct {
	*source
	t        *testing.T
	now      time.Time
	requests capturestate.ComparisonRequests
	last     [capturestate.Lanes]dueness
}

type silentDatabase struct{ Database }

func (silentDatabase) Warnings() []string { return nil }

func newSchedule(t *testing.T, tables ...string) *schedule {
	s := &schedule{t: t, now: time.Unix(1e9, 0), requests: capturestate.ComparisonRequests{}}
	config, _ := connect.Settle(Keys("1"), connect.Config{"database.hostname": "a"})
	settings, _ := ReadSettings(config, "schema")
	task := connect.Task{Config: config, Now: func() time.Time { return s.now }, Logger: slog.New(slog.DiscardHandler)}
	s.source = NewSource(task, settings, silentDatabase{}).(*source)
	s.comparer = &capturestate.Comparer{Requests: func() capturestate.ComparisonRequests { return s.requests }, Scrub: strings.Clone}
	s.tables, s.ids, s.reached = progresses{}, map[Name]string{}, probe{at: s.now, request: 1}
	for _, table := range tables {
		p := s.table(table)
		p.done, p.ReadMs, s.ids[Name{"s", table}] = true, s.now.UnixMilli(), ""
	}
	return s
}

func (s *schedule) table(name string) *progress { return s.tables.of(Name{"s", name}) }

func (s *schedule) request(table string) { s.requests["s."+table] = uint64(s.now.UnixMilli()) }

// pass ends the lane's next pass, and returns its table, or "" if none is due.
func (s *schedule) pass(lane capturestate.Lane, r passResult, failure error) string {
	s.t.Helper()
	s.now = s.now.Add(time.Second)
	n, why := s.nextComparison(lane, s.last[lane])
	if why == notDue {
		return ""
	}
	s.last[lane] = why
	job, _, err := s.beginComparison(s.t.Context(), n)
	if err := errors.Join(err, s.endPass(s.t.Context(), job, r, failure)); err != nil {
		s.t.Fatal(err)
	}
	return n.Table
}

// compare requests a comparison of the table t.
func (s *schedule) compare(f findings, failure error) {
	s.request("t")
	for s.pass(capturestate.ShortLane, passResult{findings: f}, failure) != "" {
	}
}

// warns requires a warning about the table t, or none for "".
func (s *schedule) warns(want string) {
	s.t.Helper()
	if got := strings.Join(s.tableWarnings(Name{"s", "t"}, s.table("t")), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

// notes is warns for the caveat.
func (s *schedule) notes(want string) {
	s.t.Helper()
	if got := s.comparisonCaveat(s.table("t")); !strings.Contains(got, want) || want == "" && got != "" {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

func (s *schedule) dismissWarnings() {
	s.now = s.now.Add(time.Second)
	s.task.Snapshots = map[string]connect.Snapshot{"s.t": {ID: uint64(s.now.Unix()), Dismiss: true}}
	if err := s.dismiss(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	s.warns("")
}

func differing(fingerprints ...uint32) findings {
	return findings{Different: int64(len(fingerprints)), Sample: lowest(fingerprints)}
}

var (
	errTrouble = errors.New("trouble")
	equalPass  = passResult{}
)

// Goal: failures warn only while they last, and hide no difference. Method: after an upgrade, and with unconfirmed findings.
func TestFailedComparisonIsRepeated(t *testing.T) {
	for _, upgrade := range []bool{true, false} {
		s := newSchedule(t, "t")
		want := "after an upgrade (the last try: trouble)"
		if !upgrade {
			s.compare(findings{}, errTrouble)
			s.warns("")
			want = "may differ"
		}
		s.table("t").Unverified = upgrade
		s.compare(differing(1), errTrouble)
		s.notes("cannot compare")
		s.warns(want)
		s.now = s.now.Add(firstRetryDelay)
		for range maxPassFailures {
			s.pass(capturestate.ShortLane, passResult{}, errTrouble)
		}
		s.now = s.now.Add(firstRetryDelay)
		s.pass(capturestate.ShortLane, equalPass, nil) // not yet due
		s.warns(want)
		s.now = s.now.Add(firstRetryDelay)
		s.pass(capturestate.ShortLane, equalPass, nil)
		s.warns("")
	}
}

// Goal: equality ends the warnings of comparisons, and no others. Method: each warning alone, and followed by another cause.
func TestEqualEndsWarnings(t *testing.T) {
	for _, upgrade := range []bool{true, false} {
		s, n := newSchedule(t, "t"), Name{"s", "t"}
		differ := func() {
			s.table("t").Unverified = upgrade
			s.compare(findings{Surplus: 1}, nil)
		}
		differ()
		s.compare(findings{Incomplete: true}, nil)
		s.warns("a comparison")
		s.compare(findings{}, nil)
		s.warns("")
		differ()
		if err := errors.Join(s.addGap(t.Context(), n, Gap{Why: "a gap"}), s.omit(t.Context(), n, "an omission")); err != nil {
			t.Fatal(err)
		}
		s.compare(findings{}, nil)
		s.warns("a gap")
		s.warns("an omission")
	}
}

// Goal: --dismiss accepts the differences of its time, and no later ones. Method: they heal, are replaced, and exceed the sample.
func TestDismissAcceptsKnownDifferences(t *testing.T) {
	s := newSchedule(t, "t")
	s.table("t").Gap = Gap{Why: "a gap"}
	s.dismissWarnings()
	if s.pass(capturestate.ShortLane, passResult{findings: differing(1, 2)}, nil) == "" {
		t.Fatal("the accepted differences are not counted at once")
	}
	s.compare(differing(2), nil)
	s.warns("")
	s.notes("")
	s.compare(differing(3), nil)
	s.warns(foundDifferent)
	var many []uint32
	for i := range uint32(2 * maxSample) {
		many = append(many, i)
	}
	s.compare(differing(many...), nil)
	s.dismissWarnings()
	s.compare(differing(many[1:]...), nil)
	s.warns("")
	s.notes("dismissed differences")
	s.compare(differing(append(many[1:], 999)...), nil)
	s.warns(foundDifferent)
}

// Goal: no comparison starves, and a flush waits for no long one. Method: a large table is upgraded, and requested before each pass,
// while another one is due.
func TestComparisonsTakeTurns(t *testing.T) {
	s := newSchedule(t, "t", "daily")
	s.now = s.now.Add(25 * time.Hour)
	s.table("t").Unverified, s.flushDeadline = true, s.now.Add(time.Hour)
	before := s.flushed()
	for range 2 {
		s.pass(capturestate.ShortLane, passResult{}, errLarge)
	}
	if before != 0 || s.flushed() != 1 {
		t.Errorf("flushed %d, then %d", before, s.flushed())
	}
	var order []string
	s.last[capturestate.LongLane] = periodic
	for range 3 {
		s.request("t")
		s.table("daily").Compared.EndedMs, s.table("daily").lane, s.table("t").lane = 0, capturestate.LongLane, capturestate.LongLane
		order = append(order, s.pass(capturestate.LongLane, equalPass, nil))
	}
	if fmt.Sprint(order) != "[t daily t]" {
		t.Error(order)
	}
}

// Goal: a comparison does not answer a request that is later than its start. Method: request another one during a pass.
func TestRequestDuringComparison(t *testing.T) {
	s, n := newSchedule(t, "t"), Name{"s", "t"}
	s.request("t")
	job, _, err := s.beginComparison(t.Context(), n)
	s.now = s.now.Add(time.Second)
	s.request("t")
	if err := errors.Join(err, s.endPass(t.Context(), job, equalPass, nil)); err != nil || s.dueness(n, s.requests) != awaited {
		t.Errorf("the later request is not due: %v", err)
	}
}

// Goal: a doubt makes a comparison due at once and outlasts failures. If that cannot tell, each remedy ends the warning, but no time.
// Method: the table was just compared; its next comparison fails, and the one after that finds differences that a transform may explain.
func TestDoubtedTable(t *testing.T) {
	for _, remedy := range []string{"--dismiss", "--truncate", "empty its copies"} {
		s, n := newSchedule(t, "t"), Name{"s", "t"}
		s.settings.Config["unwrap"] = fmt.Sprint(remedy == "empty its copies")
		s.compare(findings{}, nil)
		s.doubtTables()
		for range maxPassFailures {
			if s.pass(capturestate.ShortLane, passResult{}, errAltered) == "" {
				t.Fatal("it is not due")
			}
		}
		s.warns("not yet verified")
		s.settings.Config["transforms"], s.settings.Config["transforms.a.type"] = "a", "Expr"
		s.compare(differing(1), nil)
		s.now = s.now.Add(maxRetryDelay)
		s.compare(findings{}, errSeveralTopics)
		s.warns(remedy)
		if got := fmt.Sprint(s.Warnings()); !strings.Contains(got, remedy) {
			t.Error(got)
		}
		if remedy == "--dismiss" {
			s.dismissWarnings()
			continue
		}
		s.task.Snapshots = map[string]connect.Snapshot{"s.t": {ID: 1, Truncate: remedy == "--truncate"}}
		s.table("t").table = &Table{Name: n}
		s.begin(n, false, &Catalog{})
		s.warns("")
	}
}

// Goal: --dismiss accepts nothing that a later restore has caused. Method: it is carried out before the task attempt that finds another
// server, or by that attempt.
func TestDismissBeforeDoubt(t *testing.T) {
	for _, pending := range []bool{false, true} {
		s := newSchedule(t, "t")
		s.table("t").Stale = true
		if s.task.Snapshots = map[string]connect.Snapshot{"s.t": {ID: 1, Dismiss: true}}; !pending {
			s.dismissWarnings()
		}
		s.db, s.earlier.incarnation = provingDatabase{incarnation: "second"}, "first"
		if _, err := s.dismissAndVerify(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.warns("not yet verified")
		s.pass(capturestate.ShortLane, passResult{findings: differing(1)}, nil)
		s.warns(foundDifferent)
	}
}

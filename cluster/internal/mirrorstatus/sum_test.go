package mirrorstatus

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

var now = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

func mirrored(name string, partitions int) mirror.Topic {
	return mirror.Topic{Name: name, Partitions: partitions, Origin: mirror.Origin{Mirror: "old", Cluster: "c1"}}
}

func promoted(name string, partitions int, reverse bool) mirror.Topic {
	t := mirrored(name, partitions)
	t.Promotion = &mirror.Promotion{Time: now, Cut: make([]record.Offset, partitions), Reverse: reverse}
	return t
}

// row has 100 offsets in each partition, and was checked just now.
func row(name string, partitions int, state mirror.State, lag int64, changes ...func(*mirror.TopicProgress)) mirror.TopicProgress {
	r := mirror.TopicProgress{Name: name, Partitions: partitions, State: state, LagRecords: lag, Checked: now}
	r.Offsets = int64(100 * partitions)
	for _, change := range changes {
		change(&r)
	}
	return r
}

func aged(by time.Duration) func(*mirror.TopicProgress) {
	return func(r *mirror.TopicProgress) { r.Checked = now.Add(-by) }
}
func because(why string) func(*mirror.TopicProgress) {
	return func(r *mirror.TopicProgress) { r.Reason = why }
}
func unchecked(r *mirror.TopicProgress) { r.Checked = time.Time{} }

func running(rows ...mirror.TopicProgress) Task {
	return Task{Report: &Report{Progress: mirror.Progress{Topics: rows}}}
}

func figuresText(state mirror.State, f mirror.Figures) string {
	text := string(state) + " lag=?"
	if f.LagRecords != nil {
		text = fmt.Sprintf("%s lag=%d %d%%", state, *f.LagRecords, *f.Percent)
	}
	if f.Stale {
		text += " stale " + now.Sub(f.Checked).String()
	}
	if f.LeftMs != nil && *f.LeftMs > 0 {
		text += fmt.Sprintf(" left=%dms", *f.LeftMs)
	}
	return text
}

func statusText(s mirror.Status) string {
	parts := []string{figuresText(s.State, s.Figures)}
	if s.CaughtUp {
		parts[0] += " caught up"
	}
	for _, t := range s.Topics {
		parts = append(parts, t.Name+" "+figuresText(t.State, t.Figures))
	}
	for _, p := range s.Problems {
		parts = append(parts, fmt.Sprintf("[%s] %s", p.Kind, p.What))
	}
	return strings.Join(parts, " | ")
}

const (
	following, copying, waiting, stopped = mirror.StateFollowing, mirror.StateCopying, mirror.StateWaiting, mirror.StateStopped
)

var (
	onlyA     = []mirror.Topic{mirrored("a", 2)}
	aAndB     = []mirror.Topic{mirrored("a", 2), mirrored("b", 1)}
	lastKnown = []mirror.TopicProgress{row("a", 2, waiting, 40, aged(time.Hour))}
)

var sums = []struct {
	name string
	in   Input
	want string
}{
	{"two tasks share a topic", Input{Topics: onlyA, Tasks: []Task{running(row("a", 1, following, 0)), running(row("a", 1, following, 1))}},
		"following lag=1 99% caught up | a following lag=1 99%"},
	{"the time left follows the gain", Input{Topics: aAndB, Tasks: []Task{{Report: &Report{
		Progress: mirror.Progress{Topics: []mirror.TopicProgress{row("a", 2, copying, 100), row("b", 1, copying, 50)}},
		Gains:    map[string]float64{"a": 20, "b": -5},
	}}}}, "copying lag=150 50% left=10000ms | a copying lag=100 50% left=5000ms | b copying lag=50 50%"},
	{"it falls behind", Input{Topics: onlyA, Tasks: []Task{running(
		row("a", 2, following, 50, func(r *mirror.TopicProgress) { r.LagMs = 60_000 }),
	)}}, "copying lag=50 75% | a copying lag=50 75%"},
	{"more topics may come", Input{Topics: onlyA, Tasks: []Task{{Report: &Report{
		Progress: mirror.Progress{Topics: []mirror.TopicProgress{row("a", 2, following, 0)}, FirstRefresh: true},
	}}}}, "following lag=0 100% | a following lag=0 100%"},
	{"a new partition is not reported yet", Input{Topics: onlyA, Tasks: []Task{running(row("a", 1, following, 0))}},
		"waiting lag=? | a waiting lag=? | [waiting] topic a is waiting: no running task reports 1 partition"},
	{"a failed task", Input{Topics: onlyA, Stored: lastKnown, Tasks: []Task{running(row("a", 1, following, 5)), {Trouble: "x", Failed: true}}},
		"stopped lag=40 80% stale 1h0m0s | a waiting lag=40 80% stale 1h0m0s | [task] task 1: x"},
	{"an idle task fails", Input{Topics: onlyA, Tasks: []Task{running(row("a", 2, following, 0)), {Trouble: "x"}}},
		"waiting lag=0 100% | a following lag=0 100% | [task] task 1: x"},
	{"no connection", Input{Topics: onlyA, Tasks: []Task{{Trouble: "x", Disconnected: true}, {Trouble: "x", Disconnected: true}}},
		"waiting lag=? | a waiting lag=? | [source] no connection to the source in tasks 0, 1: x"},
	{"a task that hangs", Input{Topics: onlyA, Tasks: []Task{running(row("a", 2, following, 0, aged(time.Hour)))}},
		"waiting lag=0 100% stale 1h0m0s | a waiting lag=0 100% stale 1h0m0s | " +
			"[waiting] topic a is waiting: its task has not seen the source for over a minute"},
	{"paused", Input{Halted: mirror.StatePaused, Topics: onlyA, Stored: lastKnown},
		"paused lag=40 80% stale 1h0m0s | a paused lag=40 80% stale 1h0m0s | " +
			"[paused] the mirror is paused, and misses what the source deletes meanwhile"},
	{"paused, with half of the stored offsets", Input{Halted: mirror.StatePaused, Topics: onlyA, Stored: []mirror.TopicProgress{
		row("a", 1, stopped, 0, because("recreated"), func(r *mirror.TopicProgress) { r.Missed = 3 }),
	}}, "paused lag=? | a stopped lag=? | [paused] the mirror is paused, and misses what the source deletes meanwhile | " +
		"[stopped] topic a is stopped: recreated | [missed] the source has deleted 3 offsets of topic a before the copy"},
	{"no false zero", Input{Topics: aAndB, Tasks: []Task{running(row("a", 2, following, 0), row("b", 1, copying, 0, unchecked))}},
		"copying lag=? | a following lag=0 100% | b copying lag=?"},
	{"a topic that cannot be created", Input{Tasks: []Task{running(row("c", 1, stopped, 0, unchecked, because("it exists")))}},
		"stopped lag=? | c stopped lag=? | [stopped] topic c is stopped: it exists"},
	{"a warning repeats a reason", Input{
		Topics: onlyA, Warnings: []string{"x: y", "the copy of a/0 waits: x: y", "y"},
		Tasks: []Task{running(row("a", 2, waiting, 0, aged(5*time.Second), because("x: y")))},
	}, "waiting lag=0 100% stale 5s | a waiting lag=0 100% stale 5s | [waiting] topic a is waiting: x: y | [warning] y"},
	{"no topic", Input{Tasks: []Task{running()}}, "waiting lag=? | [waiting] the mirror has no topic yet"},
	{"a report from before the promotion", Input{
		Topics: []mirror.Topic{promoted("a", 2, false), promoted("b", 1, true)},
		Tasks:  []Task{running(row("a", 2, following, 0), row("b", 1, following, 0))},
	}, "waiting lag=? | a promoted lag=? | b waiting lag=? | [waiting] topic b is waiting: no running task reports 1 partition"},
	{"groups are not copied back", Input{Topics: []mirror.Topic{promoted("a", 1, true)}, Tasks: []Task{running(
		row("a", 1, mirror.StateReversed, 0, func(r *mirror.TopicProgress) { r.GroupsBehind = 1 }),
	)}}, "reversed lag=0 100% | a reversed lag=0 100%"},
	{"a forgotten producer", Input{Topics: []mirror.Topic{promoted("a", 1, false)}, Tasks: []Task{running(
		row("a", 1, mirror.StatePromoted, 0, func(r *mirror.TopicProgress) { r.BeyondCut = 2 }),
	)}}, "promoted lag=? caught up | a promoted lag=? | [beyond cut] the source has 2 offsets of topic a beyond the cut"},
	{"removed", Input{Halted: mirror.StateRemoved, Topics: []mirror.Topic{mirrored("a", 1), promoted("b", 1, true)}},
		"removed lag=? | a removed lag=? | b removed lag=? | [removed] the mirror is removed, and has left 1 read-only topic | " +
			"[removed] the mirror is removed, so nothing is copied back from 1 reversed topic"},
	{"a hidden topic", Input{
		Topics: []mirror.Topic{mirrored("pay", 1), mirrored("payments", 1)}, Hidden: func(topic string) bool { return topic == "pay" },
		Warnings: []string{"see pay/0, pay-value and pay."},
		Tasks:    []Task{running(row("pay", 1, stopped, 1, because("x")), row("payments", 1, following, 0))},
	}, "stopped lag=1 99% | payments following lag=0 100% | [stopped] 1 topic is stopped: a user who may describe them sees why | " +
		"[warning] see [hidden]/0, [hidden]-value and [hidden]."},
}

// Goal: the status is right in each state of tasks and topics. Method: a table of inputs, and the whole status as text.
func TestSum(t *testing.T) {
	for _, c := range sums {
		c.in.Name, c.in.Now = "old", now
		s := Sum(c.in)
		if got := statusText(s); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
		if s.Healthy != (len(s.Problems) == 0) || s.Problems == nil {
			t.Errorf("%s: healthy %t with the problems %v", c.name, s.Healthy, s.Problems)
		}
	}
}

// randomInput deals partitions to tasks, of which some do not run. whole has the topics whose partitions are all reported and current.
func randomInput(r *rand.Rand) (in Input, whole map[string]bool) {
	in, whole = Input{Name: "old", Now: now, Tasks: make([]Task, 1+r.IntN(3))}, map[string]bool{}
	for n := range in.Tasks {
		if r.IntN(5) > 0 {
			in.Tasks[n] = running()
		}
	}
	for n := range 1 + r.IntN(4) {
		topic := mirrored(fmt.Sprint("t", n), 1+r.IntN(3))
		in.Topics, whole[topic.Name] = append(in.Topics, topic), true
		in.Stored = append(in.Stored, row(topic.Name, r.IntN(4), waiting, r.Int64N(2), aged(time.Hour)))
		for range topic.Partitions {
			one := row(topic.Name, 1, []mirror.State{following, following, copying, waiting}[r.IntN(4)], r.Int64N(2))
			one.Checked = []time.Time{now, now, now, now.Add(-time.Hour), {}}[r.IntN(5)]
			report := in.Tasks[r.IntN(len(in.Tasks))].Report
			if report != nil {
				report.Topics = append(report.Topics, one)
			}
			whole[topic.Name] = whole[topic.Name] && report != nil && one.Checked.Equal(now)
		}
	}
	return in, whole
}

// overclaims names what a status says that the reports do not support.
func overclaims(s mirror.Status, whole map[string]bool) string {
	current := func(f mirror.Figures) bool { return f.LagRecords != nil && !f.Stale }
	for _, t := range s.Topics {
		switch {
		case whole[t.Name]:
		case t.State == following || current(t.Figures):
			return "topic " + t.Name
		case s.CaughtUp || s.State == following || current(s.Figures) && (*s.LagRecords == 0 || s.LagUnknown == 0):
			return "the sum"
		}
	}
	return ""
}

// Goal: nothing is following, and no lag is current, unless running tasks have just reported all of it. Method: seeded random reports.
// A status that is called caught up is the control.
func TestSumNeverOverclaims(t *testing.T) {
	caught := 0
	for seed := range uint64(3000) {
		in, whole := randomInput(rand.New(rand.NewPCG(seed, 0)))
		s := Sum(in)
		if what := overclaims(s, whole); what != "" {
			t.Fatalf("seed %d: %s in %s", seed, what, statusText(s))
		}
		if s.CaughtUp = true; overclaims(s, whole) != "" {
			caught++
		}
	}
	if caught == 0 {
		t.Error("the control passes")
	}
}

// Goal: a thousand troubled topics make few problems. Method: half wait for one reason, and half stop for reasons of their own.
func TestProblemsAreBounded(t *testing.T) {
	in := Input{Name: "old", Now: now, Tasks: []Task{running()}}
	for n := range 1000 {
		name := fmt.Sprintf("t%03d", n)
		one := row(name, 5, waiting, 1, because("the source is away"))
		if n%2 == 1 {
			one = row(name, 5, stopped, 1, because(fmt.Sprint("offset ", n)))
		}
		in.Topics, in.Tasks[0].Report.Topics = append(in.Topics, mirrored(name, 5)), append(in.Tasks[0].Report.Topics, one)
	}
	s := Sum(in)
	if len(s.Problems) != maxOfKind+2 || s.Problems[maxOfKind].What != "400 more problems of this kind" ||
		s.Problems[maxOfKind+1].What != "topics t000, t002, t004, t006, t008 and 495 more are waiting: the source is away" {
		t.Errorf("%d problems, the last %v", len(s.Problems), s.Problems[len(s.Problems)-2:])
	}
}

// Goal: the cluster's health says why, and with authentication names neither topics nor errors. Method: one status, told in both ways.
func TestAdvisories(t *testing.T) {
	s := Sum(Input{Name: "old", Now: now, Topics: aAndB, Warnings: []string{"private note"}, Tasks: []Task{
		running(row("a", 2, stopped, 0, because("private")), row("b", 1, stopped, 0, because("private too"))),
		{Trouble: "private", Disconnected: true},
	}})
	texts := func(discreet bool) (all []string) {
		for _, p := range Advisories(s, discreet) {
			all = append(all, p.What)
		}
		return all
	}
	if want := []string{
		"mirror old: it cannot connect to its source", "mirror old: it has stopped copying 2 topics", "mirror old: it has 1 warning",
	}; !slices.Equal(texts(true), want) {
		t.Errorf("discreet: %q", texts(true))
	}
	if want := []string{
		"mirror old: no connection to the source in task 1: private",
		"mirror old: it has stopped copying 2 topics; the first: topic a is stopped: private", "mirror old: private note",
	}; !slices.Equal(texts(false), want) {
		t.Errorf("in full: %q", texts(false))
	}
	if b, err := json.Marshal(Advisories(s, true)); err != nil || strings.Contains(string(b), "private") {
		t.Errorf("%s, %v", b, err)
	}
}

// Goal: groups are pending until the first task has copied them, whatever the others do. Method: a table.
func TestGroupsPending(t *testing.T) {
	refreshing, onlyPromoted := Task{Report: &Report{Progress: mirror.Progress{FirstRefresh: true}}}, []mirror.Topic{promoted("a", 1, false)}
	for i, c := range []struct {
		in   Input
		want bool
	}{
		{Input{Topics: onlyA, Tasks: []Task{refreshing, running()}}, true},
		{Input{Topics: onlyA, Tasks: []Task{{}, running()}}, true},
		{Input{Topics: onlyA, Tasks: []Task{running(), {}}}, false},
		{Input{Topics: onlyPromoted, Tasks: []Task{{}}}, false},
	} {
		if got := Sum(c.in).GroupsPending; got != c.want {
			t.Errorf("case %d: got %t", i, got)
		}
	}
}

// Goal: the status says for how many topics a recreation may go unnoticed. Method: one topic with an ID in the source, and one without.
func TestTopicsWithoutID(t *testing.T) {
	in := Input{Name: "old", Now: now, Topics: []mirror.Topic{mirrored("a", 1), mirrored("b", 1)}, Tasks: []Task{running()}}
	in.Topics[0].Origin.Topic, in.Topics[1].Origin.Topic = record.TopicID{1}, record.TopicID{}
	if got := Sum(in).WithoutID; got != 1 {
		t.Errorf("%d topics have no ID", got)
	}
}

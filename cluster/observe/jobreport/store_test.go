package jobreport

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/record"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func text(b Report) []byte {
	t, _ := json.Marshal(b)
	return t
}

func linesOf(b *Store) []logbuffer.Line {
	all := logbuffer.Query{Own: true, Apps: true, Connectors: true, Level: slog.LevelDebug - 4, Lines: 1e6, Bytes: 1e9}
	return b.logs.Read(all, noon).Lines
}

// Goal: a copy is known while it tells, once, and speaks for its own application only. Method: its life, with a report that comes
// twice and a move of its group.
func TestLifeOfACopy(t *testing.T) {
	old, b := NewStore(logbuffer.New()), NewStore(logbuffer.New())
	first := Report{Instance: 7, StartedMs: 1, Number: 1, Figures: Figures{Late: 1}, Lines: []logbuffer.Line{
		{TimeMs: noon.Add(time.Hour).UnixMilli(), Member: 3, Message: "hello", App: "other", Connector: "feed", Instance: "8"},
	}}
	take := func(b *Store, in Report, after time.Duration) {
		if err := b.Take("shop", text(in), noon.Add(after)); err != nil {
			t.Fatal(err)
		}
	}
	running := func(after time.Duration) []Copy {
		return Running(append(old.Copies(noon.Add(after)), b.Copies(noon.Add(after))...))
	}
	take(old, first, 0)
	take(old, first, 0)
	want := []logbuffer.Line{{TimeMs: noon.UnixMilli(), Message: "hello", App: "shop", Instance: "7"}}
	if got := linesOf(old); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("lines %v", got)
	}
	take(b, Report{Instance: 7, StartedMs: 1, Number: 2, Figures: Figures{Late: 2}}, time.Second)
	if got := running(time.Second); len(got) != 1 || got[0].Figures.Late != 2 {
		t.Errorf("after a move: %v", got)
	}
	take(b, Report{Instance: 7, StartedMs: 1, Number: 3, Ended: true}, 2*time.Second)
	if got := running(2 * time.Second); len(got) != 0 {
		t.Errorf("after its end: %v", got)
	}
	take(b, Report{Instance: 7, StartedMs: 2, Number: 1}, 3*time.Second)
	if len(running(Stale+3*time.Second)) != 1 || len(running(Stale+4*time.Second)) != 0 || len(b.copies)+len(old.copies) > 0 {
		t.Errorf("a second run, and its silence: %v", b.copies)
	}
}

// Goal: a Store is bounded, and one job cannot fill it. Method: too many copies, each with too many operators.
func TestLimits(t *testing.T) {
	b, in := NewStore(logbuffer.New()), Report{Number: 1}
	for n := range maxOperators + 1 {
		in.Figures.Operators = append(in.Figures.Operators, app.Operator{Node: fmt.Sprint(n)})
	}
	for n := range maxInstancesOfApp + 1 {
		in.Instance = record.MemberID(n)
		if err := b.Take("shop", text(in), noon); (err != nil) != (n == maxInstancesOfApp) {
			t.Fatalf("copy %d: %v", n, err)
		}
	}
	if err := b.Take("other", text(in), noon); err != nil || b.ofApp["other"] == 0 || b.ofApp["shop"] > maxWeightOfOne {
		t.Errorf("weights %v, %v", b.ofApp, err)
	}
	if err := b.Take("shop", text(in), noon.Add(2*Stale)); err != nil || len(b.ofApp) != 1 || b.weight != in.Figures.bounded().weight() {
		t.Errorf("when the others are stale: weights %v, %v", b.ofApp, err)
	}
	for group, bad := range map[string]string{
		"a/b": "{}", "cut": "{", "long": "{}" + strings.Repeat(" ", maxBytes), "many": `{"lines":[` + strings.Repeat("{},", 1e5) + "{}]}",
	} {
		if b.Take(group, []byte(bad), noon) == nil {
			t.Errorf("%s was taken", group)
		}
	}
}

// Goal: what jobs say fits into the report of a node, and no job takes the room of another. Method: jobs with many copies, whose
// names are dear in JSON, and a modest one after the first.
func TestJobsShareTheRoom(t *testing.T) {
	b, in := NewStore(logbuffer.New()), Report{Number: 1}
	for n := range maxOperators {
		in.Figures.Operators = append(in.Figures.Operators, app.Operator{Node: fmt.Sprint(n, strings.Repeat("<", 240))})
	}
	crowd := func(job string, copies int) {
		for n := range copies {
			in.Instance = record.MemberID(n)
			if err := b.Take(job, text(in), noon); err != nil {
				t.Fatal(err)
			}
		}
	}
	crowd("greedy", 12)
	crowd("modest", 1)
	for n := range 12 {
		crowd(fmt.Sprint("job", n), 2)
	}
	all := b.Copies(noon)
	if report, _ := json.Marshal(all); len(report) > 5<<20 {
		t.Errorf("the report has %d bytes", len(report))
	}
	for _, c := range all {
		if c.App == "modest" && len(c.Figures.Operators) != maxOperators {
			t.Errorf("the modest job has %d operators", len(c.Figures.Operators))
		}
	}
}

// Goal: whatever a sender says stays within its application and the limits. Method: any bytes as a report.
func FuzzTake(f *testing.F) {
	f.Add([]byte(`{"instance":1,"figures":{"tasks":{"running":1,"x":2},"inputs":[{"topic":"a"},{"topic":"a"}]},` +
		`"lines":[{"level":"ERROR+99","app":"b","attrs":{"k":"v"}},{}]}`))
	f.Fuzz(func(t *testing.T, in []byte) {
		b := NewStore(logbuffer.New())
		_ = b.Take("shop", in, noon)
		for _, l := range linesOf(b) {
			if l.App != "shop" || l.Connector != "" || l.Attrs == nil || l.TimeMs > noon.UnixMilli() {
				t.Errorf("%+v", l)
			}
		}
		for _, c := range b.Copies(noon) {
			seen := map[string]bool{}
			for _, in := range c.Figures.Inputs {
				seen[in.Topic] = true
			}
			if len(seen) != len(c.Figures.Inputs) || len(seen) > maxTopics ||
				len(c.Figures.Operators) > maxOperators || len(c.Figures.Tasks) > len(States) {
				t.Errorf("%+v", c)
			}
		}
	})
}

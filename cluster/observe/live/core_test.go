package live

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/proto/record"
)

// world is a cluster with the topic "t" of two partitions. Each step is a second.
type world struct {
	core   Core
	nowMs  int64
	topics []Shape
	leader record.MemberID // of partitions that nobody tells of
}

func newWorld() *world {
	return &world{nowMs: 1_000_000, topics: []Shape{{Name: "t", Life: 1, Partitions: 2, Replicas: 1}}}
}

// step has a sample for each node, from 1 on. A part without an uptime gets the time.
func (w *world) step(seats ...NodeSample) *State {
	w.nowMs += 1000
	for i := range seats {
		if seats[i].ID = record.MemberID(i + 1); seats[i].Part != nil && seats[i].Part.Uptime == 0 {
			seats[i].Part.Uptime = time.Duration(w.nowMs) * time.Millisecond
		}
	}
	return w.core.Step(Sample{
		AtMs: w.nowMs, Self: 1, Seats: seats, Topics: w.topics, Leader: func(string, record.Partition) record.MemberID { return w.leader },
	})
}

// leading is a node whose partitions of "t" end at ends; -1 is one that it does not lead.
func leading(life uint64, ends ...int64) NodeSample {
	log := Log{Topic: "t", Life: life}
	for p, end := range ends {
		if end >= 0 {
			log.Bounds = append(log.Bounds, [3]int64{int64(p), 0, end})
		}
	}
	return NodeSample{Part: &Part{Logs: []Log{log}}}
}

// Goal: the rate of a topic is never negative or absurd. Method: it grows, a leader moves, a response is late, a node starts
// again, and the topic is made again.
func TestRateOfATopic(t *testing.T) {
	w := newWorld()
	want := func(what string, s *State, records int64, rate float64) {
		t.Helper()
		if is := s.Topics["t"]; is.Records != records || is.Rate != rate {
			t.Errorf("%s: %+v, want %d records at %v", what, is, records, rate)
		}
	}
	want("first", w.step(leading(1, 1000, 5000), leading(1)), 6000, 0)
	want("grown", w.step(leading(1, 1010, 5020), leading(1)), 6030, 30)
	want("moved", w.step(leading(1, 1020, -1), leading(1, -1, 5040)), 6060, 10)
	want("settled", w.step(leading(1, 1030, -1), leading(1, -1, 5060)), 6090, 30)
	want("late", w.step(leading(1, 1040, -1), NodeSample{}), 6100, 30)
	want("two seconds at once", w.step(leading(1, 1050, -1), leading(1, -1, 5100)), 6150, 30)
	again := leading(1, -1, 9000)
	again.Part.Uptime = time.Millisecond
	want("started again", w.step(leading(1, 1000, -1), again), 10_000, 0)
	w.topics[0].Life = 2
	want("made again", w.step(leading(2, 5000, -1), leading(1, -1, 9500)), 5000, 0)
	if w.topics = nil; len(w.step(leading(2, 5010, -1), NodeSample{}).Topics) != 0 {
		t.Error("a deleted topic stays")
	}
}

// Goal: a node is gone when it is lost or silent, since it was heard of last, and one of another build is not. Method: each in
// turn.
func TestMembers(t *testing.T) {
	w := newWorld()
	w.leader = 2
	heard := w.step(leading(1, 1, -1), leading(1, -1, 1)).AtMs
	for range 3 {
		if s := w.step(leading(1, 1, -1), NodeSample{}); !s.Members["2"].Up || !s.Health.OK {
			t.Fatalf("slow: %s", s.JSON())
		}
	}
	if s := w.step(leading(1, 1, -1), NodeSample{}); s.Members["2"].Up || s.Members["2"].GoneSinceMs != heard || s.Topics["t"].Offline != 1 {
		t.Errorf("silent: %s", s.JSON())
	}
	s := w.step(leading(1, 1, -1), NodeSample{Mute: "old build"})
	if m := s.Members["2"]; !m.Up || m.Error == "" || m.Leads != 1 || !s.Health.OK || s.Topics["t"].Offline != 0 {
		t.Errorf("mute: %s", s.JSON())
	}
	w = newWorld()
	w.step(leading(1, 1, 1), NodeSample{Lost: true})
	if s := w.step(leading(1, 1, 1), NodeSample{Lost: true, HeardMs: 7}); s.Members["2"].GoneSinceMs != 7 || s.Health.OK {
		t.Errorf("gone before anybody watched: %s", s.JSON())
	}
}

// Goal: a group that commits every five seconds has a steady rate that ends, and a reset is no reading. Method: a group with a
// node and one without.
func TestRateOfAGroup(t *testing.T) {
	w := newWorld()
	step := func(offset, atMs, reset int64) *State {
		s := leading(1, 1000, 1000)
		s.Part.Groups = []GroupPart{
			{Name: "g", Members: 1, Topics: []Positions{{"t", [][3]int64{{0, offset, atMs}, {1, -1, 0}}}}},
			{Name: "reset", Topics: []Positions{{"t", [][3]int64{{0, reset, atMs}}}}},
		}
		return w.step(s)
	}
	step(0, 0, 0)
	var rates []float64
	for i := range int64(14) {
		commits := min(1+i/5, 2)
		s := step(100*commits, 5000*commits, 1000)
		if g := s.Groups["g"]; g.Lag != 1000-100*commits || s.Groups["reset"].Rate != 0 {
			t.Fatalf("second %d: %+v", i, s.Groups)
		}
		rates = append(rates, s.Groups["g"].Rate)
	}
	if want := append(slices.Repeat([]float64{20}, 12), 0, 0); !slices.Equal(rates, want) {
		t.Errorf("rates %v, want %v", rates, want)
	}
}

// Goal: applications and clients are summed over nodes, and counters that fall give no rate. Method: two nodes, of which one
// begins anew.
func TestSumsOverMembers(t *testing.T) {
	w := newWorld()
	counted := func(s NodeSample, serial uint64, n int64) NodeSample {
		s.Part.Apps = []AppPart{{
			Name: "a", Tasks: 1, Running: 1, CPUSeconds: float64(n) / 1000, Operators: []OperatorPart{{"map", n, n}},
			Inputs: []TopicPart{{Topic: "t", Records: n}, {Topic: "a-repartition", Records: n, Internal: true}},
		}}
		s.Part.Groups = []GroupPart{{Name: "a", Topics: []Positions{{"t", [][3]int64{{0, 4, 0}}}}}}
		s.Part.Flows = []traffic.Flow{{Serial: serial, Client: "c", Topic: "t", Records: n, Bytes: 10 * n}}
		return s
	}
	w.step(counted(leading(1, 10, -1), 1, 500), counted(leading(1, -1, 10), 1, 500))
	s := w.step(counted(leading(1, 10, -1), 1, 510), counted(leading(1, -1, 10), 1, 520))
	if a := s.Apps["a"]; a.Rate != 30 || a.CPU != 0.03 || a.Lag != 16 || a.Tasks != 2 || a.Operators["map"] != (Operator{30, 30, 1030}) ||
		s.Groups["a"].Rate != 30 || s.Clients["c"].Writes["t"] != (Transfer{30, 300}) {
		t.Errorf("both work: %s", s.JSON())
	}
	s = w.step(counted(leading(1, 10, -1), 1, 520), counted(leading(1, -1, 10), 2, 3))
	if s.Apps["a"].Rate != 10 || s.Clients["c"].Writes["t"].Rate != 13 {
		t.Errorf("one begins anew: %s", s.JSON())
	}
}

// large is 1,000 topics of ten partitions that end at end, and a group for every ten of them.
func large(end int64) (topics []Shape, part Part) {
	for i := range 1000 {
		name := fmt.Sprintf("topic-%04d", i)
		log, at := Log{Topic: name, Life: 1}, Positions{Topic: name}
		for p := range int64(10) {
			log.Bounds, at.At = append(log.Bounds, [3]int64{p, 0, end}), append(at.At, [3]int64{p, end / 2, end})
		}
		if i%10 == 0 {
			part.Groups = append(part.Groups, GroupPart{Name: name, Members: 1})
		}
		g := &part.Groups[i/10]
		topics, part.Logs, g.Topics = append(topics, Shape{Name: name, Life: 1, Partitions: 10}), append(part.Logs, log), append(g.Topics, at)
	}
	return topics, part
}

// Goal: a large cluster at rest costs a viewer next to nothing. Method: two samples of 10,000 partitions.
func TestIdlePatchIsSmall(t *testing.T) {
	w := newWorld()
	var part Part
	w.topics, part = large(100)
	if patch := Diff(w.step(NodeSample{Part: new(part)}), w.step(NodeSample{Part: new(part)})); string(patch) != `{"at_ms":1002000}` {
		t.Errorf("%.200s", patch)
	}
}

// BenchmarkSample is the core's share of one second: 1,000 topics, 10,000 partitions and as many positions.
func BenchmarkSample(b *testing.B) {
	for name, more := range map[string]int64{"idle": 0, "busy": 1000} {
		b.Run(name, func(b *testing.B) {
			w := newWorld()
			var parts [2]Part
			w.topics, parts[0] = large(100)
			_, parts[1] = large(100 + more)
			was, n := w.step(NodeSample{Part: new(parts[0])}), 0
			b.ReportAllocs()
			for b.Loop() {
				n++
				is := w.step(NodeSample{Part: new(parts[n%2])})
				b.ReportMetric(float64(len(Diff(was, is))), "patch-B")
				was = is
			}
		})
	}
}

// Goal: the history has a lag for each step, -1 for what nobody told, and forgets. Method: notes with gaps, over more than its length.
func TestHistory(t *testing.T) {
	var h History
	topics := newWorld().topics
	note := func(step, end int64) {
		p := leading(1, end).Part
		p.Groups = []GroupPart{{Name: "g", Topics: []Positions{{"t", [][3]int64{{0, 1, 0}}}}}}
		h.Note(step*StepMs+1, topics, []*Part{p})
	}
	note(100, 10)
	note(150, 20)
	note(158, 30)
	note(158, -1)
	note(159, -1)
	note(161, 40)
	want := slices.Repeat([]int64{-1}, Steps)
	want[48], want[56], want[59] = 19, 29, 39
	if got, _ := h.Of("g"); len(got.Rows) != 1 || !slices.Equal(got.Rows[0].Lags, want) || got.UntilMs != 162*StepMs {
		t.Errorf("%+v", got)
	}
	if h.Note((161+Steps)*StepMs, topics, nil); h.rows != 0 || len(h.groups) != 0 {
		t.Errorf("%d rows of %d groups are kept", h.rows, len(h.groups))
	}
}

// Goal: the history is bounded, and says so. Method: a group with more partitions than there is room for.
func TestHistoryIsBounded(t *testing.T) {
	var h History
	at := Positions{Topic: "t"}
	for p := range int64(MaxRows + 3) {
		at.At = append(at.At, [3]int64{p, 0, 0})
	}
	h.Note(0, []Shape{{Name: "t", Partitions: len(at.At)}}, []*Part{{Groups: []GroupPart{{Name: "g", Topics: []Positions{at}}}}})
	if got, _ := h.Of("g"); len(got.Rows) != MaxRows || got.Unlisted != 3 {
		t.Errorf("%d rows, %d unlisted", len(got.Rows), got.Unlisted)
	}
}

// Goal: beyond the limit the actors that matter are listed, and the kinds count all. Method: five actors, room for three.
func TestListActors(t *testing.T) {
	got := ListActors(1, []Actor{
		{Kind: "partition", Name: "t/10", Restarts: 1}, {Kind: "partition", Name: "t/0"}, {Kind: "partition", Name: "t/1"},
		{Kind: "partition", Name: "t/2", Mailbox: 4}, {Kind: "controller", Name: "cluster"},
	}, map[string]Kind{"partition": {Received: 9}}, 3)
	var names []string
	for _, a := range got.Actors {
		names = append(names, a.Name)
	}
	if !slices.Equal(names, []string{"cluster", "t/2", "t/10"}) || got.Unlisted != 2 || got.Kinds[1] != (Kind{"partition", 4, 9, 1, 4}) {
		t.Errorf("%+v", got)
	}
}

package live

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
)

// consuming is a node whose two partitions of "t" end at end, with a group "g" at the offsets.
func consuming(end, members int64, offsets ...int64) NodeSample {
	s, at := leading(1, end, end), Positions{Topic: "t"}
	for p, offset := range offsets {
		at.At = append(at.At, [3]int64{int64(p), offset, 0})
	}
	s.Part.Groups = []GroupPart{{Name: "g", Members: members, Topics: []Positions{at}}}
	return s
}

// Goal: a lag is judged by time and progress, not by its size. Method: consumers of each sort for 100 seconds, whose true delay follows
// from their speed.
func TestDelayOfAGroup(t *testing.T) {
	for name, c := range map[string]struct {
		at           func(second int64) NodeSample
		state        string
		fromMs, toMs int64
	}{
		"20 records behind":   {func(s int64) NodeSample { return consuming(10*s+10, 1, 10*s, 10*s) }, "", 0, 1000},
		"a million, but fast": {func(s int64) NodeSample { return consuming(1e6*s+2e6, 1, 1e6*s, 1e6*s) }, "", 1000, 2000},
		"commits each 30 s":   {func(s int64) NodeSample { return consuming(10*s, 1, s/30*300, s/30*300) }, "", 9000, 10_000},
		"before a marker":     {func(int64) NodeSample { return consuming(10, 1, 9, 9) }, "", 0, 0},
		"first after a rest":  {func(s int64) NodeSample { return consuming(s/99*20, 1, 0, 0) }, "", 1000, 1000},
		"half as fast":        {func(s int64) NodeSample { return consuming(10*s, 1, 5*s, 5*s) }, LagBehind, 42_000, 50_000},
		"stuck on 20":         {func(int64) NodeSample { return consuming(10, 1, 0, 0) }, LagStalled, 100_000, 100_000},
		"one partition stuck": {func(s int64) NodeSample { return consuming(10*s+10, 1, 10*s, 0) }, LagStalled, 100_000, 100_000},
		"no members":          {func(int64) NodeSample { return consuming(10, 0, 0, 0) }, LagInactive, 100_000, 100_000},
		"recovered":           {func(s int64) NodeSample { return consuming(10, 1, s/100*10, 10) }, "", 0, 0},
	} {
		w, g := newWorld(), Group{}
		for second := range int64(101) {
			if second == 80 { // a viewer comes, and its first sample lacks the node
				w.core = w.core.Fork()
				w.step(NodeSample{})
				continue
			}
			g = w.step(c.at(second)).Groups["g"]
		}
		if g.LagState != c.state || g.ms(w.nowMs) < c.fromMs || g.ms(w.nowMs) > c.toMs || g.Topics["t"].Delay != g.Delay {
			t.Errorf("%s: %+v, want %q and %d to %d ms", name, g, c.state, c.fromMs, c.toMs)
		}
	}
}

// Goal: applications and sinks stall although their groups have no members, unless they are paused. Method: a sink stands still, and an
// application has never committed.
func TestDelayOfAppsAndSinks(t *testing.T) {
	for wish, state := range map[string]string{connectorRunning: LagStalled, connectorPaused: LagInactive} {
		w, is := newWorld(), new(State)
		for range 71 {
			s := consuming(10, 0, 0, 0)
			s.Part.Apps = []AppPart{{Name: "a", Paused: wish == connectorPaused, Inputs: []TopicPart{{Topic: "t"}}}}
			s.Part.Connectors = []ConnectorPart{{Name: "c", Group: "g", Wish: wish}}
			is = w.step(s)
		}
		a, c, want := is.Apps["a"], is.Connectors["c"], Delay{w.nowMs - 70_000, state}
		if a.Delay != want || a.Inputs["t"].Delay != want || c.Delay != want || c.Topics["t"].Delay != want || *c.Lag != 20 {
			t.Errorf("%s: %s", wish, is.JSON())
		}
	}
}

// Goal: blocked actors do not make their application look stalled, and hide no other stall. Method: a topic whose offset stands still.
func TestDelayOfBlockedActors(t *testing.T) {
	const mailbox = "a-mailbox.cart-repartition"
	for name, c := range map[string]struct {
		topic   string
		part    AppPart
		workers []app.NodeWorkers
		state   string
	}{
		"blocked":           {mailbox, AppPart{BlockedActors: 1}, nil, LagBlocked},
		"of a worker":       {mailbox, AppPart{BlockedActors: 1}, []app.NodeWorkers{{App: "a", Blocked: 1, Served: true}}, LagBlocked},
		"without a worker":  {mailbox, AppPart{BlockedActors: 1}, []app.NodeWorkers{{App: "a", Blocked: 1}}, LagStalled},
		"none is blocked":   {mailbox, AppPart{}, nil, LagStalled},
		"a task has failed": {mailbox, AppPart{BlockedActors: 1, Failed: 1}, nil, LagStalled},
		"paused":            {mailbox, AppPart{BlockedActors: 1, Paused: true}, nil, LagInactive},
		"another input":     {"t", AppPart{BlockedActors: 1}, nil, LagStalled},
	} {
		w, a := newWorld(), App{}
		w.topics[0].Name, c.part.Name, c.part.Inputs = c.topic, "a", []TopicPart{{Topic: c.topic}}
		for range 71 {
			s := leading(1, 10, 10)
			s.Part.Logs[0].Topic, s.Part.Apps, s.Part.Workers = c.topic, []AppPart{c.part}, c.workers
			a = w.step(s).Apps["a"]
		}
		if a.LagState != c.state || a.Inputs[c.topic].LagState != c.state || a.BlockedActors != c.part.BlockedActors {
			t.Errorf("%s: %+v", name, a)
		}
	}
}

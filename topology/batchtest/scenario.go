package batchtest

import (
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Scenario is one topology with its records.
type Scenario struct {
	end        ending
	front      []stage
	l, r       []fact
	Partitions int
	Restart    int  // before which record; -1: never
	Keep       bool // stream time is kept then
}

// Scenarios draws them.
var Scenarios = rapid.Custom(func(t *rapid.T) Scenario {
	s := Scenario{
		end: rapid.SampledFrom(endings).Draw(t, "ending"),
		front: []stage{
			rapid.SampledFrom(stages).Draw(t, "first"), rapid.SampledFrom(stages[:4]).Draw(t, "second"),
		},
		Partitions: rapid.IntRange(1, 4).Draw(t, "partitions"),
		Keep:       rapid.Bool().Draw(t, "keep"),
	}
	nulls := s.front[0].name == "nothing" && s.front[1].name == "nothing"
	s.l, s.r = drawFacts(t, "left", nulls), drawFacts(t, "right", nulls)
	number(s.l, s.r)
	s.Restart = rapid.IntRange(-1, len(s.l)+len(s.r)).Draw(t, "restart")
	return s
})

var (
	lefts  = topology.NewTopic("payments", serde.String, serde.Int64)
	rights = topology.NewTopic("numbers", serde.String, serde.Int64)
)

// Ending names its stateful operator.
func (s Scenario) Ending() string { return s.end.name }

// String names its operators.
func (s Scenario) String() string {
	return fmt.Sprintf("%s behind %s, %s", s.end.name, s.front[0].name, s.front[1].name)
}

// Lasting reports whether the scenario emits results when a window closes, so that the test must advance stream time at the end.
func (s Scenario) Lasting() bool { return s.end.lasting }

// Racing reports whether the final table depends on the order of records across both topics. The batch evaluator uses arrival
// order. A task that finds several records waiting, as after a crash, uses their times instead. So a test must commit each record
// before sending the next, or use InTimeOrder.
func (s Scenario) Racing() bool { return s.end.racing }

// InTimeOrder is the same with times that go up as the records arrive.
func (s Scenario) InTimeOrder() Scenario {
	byArrival := mapFacts(func(f fact) (fact, bool) { f.ms = 100 + int64(f.at); return f, true })
	s.l, s.r = byArrival(s.l), byArrival(s.r)
	return s
}

// Build makes its topology, named app, with a grace for windows and joins.
func (s Scenario) Build(grace time.Duration, opts ...topology.BuilderOption) (*topology.Topology, error) {
	b := topology.NewBuilder("app", opts...)
	ls, rs := topology.From(b, lefts), topology.From(b, rights)
	for _, f := range s.front {
		ls = f.apply(ls)
	}
	if s.end.global != nil {
		s.end.global(ls, topology.GlobalTableFrom(b, known, kv("known")))
	} else {
		s.end.apply(ls, rs, grace)
	}
	rs.ForEach(func(string, int64) {})
	return b.Build()
}

// Want is the final table by the batch evaluator.
func (s Scenario) Want() Result {
	batch := s.l
	for _, f := range s.front {
		batch = f.batch(batch)
	}
	return s.end.batch(batch, s.r)
}

// Input is a record with its topic.
type Input struct {
	To topology.Topic[string, int64]
	topology.Record[string, int64]
}

// Inputs are its records in the order of their arrival.
func (s Scenario) Inputs() []Input {
	all := make([]Input, len(s.l)+len(s.r))
	for i, f := range slices.Concat(s.l, s.r) {
		all[f.at] = Input{lefts, topology.Record[string, int64]{
			Key: f.key, Value: f.v, NullValue: f.null, Meta: topology.Meta{Time: time.UnixMilli(f.ms)},
		}}
		if i >= len(s.l) {
			all[f.at].To = rights
		}
	}
	return all
}

// LastingScenarios are one small scenario for each operator that is Lasting.
func LastingScenarios() (all []Scenario) {
	for _, e := range endings {
		s := Scenario{end: e, front: []stage{stages[0], stages[0]}, Partitions: 1}
		for i := range int64(10) {
			s.l = append(s.l, fact{key: keyNames[i%3], v: i, ms: 100 + 20*i})
			s.r = append(s.r, fact{key: keyNames[i%2], v: i, ms: 110 + 20*i})
		}
		if number(s.l, s.r); s.Lasting() {
			all = append(all, s)
		}
	}
	return all
}

//go:build node || integration

package cluster

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The pipelines of TestEventTime. Each step says what it does three times: as a loop over slices, as operators, and as SQL.

const (
	eventGrace    = time.Minute
	eventDisorder = 20 * time.Second
	eventsWithin  = 10 * time.Second // of a join of streams
	minuteMs      = 60_000
)

// eventsBegin is shortly before a midnight, and before the clock of a test in fake time.
var eventsBegin = time.Date(1999, 6, 30, 23, 40, 0, 0, time.UTC).UnixMilli()

type event struct {
	A  string `json:"a"`
	B  string `json:"b"`
	N  int64  `json:"n"` // below 0: it only moves time on
	ms int64
}

type eventStream = topology.Stream[string, event]

func eventTopic(name string) topology.Topic[string, event] {
	return topology.NewTopic(name, serde.String, serde.JSON[event]())
}

// eventInput is the streams e and f, each in the order in which it is written, and the tables t and u.
type eventInput struct {
	e, f []event
	t, u map[string]string
}

func randomEvents(r *rand.Rand) eventInput {
	in := eventInput{t: map[string]string{}, u: map[string]string{}}
	key := func() string { return fmt.Sprint("k", r.IntN(1+r.IntN(24))) }
	for _, stream := range []*[]event{&in.e, &in.f} {
		for ms := eventsBegin; ms < eventsBegin+40*minuteMs; ms += 1000 * r.Int64N(8) {
			// Whole seconds often fall on the bounds of windows.
			*stream = append(*stream, event{key(), key(), r.Int64N(100), ms - 1000*r.Int64N(int64(eventDisorder.Seconds())) - r.Int64N(2)})
		}
	}
	for range 40 {
		in.t[key()], in.u[key()] = key(), key()
	}
	return in
}

// pipeline is a random program while it is made.
type pipeline struct {
	r     *rand.Rand
	in    eventInput
	inSQL bool // which of the two programs will run
	says  []string
	rows  []event // what the batch computation has at this point
	names int

	options []topology.BuilderOption
	pace    func(eventStream) eventStream
	b       *topology.Builder
	stream  eventStream
	apps    []*topology.Topology

	statements     []string
	from, a, b2, n string // the FROM clause, and the expressions for the columns a, b and n
}

func (p *pipeline) name(prefix string) string { p.names++; return fmt.Sprint(prefix, p.names) }

func (p *pipeline) read(topic string, opts ...topology.SourceOption) {
	p.b = topology.NewBuilder(p.name("app"), p.options...)
	p.stream = p.pace(topology.From(p.b, eventTopic(topic), opts...))
	p.from, p.a, p.b2, p.n = topic+" s", "s.a", "s.b", "s.n"
}

const pacedWhere = " WHERE s.n >= 0 AND pace(s.ROWPARTITION)"

// handOn ends an application and a statement with a topic, and begins the next ones there.
func (p *pipeline) handOn(selection string) {
	topic := p.name("s")
	p.stream.To(eventTopic(topic))
	p.statements = append(p.statements, fmt.Sprintf("CREATE STREAM %s AS %s", topic, selection))
	p.build()
	p.read(topic, topology.WrittenBy(p.apps[len(p.apps)-1]))
}

func (p *pipeline) build() {
	topo, err := p.b.Build()
	if err != nil {
		panic(fmt.Sprint(p.says, err))
	}
	p.apps = append(p.apps, topo)
}

func byA(s eventStream) eventStream {
	return topology.SelectKey(s, serde.String, func(_ string, e event) string { return e.A })
}

func (p *pipeline) chain() {
	p.says = append(p.says, "chain")
	p.stream = byA(p.stream)
	p.handOn(fmt.Sprintf("SELECT %s AS a, %s AS b, %s AS n FROM %s%s PARTITION BY 1", p.a, p.b2, p.n, p.from, pacedWhere))
}

func (p *pipeline) repartition() {
	p.says = append(p.says, "repartition")
	p.stream = p.pace(byA(p.stream).Repartition(p.name("by")))
}

// lookUp replaces b by what the table t has for a, or by what the join of t and u has.
func (p *pipeline) lookUp() {
	joined, table := p.r.IntN(2) == 0, "t"
	p.says = append(p.says, fmt.Sprint("look up, joined tables: ", joined))
	var found []event
	for _, e := range p.rows {
		e.B = p.in.t[e.A]
		if e.B != "" && (!joined || p.in.u[e.A] != "") {
			if joined {
				e.B += p.in.u[e.A]
			}
			found = append(found, e)
		}
	}
	load := func(topic string) topology.Table[string, event] { // its keys are in any partition
		rows := p.pace(topology.From(p.b, eventTopic(topic))).Repartition(p.name("rows"))
		return rows.ToTable(topology.KV(p.name(topic), serde.String, serde.JSON[event]()))
	}
	t := load("t")
	if joined {
		t = topology.JoinTables(t, load("u"), func(t, u event) event { return event{B: t.B + u.B} })
		table = p.name("tu")
		p.statements = append(p.statements, "CREATE TABLE "+table+" AS SELECT t.id AS id, t.b || u.b AS b FROM t JOIN u ON t.id = u.id")
	}
	p.stream = topology.JoinTable(byA(p.stream), t, func(e, row event) event { e.B = row.B; return e }).
		WithSerdes(serde.String, serde.JSON[event]())
	p.rows, p.from, p.b2 = found, fmt.Sprintf("%s JOIN %s x ON %s = x.id", p.from, table, p.a), "x.b"
}

// joinStreams adds the n of each record of f that has the same a, and is near in time.
func (p *pipeline) joinStreams() {
	left, kind := p.r.IntN(2) == 0, "INNER"
	var pairs []event
	for _, l := range p.rows {
		before := len(pairs)
		for _, r := range p.in.f {
			if l.A == r.A && max(l.ms-r.ms, r.ms-l.ms) <= eventsWithin.Milliseconds() {
				pairs = append(pairs, event{l.A, l.B, l.N + r.N, max(l.ms, r.ms)})
			}
		}
		if left && len(pairs) == before {
			pairs = append(pairs, l)
		}
	}
	l, r, w := byA(p.stream), byA(p.pace(topology.From(p.b, eventTopic("f")))), topology.Within(eventsWithin).Grace(eventGrace)
	if left {
		kind = "LEFT"
		p.stream = topology.LeftJoinStream(l, r, w, p.name("join"), func(l, r event, _ bool) event { l.N += r.N; return l })
	} else {
		p.stream = topology.JoinStream(l, r, w, p.name("join"), func(l, r event) event { l.N += r.N; return l })
	}
	p.stream, p.says = p.stream.WithSerdes(serde.String, serde.JSON[event]()), append(p.says, kind+" join")
	p.from = fmt.Sprintf("%s %s JOIN f WITHIN 10 SECONDS GRACE PERIOD 1 MINUTE ON %s = f.a", p.from, kind, p.a)
	p.rows, p.n = pairs, p.n+" + COALESCE(f.n, 0)"
}

func (p *pipeline) grouped() topology.Grouped[string, event] {
	return topology.GroupBy(p.stream, serde.String, func(_ string, e event) string { return e.B })
}

func (p *pipeline) sums(w topology.Windows, opts ...topology.Option) topology.Stream[topology.Windowed[string], int64] {
	w = w.Grace(eventGrace)
	store := topology.WindowKV(p.name("sums"), serde.String, serde.Int64, topology.ForWindows(w))
	return topology.AggregateWindowed(p.grouped(), w, func() int64 { return 0 }, addEvent, store, opts...).ToStream()
}

func addEvent(_ string, e event, sum int64) int64 { return sum + e.N }

// minutes makes one record of all that have the same b in a minute, when that is over.
func (p *pipeline) minutes() {
	p.says = append(p.says, "final sums by minute")
	sums := map[event]int64{}
	for _, e := range p.rows {
		sums[event{A: e.B, B: e.B, ms: e.ms - e.ms%minuteMs}] += e.N
	}
	p.rows = nil
	for e, n := range sums {
		p.rows = append(p.rows, event{e.A, e.B, n, e.ms})
	}
	finals := p.sums(topology.Tumbling(time.Minute), topology.EmitFinal())
	p.stream = topology.Map(finals, func(w topology.Windowed[string], n int64) (string, event) {
		return w.Key, event{A: w.Key, B: w.Key, N: n}
	}).WithSerdes(serde.String, serde.JSON[event]())
	if p.inSQL || p.r.IntN(2) == 0 {
		p.handOn(fmt.Sprintf("SELECT %[1]s AS b, MAX(%[1]s) AS a, SUM(%s) AS n FROM %s WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 MINUTE)%s"+
			" GROUP BY 1 EMIT FINAL", p.b2, p.n, p.from, pacedWhere))
	}
}

// eventWindows is a kind of window. starts lists those of a record, given the times of all records of its key, ascending.
type eventWindows struct {
	name, sql string
	windows   topology.Windows
	starts    func(ms int64, times []int64) []int64
}

func hops(size, advance int64) func(int64, []int64) []int64 {
	return func(ms int64, _ []int64) (starts []int64) {
		for start := ms - ms%advance; start > ms-size; start -= advance {
			starts = append(starts, start)
		}
		return starts
	}
}

const slideMs, gapMs = 30_000, 40_000

// The first three also suit sums by minute, whose time within the minute is not said. SQL has the first two.
var eventWindowKinds = []eventWindows{
	{"tumbling", "TUMBLING (SIZE 2 MINUTES", topology.Tumbling(2 * time.Minute), hops(2*minuteMs, 2*minuteMs)},
	{"hopping", "HOPPING (SIZE 3 MINUTES, ADVANCE BY 1 MINUTE", topology.Hopping(3*time.Minute, time.Minute), hops(3*minuteMs, minuteMs)},
	{"daily", "", topology.Daily("UTC"), hops(1440*minuteMs, 1440*minuteMs)},
	{"sliding", "", topology.Sliding(slideMs * time.Millisecond), func(ms int64, times []int64) (starts []int64) {
		for _, t := range times {
			starts = append(starts, t-slideMs, t+1)
		}
		slices.Sort(starts)
		return slices.DeleteFunc(slices.Compact(starts), func(start int64) bool { return ms < start || ms > start+slideMs })
	}},
	{name: "sessions", starts: func(ms int64, times []int64) []int64 {
		i := slices.Index(times, ms)
		for i > 0 && times[i]-times[i-1] <= gapMs {
			i--
		}
		return times[i : i+1]
	}},
}

// windowSum is a row of the result.
type windowSum struct {
	B     string `json:"b"`
	Start int64  `json:"w"`
	N     int64  `json:"n"`
}

// finish sums n up by b and window into the topic "result", and returns what that has to hold.
func (p *pipeline) finish(kind eventWindows, final bool) (want []windowSum) {
	p.says = append(p.says, fmt.Sprint(kind.name, ", final: ", final))
	times, sums := map[string][]int64{}, map[windowSum]int64{}
	for _, e := range p.rows {
		times[e.B] = append(times[e.B], e.ms)
		slices.Sort(times[e.B])
	}
	for _, e := range p.rows {
		for _, start := range kind.starts(e.ms, times[e.B]) {
			sums[windowSum{B: e.B, Start: start}] += e.N
		}
	}
	for at, n := range sums {
		want = append(want, windowSum{at.B, at.Start, n})
	}
	var opts []topology.Option
	emit := ""
	if final {
		opts, emit = append(opts, topology.EmitFinal()), " EMIT FINAL"
	}
	// The key holds b and the start.
	result := topology.NewTopic("result", serde.String, serde.Int64)
	if kind.name == "sessions" {
		w, add := topology.Sessions(gapMs*time.Millisecond).Grace(eventGrace), func(_ string, a, b int64) int64 { return a + b }
		store := topology.SessionKV("sessions", serde.String, serde.Int64)
		sums := topology.AggregateSessions(p.grouped(), w, func() int64 { return 0 }, addEvent, add, store, opts...).ToStream()
		topology.SelectKey(sums, serde.String, func(s topology.Session[string], _ int64) string {
			return fmt.Sprint(s.Key, " ", s.Start.UnixMilli(), " ", s.End.UnixMilli())
		}).To(result)
	} else {
		topology.SelectKey(p.sums(kind.windows, opts...), serde.String, func(w topology.Windowed[string], _ int64) string {
			return fmt.Sprint(w.Key, " ", w.Start.UnixMilli())
		}).To(result)
	}
	p.build()
	p.statements = append(p.statements, fmt.Sprintf("CREATE TABLE result AS SELECT %s AS b, WINDOWSTART AS w, SUM(%s) AS n FROM %s "+
		"WINDOW %s, GRACE PERIOD 1 MINUTE)%s GROUP BY 1%s", p.b2, p.n, p.from, kind.sql, pacedWhere, emit))
	return sortedSums(want)
}

func sortedSums(all []windowSum) []windowSum {
	slices.SortFunc(all, func(a, b windowSum) int {
		return cmp.Or(cmp.Compare(a.B, b.B), cmp.Compare(a.Start, b.Start), cmp.Compare(a.N, b.N))
	})
	return all
}

// compose takes up to three steps, none twice, and then a kind of window.
func (p *pipeline) compose() (want []windowSum, final bool) {
	p.rows = p.in.e
	p.read("e")
	steps, kinds := []func(){p.chain, p.repartition, p.lookUp, p.joinStreams}, eventWindowKinds
	for _, i := range p.r.Perm(len(steps))[:p.r.IntN(4)] {
		steps[i]()
	}
	if p.r.IntN(4) == 0 {
		p.minutes()
		kinds = kinds[:3]
	}
	if p.inSQL {
		kinds = kinds[:2]
	}
	final = p.r.IntN(2) == 0
	return p.finish(kinds[p.r.IntN(len(kinds))], final), final
}

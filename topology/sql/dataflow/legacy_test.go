package dataflow_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/legacy"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// Random statements combine these parts. The first source is always called a.
var (
	legacyHeads = []string{
		"", "CREATE STREAM out AS", "CREATE TABLE out AS", "CREATE TABLE out AS", "CREATE STREAM out WITH (KEY_FORMAT = 'JSON') AS",
		"CREATE STREAM out WITH (KEY_FORMAT = 'NONE') AS", "CREATE TABLE out WITH (KEY_FORMAT = 'JSON', KEY_IN_VALUE = false) AS",
		"CREATE TABLE out WITH (VALUE_FORMAT = 'DELIMITED') AS", "INSERT INTO target (s, n)",
	}
	legacySources = []string{"loose", "loose", "keyed", "keyed", "timed", "texts", "texts", "quoted", "numbers", "doubles", "pairs", "windows"}
	legacyJoins   = []string{
		"JOIN texts # ON a.k = #.k", "LEFT JOIN quoted # ON #.k = a.k", "FULL JOIN quoted # ON a.k = #.k", "LEFT JOIN numbers # ON a.n = #.n",
		"JOIN texts # ON LCASE(a.s) = #.ROWKEY", "JOIN keyed # WITHIN 2 SECONDS ON a.k = #.k",
		"JOIN doubles # ON a.n = #.n", "JOIN numbers # ON a.n * 0.5 = #.n",
		"JOIN timed # WITHIN 1 SECOND GRACE PERIOD 1 SECOND ON a.s = #.s",
		"LEFT JOIN loose # WITHIN 1 SECOND GRACE PERIOD 2 SECONDS ON a.k = #.k",
	}
	legacyWindows = []string{
		"", "", "WINDOW TUMBLING (SIZE 3 SECONDS)", "WINDOW TUMBLING (SIZE 2 SECONDS, GRACE PERIOD 1 SECOND, RETENTION 5 SECONDS)",
		"WINDOW HOPPING (SIZE 3 SECONDS, ADVANCE BY 1 SECOND, GRACE PERIOD 0 SECONDS)",
	}
	legacyFilters = []string{"", "", "", "WHERE a.n > 0", "WHERE a.s <> 'b'", "WHERE b.n < 3", "WHERE a.n <= b.n", "WHERE a.s = b.s"}
	legacyItems   = []string{
		"*", "a.s, a.n", "a.k, 6 / a.n", "a.n, a.k AS z, a.ROWTIME AS t", "a.ROWKEY AS r, a.ROWOFFSET AS o", "b.k, a.n + b.n", "1 AS one",
		"WINDOWSTART AS w, WINDOWEND AS e",
	}
	legacyGroups = []string{"a.k", "a.k", "a.s", "a.s, a.k", "a.n % 2", "b.k", "-CAST(a.n AS DOUBLE)", "a.n > 1"}
	legacyCalls  = []string{
		"count(*)", "sum(a.n), count(*)", "count(*), sum(a.n) * 2", "avg(a.n), collect_list(a.s)", "max(a.n), min(a.s)", "count(DISTINCT a.s)",
		"latest_by_offset(a.n), earliest_by_offset(a.s, 2)", "WINDOWSTART AS w, WINDOWEND AS e, count(a.s)", "6 / sum(a.n)",
	}
)

// legacyStatement returns a statement that may be invalid. shape chooses what is stored, and detail the rest.
func legacyStatement(shape, detail *rand.Rand) string {
	one := func(random *rand.Rand, of ...string) string { return of[random.IntN(len(of))] }
	head, from, tail, emit := one(shape, legacyHeads...), one(shape, legacySources...)+" a", "", "EMIT CHANGES"
	for _, alias := range []string{"b", "c"}[:shape.IntN(3)] {
		from += " " + strings.ReplaceAll(one(shape, legacyJoins...), "#", alias)
	}
	items := one(detail, legacyItems...)
	if shape.IntN(3) > 0 {
		group := one(shape, legacyGroups...)
		items, tail = one(shape, "", group+", ")+one(detail, legacyCalls...), one(shape, "GROUP BY "+group, "GROUP BY "+group, "")
		tail += one(detail, "", "", " HAVING count(*) % 3 > 0", " HAVING a.k <> 'a'")
		from, emit = from+" "+one(shape, legacyWindows...), one(shape, emit, emit, "EMIT FINAL")
	} else {
		tail = one(detail, "", "", "PARTITION BY a.s", "PARTITION BY a.n + 1")
	}
	return strings.Join([]string{head, "SELECT", items, "FROM", from, one(detail, legacyFilters...), tail, emit}, " ")
}

func (s *shop) compileLegacy(text string, o dataflow.Options) error {
	statements, err := syntax.Parse(text)
	s.check(err)
	env := s.env
	env.Source = func(n syntax.Name) (source.Source, error) { return *s.source(n.Text), nil }
	p, err := legacy.Compile(statements[0], env, legacy.Options{
		App: "app", Revision: legacy.NewestRevision, Latest: o.Latest, Emit: o.Emit, Unread: o.Unread,
	})
	if err == nil {
		s.plan = &dataflow.Plan{Topology: p.Topology, Sources: p.Sources, Sink: p.Sink, Columns: p.Columns, Upsert: p.Upsert, State: p.State}
	}
	return err
}

// randomRecord may have a null or unreadable value, and with nulls a null key or a NULL column.
func (s *shop) randomRecord(random *rand.Rand, in source.Source, ms int64, nulls bool) record.Record {
	letter := func() row.Value { return row.FromText("abc"[random.IntN(3):][:1]) }
	values := row.Row{letter(), row.FromInt(random.Int64N(4)), letter(), row.FromInt(ms + random.Int64N(400))}[:len(in.Columns)]
	if in.Columns[1].Type.Kind == row.Double {
		values[1] = row.FromFloat(float64(values[1].Int()))
	}
	if at := random.IntN(20); at < len(values) && nulls {
		values[at] = row.Value{}
	}
	r := record.Record{TimestampMs: ms, Headers: []record.Header{{Key: "h", Value: fmt.Append(nil, ms)}}}
	encoder, err := source.NewEncoder(in, s.env.Formats)
	s.check(err)
	key, err := encoder.KeyOf(source.Pick(values, encoder.Keys))
	if s.check(err); in.WindowMs > 0 {
		key = key.InWindow(ms / 5000 * 5000)
	}
	if key.Set {
		r.Key = []byte(key.Text)
	} else if len(encoder.Keys) == 0 {
		r.Key = []byte(letter().Text)
	}
	switch n := random.IntN(20); {
	case n == 0:
		r.Value = []byte("{")
	case n > 1 && (n > 4 || !in.Table):
		r.Value, err = source.Topic(encoder).Value.Append(nil, serde.Info{}, values)
		s.check(err)
	}
	return r
}

// observed is a run of a statement. Its facts are all that a user can see of it.
type observed struct {
	*shop
	facts []string
}

// observe runs a statement over random records. The results of one record are compared in order for each key.
func observe(t *testing.T, text string, seed uint64, disorderMs int64, compile func(*shop, string, dataflow.Options) error) observed {
	random := rand.New(rand.NewPCG(seed, 2))
	s, counts := newKSQLShop(t, [][]int{{1}, {2}, {2}, {1, 2, 3}}[random.IntN(4)]...), map[string]int{}
	for _, name := range []string{"keyed", "texts", "doubles", "windows"} {
		s.source(name).Hashed = random.IntN(2) == 0
	}
	var results [][2]string
	s.env.Failed = func(at syntax.Pos, why string) { counts[fmt.Sprint(at, why)]++ }
	s.check(compile(s, text, dataflow.Options{
		Latest: random.IntN(2) == 0, Unread: func(topology.RecordError) { counts["unread"]++ },
		Emit: func(_ string, r row.Row, deleted bool) error {
			results = append(results, [2]string{fmt.Sprint(r, deleted)})
			return nil
		},
	}))
	facts := []string{fmt.Sprintf("%+v %v", s.plan.Sink, s.plan.Upsert)}
	if !strings.HasPrefix(text, "INSERT") {
		facts = append(facts, fmt.Sprint(s.plan.Columns))
	}
	for _, n := range s.plan.Topology.Graph().Nodes {
		if n.Kind == "source" && !n.Internal {
			counts["start of "+n.Topic] = int(n.Start)
		}
	}
	s.start()
	for step := range int64(40) {
		in := s.plan.Sources[random.IntN(len(s.plan.Sources))]
		// NULL keys advance the time of an arbitrary task, so they are not combined with late rows.
		ms := max(step*400-random.Int64N(1+disorderMs*(step%4/3)), 0)
		topologytest.SendRaw(s.driver, in.Topic, s.randomRecord(random, in, ms, disorderMs == 0))
		for _, r := range s.sinkRecords() {
			rest := fmt.Sprintf("%v %v %s %d %s", r.NullKey, r.NullValue, r.Value, r.Time.UnixMilli(), r.Headers)
			if !r.NullKey {
				rest += fmt.Sprint(" in ", r.Partition)
			}
			results = append(results, [2]string{string(r.Key), rest})
		}
		slices.SortStableFunc(results, func(a, b [2]string) int {
			if s.plan.Upsert {
				return strings.Compare(a[0], b[0])
			}
			return slices.Compare(a[:], b[:])
		})
		facts, results = append(facts, fmt.Sprintf("%d: %q", step, results)), nil
	}
	for why, n := range s.driver.Passed() {
		counts[why[strings.Index(why, ":"):]] += n
	}
	for _, n := range s.driver.Unmatched() {
		counts["unmatched"] += n
	}
	for _, letter := range s.driver.DeadLetters() {
		counts[fmt.Sprintf("dead %q %s", letter.Key, letter.Value)]++
	}
	return observed{s, append(facts, fmt.Sprint(counts))}
}

// repartitions returns the partition counts of the repartition topics.
func (s *shop) repartitions() (counts []int) {
	for _, r := range s.plan.Topology.Graph().Repartitions {
		counts = append(counts, r.Partitions)
	}
	return slices.Sorted(slices.Values(counts))
}

func (s *shop) sinkRecords() []topology.Record[[]byte, []byte] {
	if s.plan.Sink.Topic == "" {
		return nil
	}
	all := s.read(s.plan.Sink.Topic)
	for _, r := range all {
		s.written = append(s.written, record.Record{Key: r.Key, Value: r.Value, TimestampMs: r.Time.UnixMilli()})
	}
	return all
}

// acceptedStatement returns a random statement that the old planner accepts, and the seed of its shape.
func acceptedStatement(s *shop, seed uint64) (text string, shape uint64) {
	for detail := rand.New(rand.NewPCG(seed, 1)); ; {
		shape = detail.Uint64()
		if text = legacyStatement(rand.New(rand.NewPCG(shape, 0)), detail); s.compileLegacy(text, dataflow.Options{}) == nil {
			return text, shape
		}
	}
}

func compareWithLegacy(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			text, _ := acceptedStatement(newKSQLShop(t, 1), seed)
			t.Log(text)
			both := func(disorderMs int64) (old, now observed) {
				return observe(t, text, seed, disorderMs, (*shop).compileLegacy), observe(t, text, seed, disorderMs, (*shop).compileStatement)
			}
			old, now := both(int64(seed % 2 * 4000))
			if !slices.Equal(old.repartitions(), now.repartitions()) { // beyond the grace, what is late depends on which rows share a task
				old, now = both(0)
			}
			for i := range old.facts {
				if old.facts[i] != now.facts[i] {
					t.Fatalf("\nold: %s\nnew: %s", old.facts[i], now.facts[i])
				}
			}
			// Where the old planner let a sub-topology feed itself to join a stream again, the new one repartitions it.
			again := strings.Count(text, "JOIN") > 1 && strings.Count(text, "keyed") > 1
			if a, b := len(old.repartitions()), len(now.repartitions()); b > a && !again {
				t.Errorf("%d repartition topics instead of %d", b, a)
			}
			now.expectStatementPulled(text)
		})
	}
}

// Goal: what the old planner accepts gives the same records, counters and dead letters, with no more repartitions. Method: random
// statements over random records on both planners.
func TestStatementsEqualLegacy(t *testing.T) { compareWithLegacy(t, 0, 20) }

// Goal and method: as TestStatementsEqualLegacy, with many more statements.
func TestManyStatementsEqualLegacy(t *testing.T) {
	integration.Only(t)
	compareWithLegacy(t, 20, 1000)
}

// Goal: the comparison notices a difference. Method: a longer grace period, another filter, and another key format.
func TestStatementsDifferFromLegacy(t *testing.T) {
	const text = "CREATE TABLE out AS SELECT count(*) FROM loose WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS) " +
		"WHERE n > 0 GROUP BY k"
	old := observe(t, text, 1, 4000, (*shop).compileLegacy)
	for from, to := range map[string]string{"": "", "PERIOD 0": "PERIOD 9", "n > 0": "n > 1", "out": "out WITH (KEY_FORMAT = 'JSON')"} {
		now := observe(t, strings.Replace(text, from, to, 1), 1, 4000, (*shop).compileStatement)
		if same := slices.Equal(old.facts[2:], now.facts[2:]); same != (from == "") {
			t.Errorf("with %q the records are the same: %v", to, same)
		}
	}
}

// Goal: CREATE OR REPLACE keeps state wherever it did. Method: random pairs of statements that differ in their details.
func TestStatementsKeepStateAsLegacy(t *testing.T) {
	s, kept := newKSQLShop(t, 2), 0
	states := func(text string) (old, now string) {
		if s.compileLegacy(text, dataflow.Options{}) != nil || s.plan.Sink.Topic == "" {
			return "", ""
		}
		old = s.plan.State
		s.check(s.compileStatement(text, dataflow.Options{}))
		return old, s.plan.State
	}
	for seed := range uint64(30) {
		first, shape := acceptedStatement(s, seed)
		oldFirst, nowFirst := states(first)
		// Here the old planner stores columns that nothing reads, which a replacement may then use.
		joins, unread := strings.Count(first, "JOIN"), regexp.MustCompile(`NONE|LCASE|doubles|0\.5`).MatchString(first)
		if joins > 1 || joins == 1 && (len(s.plan.Sources) == 1 || unread) {
			continue
		}
		for detail := range uint64(15) {
			second := legacyStatement(rand.New(rand.NewPCG(shape, 0)), rand.New(rand.NewPCG(seed, detail)))
			if old, now := states(second); old != "" && old == oldFirst && now != nowFirst {
				t.Errorf("the state is not kept:\n%s\n%s", first, second)
				break
			} else if old != "" && old == oldFirst {
				kept++
			}
		}
	}
	if kept == 0 {
		t.Error("no pair keeps its state")
	}
}

// Goal: state is not kept where its bytes would mean something else. Method: one change at a time.
func TestStatementsDropOtherState(t *testing.T) {
	s := newKSQLShop(t, 2)
	for text, changes := range map[string][]string{
		"sum(n) FROM loose WINDOW TUMBLING (SIZE 5 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY k EMIT CHANGES": {
			"sum>max", "5>6", "1>2", "BY k>BY s", "CHANGES>FINAL", "TUMBLING (SIZE>SESSION (",
		},
		"count(*) FROM texts WHERE n = 1 GROUP BY s":                                       {"1>2"},
		"count(*) FROM loose a JOIN timed b WITHIN 5 SECONDS ON a.k = b.k WHERE a.s = b.s": {"5>6", "a.k>a.s", "JOIN>LEFT JOIN", "b.s>b.k"},
		"count(*) FROM loose a JOIN texts b ON a.k = b.k WHERE a.s = b.s":                  {"a.s>a.k", "b.s>b.k", "texts>quoted"},
	} {
		state := func(text string) string {
			s.check(s.compileStatement("CREATE TABLE out AS SELECT "+text, dataflow.Options{}))
			return s.plan.State
		}
		for _, change := range changes {
			if from, to, _ := strings.Cut(change, ">"); state(text) == state(strings.Replace(text, from, to, 1)) {
				t.Errorf("%s keeps its state with %s", text, change)
			}
		}
	}
}

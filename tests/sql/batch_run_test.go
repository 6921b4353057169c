package sql

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

var (
	batchSeeds = flag.Int("seeds", 1, "how many seeds each construct is run with against the batch evaluator")
	firstSeed  = flag.Int("first-seed", 1, "the seed that a run of many begins with")
	batchSeed  = flag.Int("seed", 0, "run this seed alone")
)

// A round changes the tables and then feeds the streams, and all is committed after each half. So a stream meets the same rows of a
// table when it is read again, and no record is overtaken by more than a round and the disorder, which is within a grace of a minute.
const (
	batchPartitions = 3
	batchRounds     = 8
	roundSeconds    = 25
	disorderSeconds = 20
	firstMs         = 1_700_000_000_000
	batchColumns    = "id BIGINT, g VARCHAR, h INT, a BIGINT, b INT, x DOUBLE, s VARCHAR, ok BOOLEAN"
)

// batchInput is the records of the streams e and f and of the tables t, u and v, each in the order in which they are sent.
type batchInput map[string][]fields

func isTable(name string) bool { return name >= "t" }

func randomInput(r *rand.Rand) batchInput {
	in, id := batchInput{}, 0.0
	key := func() any { return fmt.Sprint("k", r.IntN(12)) }
	for round := range batchRounds {
		for _, name := range []string{"t", "u", "v", "e", "f"} {
			for i := range roundSeconds {
				id++
				row := fields{
					"g": key(), "h": float64(r.IntN(3)), "a": float64(r.IntN(41) - 20), "b": float64(r.IntN(7) - 3),
					"x": float64(r.IntN(400)-200) / 8, "s": []string{"", "ab", "b\"c", "äb", "null"}[r.IntN(5)], "ok": r.IntN(2) == 0,
				}
				for _, column := range slices.Sorted(maps.Keys(row)) {
					switch r.IntN(12) {
					case 0:
						row[column] = nil
					case 1:
						delete(row, column)
					}
				}
				row["id"], row["k"], row["round"] = id, key(), float64(round)
				// Whole seconds often fall on the bounds of windows.
				row["at"] = float64(firstMs + 1000*(round*roundSeconds+i-r.IntN(disorderSeconds)) - r.IntN(2))
				if isTable(name) && r.IntN(4) == 0 {
					row["deleted"] = true
				}
				if !isTable(name) || r.IntN(3) == 0 {
					in[name] = append(in[name], row)
				}
			}
		}
	}
	return in
}

// compileBatch compiles a statement that writes to "result"; an INSERT finds that declared.
func compileBatch(t *testing.T, statement string) *sql.Plan {
	t.Helper()
	must := func(text string, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(syntax.Marked(text, err))
		}
	}
	env := sql.Env{Formats: format.BuiltIn(), Failed: func(syntax.Pos, string) {}}
	env.Source = func(n syntax.Name) (sql.Source, error) {
		text := fmt.Sprintf("CREATE STREAM %s (k VARCHAR KEY, %s)", n.Text, batchColumns)
		if isTable(n.Text) {
			text = fmt.Sprintf("CREATE TABLE %s (k VARCHAR PRIMARY KEY, %s)", n.Text, batchColumns)
		} else if n.Text == "result" {
			text = "CREATE STREAM result (k VARCHAR KEY, id BIGINT, wide DOUBLE)"
		}
		all, err := syntax.Parse(text)
		must(text, err)
		s, err := sql.Declare(all[0].(*syntax.Create), env)
		s.Partitions = batchPartitions
		return s, err
	}
	all, err := syntax.Parse(statement)
	must(statement, err)
	plan, err := sql.Compile(all[0], env, sql.Options{App: "batch", Revision: sql.NewestRevision})
	must(statement, err)
	return plan
}

// batchRun is one plan in the driver.
type batchRun struct {
	t      *testing.T
	driver *topologytest.Driver
	random *rand.Rand
}

func (b batchRun) send(topic string, rows []fields) {
	records := make([]record.Record, len(rows))
	for i, r := range rows {
		records[i] = record.Record{Key: []byte(r["k"].(string)), TimestampMs: int64(r["at"].(float64))}
		if r["deleted"] == nil {
			value := maps.Clone(r)
			delete(value, "k")
			var err error
			if records[i].Value, err = json.Marshal(value); err != nil {
				b.t.Fatal(err)
			}
		}
	}
	topologytest.SendRaw(b.driver, topic, records...)
}

// feed sends the rows of several topics in pieces of any size and in any turn, with faults between and within, and lets all be committed.
func (b batchRun) feed(rows batchInput) {
	for len(rows) > 0 {
		topic := slices.Sorted(maps.Keys(rows))[b.random.IntN(len(rows))]
		n := min(len(rows[topic]), 1+b.random.IntN(8))
		b.send(topic, rows[topic][:n])
		rows[topic] = rows[topic][n:]
		if len(rows[topic]) == 0 {
			delete(rows, topic)
		}
		switch b.random.IntN(12) {
		case 0:
			b.driver.Crash()
		case 1:
			b.driver.LoseState()
		case 2, 3:
			b.driver.CrashAfter(1 + b.random.IntN(40))
		case 4, 5:
			b.driver.Advance(100 * time.Millisecond)
		}
	}
	b.driver.Advance(time.Second)
}

// closeWindows moves the time of every partition on by an hour, with rows that join with nothing and whose own windows stay open.
func (b batchRun) closeWindows(sources []sql.Source) {
	for _, s := range sources {
		var rows []fields
		for i := range 8 * batchPartitions {
			key := fmt.Sprint("last-", s.Topic, i)
			rows = append(rows, fields{"k": key, "g": key, "at": float64(firstMs + 3_600_000)})
		}
		b.send(s.Topic, rows)
	}
	b.driver.Advance(time.Second)
}

// runBatch returns the rows of a table at the end, or the distinct records of a stream: delivery is at least once.
func runBatch(t *testing.T, c construct, in batchInput, r *rand.Rand) []fields {
	plan := compileBatch(t, c.statement)
	b := batchRun{t, topologytest.New(t, plan.Topology, topologytest.Partitions(batchPartitions)), r}
	for round := range batchRounds {
		for _, tables := range []bool{true, false} {
			rows := batchInput{}
			for _, s := range plan.Sources {
				if s.Table == tables {
					rows[s.Topic] = where(in[s.Topic], func(r fields) any { return r["round"] == float64(round) })
				}
			}
			b.feed(rows)
		}
		if round == batchRounds/2 {
			b.driver.LoseState()
		}
	}
	if c.waits {
		b.closeWindows(plan.Sources)
	}
	if letters := b.driver.DeadLetters(); len(letters) > 0 {
		t.Errorf("%d dead letters, the first: %v", len(letters), letters[0].About)
	}
	rows := map[string]fields{}
	for _, out := range topologytest.Read(b.driver, topology.Topic[string, string]{Name: plan.Sink.Topic}) {
		id, row := out.Key, fields{}
		if !plan.Sink.Table || c.waits {
			id += out.Value // so a second final result of a window shows
		}
		if out.NullValue && plan.Sink.Table {
			delete(rows, id)
			continue
		}
		if err := json.Unmarshal([]byte(out.Value), &row); err != nil {
			t.Fatalf("the record %q: %q is no JSON object: %v", out.Key, out.Value, err)
		}
		if key, _ := row[c.key].(string); c.key != "" && key != out.Key {
			t.Fatalf("the record %s has the key %q, and not its %s", out.Value, out.Key, c.key)
		}
		rows[id] = row
	}
	return slices.Collect(maps.Values(rows))
}

// rowText is the same for rows that are: NULL is like missing, sums may be added in any order, and a column "bag…" has no order.
func rowText(r fields) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		switch v := r[name].(type) {
		case nil:
		case float64:
			parts = append(parts, fmt.Sprintf("%s=%s", name, strings.Replace(fmt.Sprintf("%.6f", v), "-0.000000", "0.000000", 1)))
		case []any:
			var list []string
			for _, element := range v {
				list = append(list, fmt.Sprintf("%#v", element))
			}
			if strings.HasPrefix(name, "bag") {
				slices.Sort(list)
			}
			parts = append(parts, fmt.Sprintf("%s=%s", name, list))
		default:
			parts = append(parts, fmt.Sprintf("%s=%#v", name, v))
		}
	}
	return strings.Join(parts, " ")
}

// differences lists the rows that got has more or less often than want.
func differences(got, want []fields) (found []string) {
	surplus := map[string]int{}
	for _, r := range got {
		surplus[rowText(r)]++
	}
	for _, r := range want {
		surplus[rowText(r)]--
	}
	for _, text := range slices.Sorted(maps.Keys(surplus)) {
		if n := surplus[text]; n != 0 {
			found = append(found, fmt.Sprintf("%+d × %s", n, text))
		}
	}
	return found
}

func compareBatch(t *testing.T, c construct, seed int) (found []string, rows int) {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	in := randomInput(r)
	want := c.want(in)
	return differences(runBatch(t, c, in, r), want), len(want)
}

// Goal: each construct computes what SQL says, whatever the order within the grace and wherever a crash falls. Method: seeded input
// through the plan with faults, and through the batch evaluator.
func TestBatch(t *testing.T) {
	first, last := *firstSeed, *firstSeed+*batchSeeds-1
	if testing.Short() {
		last = first
	}
	if *batchSeed != 0 {
		first, last = *batchSeed, *batchSeed
	}
	for _, c := range constructs() {
		t.Run(c.name, func(t *testing.T) {
			compared := 0
			for seed := first; seed <= last; seed++ {
				if !t.Run(fmt.Sprint(seed), func(t *testing.T) {
					found, rows := compareBatch(t, c, seed)
					compared += rows
					if len(found) > 0 {
						t.Errorf("%s\n%d differences from %d rows:\n%s", c.statement, len(found), rows, strings.Join(found[:min(6, len(found))], "\n"))
					}
				}) {
					t.Fatalf("again: go test ./tests/sql -run 'TestBatch/%s$' -args -seed %d", c.name, seed)
				}
			}
			if compared == 0 && first < last {
				t.Error("no seed has a result, so nothing was compared")
			}
		})
	}
}

// Goal: the comparison finds a wrong plan. Method: the negative control; statements with one small change each, against the evaluator
// of the right ones.
func TestBatchFindsFaults(t *testing.T) {
	faults := map[string][2]string{
		"filter": {"a > 0", "a >= 0"}, "group_by_column": {"count(*)", "count(a)"}, "having": {"> 0", "> -1000"},
		"hopping": {"BY 10", "BY 15"}, "stream_stream_LEFT_k": {"LEFT", "INNER"}, "table_table_FULL": {"FULL", "LEFT"},
	}
	for _, c := range constructs() {
		if change, ok := faults[c.name]; ok {
			delete(faults, c.name)
			c.statement = strings.Replace(c.statement, change[0], change[1], 1)
			if found, _ := compareBatch(t, c, 1); len(found) == 0 {
				t.Errorf("not found: %s", c.statement)
			}
		}
	}
	if len(faults) > 0 {
		t.Errorf("faults without a construct: %v", faults)
	}
}

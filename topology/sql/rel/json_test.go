package rel

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var number = row.Column{Name: "n", Type: row.Of(row.BigInt)}

func node(op Op, width int, inputs ...*Node) *Node {
	return &Node{Op: op, Inputs: inputs, Columns: slices.Repeat([]row.Column{number}, width)}
}

// scan reads two numbers, of which the first is the key of a table.
func scan(table bool) *Node {
	s := source.Source{Name: "t", Table: table, Columns: []source.Column{{Column: number, Key: true}, {Column: number}}}
	return node(&Scan{Source: s, Fields: []int{0, 1}}, 2)
}

// samplePlan has every operator and every type of expression. It is well-formed, but means nothing.
func samplePlan(t testing.TB) *Plan {
	e, err := syntax.ParseExprDialect("f(DISTINCT CASE g($1) WHEN -t.a IN (1.5) THEN a[9007199254740993]->`b` ELSE a::oid[] END, "+
		"x => x BETWEEN NULL AND 1e0 OR x ILIKE '' ESCAPE '!', STRUCT(f := a = ALL (a))) WITHIN GROUP (ORDER BY a DESC) "+
		"FILTER (WHERE a IS NULL) OVER (PARTITION BY a ORDER BY a ROWS BETWEEN 1 PRECEDING AND UNBOUNDED FOLLOWING)", syntax.KSQL)
	if err != nil {
		t.Fatal(err)
	}
	at, table, order := syntax.Pos{Offset: 9, Line: 2, Column: 3}, scan(true), []SortKey{{1, true, true}}
	ref, one := &Ref{at, 1, number.Type, "n"}, &syntax.Literal{Type: number.Type, Value: row.FromInt(1)}
	both, calls := []syntax.Expr{ref, ref}, []*syntax.Call{{Name: syntax.Name{Text: "G"}, Dialect: syntax.Postgres}}
	values := node(&Values{Rows: []row.Row{{row.FromText("\xff")}}, Exprs: [][]syntax.Expr{{&Outer{at, 1, number.Type}}}}, 1)
	n := node(&Filter{&Subplan{at, syntax.ScalarSubquery, values, both, number.Type}}, 2, table)
	n = node(&Recursive{1, true}, 2, node(&Union{}, 2, n, table), node(&WorkingTable{1}, 2))
	n = node(&Join{Kind: Semi, Keys: []JoinKey{{1, 1, true}}, Bounds: &TimeBounds{1, 1, -2, 3, new(int64)}, Condition: ref, Lookup: true,
		AsOf: new(0), Lateral: []syntax.Expr{}}, 2, n, table)
	n = node(&Window{Time: 1, SizeMs: 4, AdvanceMs: 2, OffsetMs: 1, Session: true, EndsAtLastRow: true, PartitionBy: []int{0},
		GraceMs: new(int64), RetentionMs: new(int64(5))}, 4, n)
	n = node(&Aggregate{GroupBy: []int{2}, Calls: calls, KSQL: true}, 2, node(&Unnest{Calls: calls, Ordinality: true, Outer: true}, 6, n))
	n = node(&Over{[]int{0}, order, []*syntax.Call{e.(*syntax.Call)}}, 4, node(&Rank{"RANK", []int{0}, order, 1, 2, true}, 3, n))
	n = node(&Limit{one, one}, 2, node(&Sort{order}, 2, node(&Project{both}, 2, n)))
	n.Pos = at
	return &Plan{Root: n, Dialect: syntax.KSQL, Visible: 1, Parameters: []row.Type{number.Type}, Emit: syntax.EmitFinal}
}

// storedSample is samplePlan as format 1 stores it. The file must never change.
func storedSample(t testing.TB) string {
	text, err := os.ReadFile("testdata/plan_v1.json")
	var compact bytes.Buffer
	if err != nil || json.Compact(&compact, text) != nil {
		t.Fatal("the sample is unreadable: ", err)
	}
	return compact.String()
}

// Goal: the stored form does not change, and loses nothing. Method: a committed sample with every tag, in both directions.
func TestStoredForm(t *testing.T) {
	plan, stored := samplePlan(t), storedSample(t)
	if text, err := json.Marshal(plan); err != nil || string(text) != stored {
		t.Errorf("encoded as %s, %v", text, err)
	}
	var loaded Plan
	if err := json.Unmarshal([]byte(stored), &loaded); err != nil || !reflect.DeepEqual(&loaded, plan) || Explain(&loaded) != Explain(plan) {
		t.Errorf("decoded as another plan: %v", err)
	}
	for tag := range tagged {
		if !strings.Contains(stored, `"is":"`+tag+`"`) {
			t.Errorf("the sample has no %s", tag)
		}
	}
}

// Goal: a plan that is damaged or too new is rejected with its reason. Method: one replacement in the sample each.
func TestDecoderValidates(t *testing.T) {
	for _, c := range [][3]string{
		{`"version":1`, `"version":2,"more":1`, "upgrade this node"},
		{`"functions":1`, `"functions":2`, "upgrade this node"},
		{`"ksql":true`, `"newer":true`, `no field "newer"`},
		{`"is":"union"`, `"is":"ref"`, `"ref" is no rel.Op`},
		{`"inputs":[0]`, `"inputs":[9]`, "with the index 9"},
		{`"inputs":[0]`, `"inputs":[]`, "number of inputs"},
		{`"group_by":[2]`, `"group_by":[6]`, "column that its input lacks"},
		{`"size_ms":4`, `"size_ms":0`, "settings that are invalid"},
		{`"arg":1`, `"arg":2`, "no enclosing query"},
		{`"number":1`, `"number":2`, "malformed expression"},
		{`"kind":"BIGINT"`, `"kind":"ARRAY"`, "type is malformed"},
	} {
		err := json.Unmarshal([]byte(strings.Replace(storedSample(t), c[0], c[1], 1)), &Plan{})
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %v, want %s", c[1], err, c[2])
		}
	}
}

func checkDecoding(t *testing.T, text string) {
	var plan, again Plan
	if plan.UnmarshalJSON([]byte(text)) != nil {
		return
	}
	stored, err := json.Marshal(plan)
	if err == nil {
		err = json.Unmarshal(stored, &again)
	}
	if err != nil || Explain(&again) != Explain(&plan) || !reflect.DeepEqual(PropertiesOf(again.Root), PropertiesOf(plan.Root)) {
		t.Fatalf("%s is stored as another plan: %v", text, err)
	}
}

// Goal: whatever the decoder accepts can be explained and stored again. Method: each number and flag of the sample, replaced by a
// seeded choice.
func TestDamagedPlans(t *testing.T) {
	stored, r := storedSample(t), rand.New(rand.NewPCG(1, 2))
	others := strings.Fields("-1 0 1 2 3 7 null [] {} 9223372036854775807")
	for _, at := range regexp.MustCompile(`(\d+|true)[,\]}]`).FindAllStringIndex(stored, -1) {
		checkDecoding(t, stored[:at[0]]+others[r.IntN(len(others))]+stored[at[1]-1:])
	}
}

// FuzzDecodePlan. Goal: as for TestDamagedPlans. Method: the sample and a short plan, changed at random.
func FuzzDecodePlan(f *testing.F) {
	f.Add(storedSample(f))
	f.Add(`{"version":1,"functions":1,"plan":{"root":0},"types":[{"kind":"INT"}],` +
		`"nodes":[{"columns":[{"type":0}],"op":{"is":"values","exprs":[[{"is":"literal","type":0,"value":"AwI="}]]}}]}`)
	f.Fuzz(checkDecoding)
}

package sqlexpr

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	firstSeed = flag.Uint64("first-seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 3, "the number of seeds")
)

// grammar has alternatives by name. ‹name› within one stands for any alternative of that name.
type grammar struct {
	rules  map[string][]string
	random *rand.Rand
}

func newGrammar(t *testing.T, seed uint64) grammar {
	g := grammar{map[string][]string{}, rand.New(rand.NewPCG(seed, 0))}
	for _, line := range linesOf(t, "testdata/grammar.txt") {
		if name, alternatives, _ := strings.Cut(line, ": "); !isComment(line) {
			g.rules[name] = append(g.rules[name], strings.Split(alternatives, " ¦ ")...)
		}
	}
	return g
}

var placeholder = regexp.MustCompile(`‹[^›]+›`)

func (g grammar) pick(name string) string { return g.rules[name][g.random.IntN(len(g.rules[name]))] }

// expand also chooses one ‹type› for all ‹T› of a text, and one ‹layout› for all ‹L›.
func (g grammar) expand(text string) string {
	text = strings.ReplaceAll(strings.ReplaceAll(text, "‹T›", g.pick("type")), "‹L›", g.pick("layout"))
	return placeholder.ReplaceAllStringFunc(text, func(name string) string { return g.expand(g.pick(strings.Trim(name, "‹›"))) })
}

func eachSeed(t *testing.T, run func(t *testing.T, o *oracle, v *evaluator, g grammar)) {
	o := newOracle(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("first-seed=", seed), func(t *testing.T) {
			zone := []string{"UTC", "America/New_York", "Asia/Kolkata"}[seed%3]
			o.t = t
			o.setZone(zone)
			run(t, o, newEvaluator(t, zone), newGrammar(t, seed))
		})
	}
}

var beyondTime = regexp.MustCompile(`^24:00:00$| BC|\d{5}-\d\d-|infinity`)

// beyondRange reports whether PostgreSQL's answer has no counterpart: docs/sql/dialects.md lists those limits.
func beyondRange(a answer) bool {
	if a.typ == "numeric" {
		return strings.ContainsAny(a.text, "NI") || len(a.text) > 2000
	}
	return beyondTime.MatchString(a.text)
}

// operandPattern selects the results that become operands: moderate ones, since PostgreSQL 15 wraps around at some extremes.
var operandPattern = regexp.MustCompile(`^(?:(?:integer|bigint|numeric) «-?\d{1,9}(\.\d{1,24})?|` +
	`(?:date|timestamp.*) «(19[7-9]|20[0-2])\d-.*|` +
	`interval «(\D*\d{1,3}\b)+(\.\d+)?\D*|(?:text|jsonb|integer\[\]|boolean) «.{0,40})»$`)

// Goal: random expressions have PostgreSQL's type, text and SQLSTATE. Method: ask both. Those that succeed become operands of later
// ones, so that at most the outermost operation fails, and the order of evaluation does not matter.
func TestRandomExpressions(t *testing.T) {
	eachSeed(t, func(t *testing.T, o *oracle, v *evaluator, g grammar) {
		const count = 3000
		values := 0
		for range count {
			kind := g.pick("kind")
			text := g.expand(g.pick(kind))
			want := o.ask(text)
			if beyondRange(want) {
				continue
			}
			got := v.ask(text, []expr.Scope{v.scope, v.unfolded()}[g.random.IntN(2)])
			if got != want && (kind != "inexact" || !got.near(want)) {
				t.Errorf("%s%s%.200s; want %.200s", text, arrow, got, want)
			} else if !want.failed() {
				values++
				if kind == "exact" && len(text) < 120 && operandPattern.MatchString(want.String()) && g.random.IntN(20) == 0 {
					g.rules[want.typ] = append(g.rules[want.typ], "("+text+")")
				}
			}
		}
		if values < count*2/3 {
			t.Errorf("only %d of %d expressions have a value", values, count)
		}
	})
}

// Goal: aggregates give PostgreSQL's answers. Method: random rows in a Collector; in two states that are merged; and in a state to which
// other rows were added and then removed. Our three answers must be identical.
func TestRandomAggregates(t *testing.T) {
	eachSeed(t, func(t *testing.T, o *oracle, v *evaluator, g grammar) {
		for range 500 {
			call, shape, _ := strings.Cut(strings.ReplaceAll(g.pick("aggregate"), "‹T›", g.pick("type")), " of ")
			call = g.expand(call)
			tuples := make([]string, 1+g.random.IntN(10))
			for i := range tuples {
				tuples[i] = g.expand(shape)
			}
			kept := g.random.IntN(len(tuples) + 1)
			query := fmt.Sprintf("%s FROM (VALUES (%s) LIMIT %d) t(x, y)", call, strings.Join(tuples, "), ("), kept)
			want, got := o.ask(query), v.aggregate(t, call, tuples, kept)
			if len(slices.Compact(slices.Clone(got))) > 1 || !beyondRange(want) && !got[0].near(want) {
				t.Errorf("%s%s%v; want %v", query, arrow, got, want)
			}
		}
	})
}

// aggregate computes a call over the first kept tuples (x, y), in each way that it supports.
func (v *evaluator) aggregate(t *testing.T, call string, tuples []string, kept int) []answer {
	parsed := func(text string) syntax.Expr {
		e, err := syntax.ParseExprDialect(text, syntax.Postgres)
		if err != nil {
			t.Fatal(text, err)
		}
		return e
	}
	table, err := expr.Bind(parsed("ARRAY[ROW("+strings.Join(tuples, "), ROW(")+")]"), v.scope)
	if err != nil {
		t.Fatal(tuples, err)
	}
	s := v.scope
	s.Resolve = func(e syntax.Expr) (c expr.Compiled, ok bool, _ error) {
		ref, ok := e.(*syntax.ColumnRef)
		if ok {
			slot := strings.Index("xy", ref.Name.Text)
			c = expr.Column(slot, table.Type.Element.Part(slot))
		}
		return c, ok, nil
	}
	a, err := expr.BindAggregate(parsed(call).(*syntax.Call), s)
	if err != nil {
		return []answer{refusal(err)}
	}
	rows, collector := table.Eval(nil).Parts(), a.NewCollector()
	halves, retracted := [2]row.Row{make(row.Row, a.Width), make(row.Row, a.Width)}, make(row.Row, a.Width)
	for i, r := range rows[:kept] {
		if args, ok := a.Inputs(nil, r.Parts()); ok {
			collector.Add(args)
			a.AddArgs(halves[2*i/kept], args)
		}
	}
	a.Merge(halves[0], halves[1])
	answers := []answer{v.answer(a.Type, collector.Result()), v.answer(a.Type, a.Result(halves[0]))}
	if a.Remove == nil {
		return answers
	}
	for _, r := range slices.Concat(rows[kept:], rows[:kept]) {
		a.Add(retracted, r.Parts())
	}
	for _, r := range rows[kept:] {
		a.Remove(retracted, r.Parts())
	}
	return append(answers, v.answer(a.Type, a.Result(retracted)))
}

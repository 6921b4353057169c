package bind_test

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// database is the relations and rows that a script has made.
type database struct {
	relations map[string]bind.Relation
	rows      *batchtest.Database
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// script returns a file of testdata without the lines that are comments.
func script(t testing.TB, name string) string {
	text, err := os.ReadFile("testdata/" + name)
	check(t, err)
	return strings.TrimSpace(regexp.MustCompile(`(?m)^--.*\n`).ReplaceAllString(string(text), ""))
}

func queries(t testing.TB) []string {
	return regexp.MustCompile(`;\n+`).Split(script(t, "queries.sql"), -1)
}

// annotated lists the statements of a file, each with the comment after it.
func annotated(t testing.TB, name string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for line := range strings.SplitSeq(script(t, name), "\n") {
			if text, comment, _ := strings.Cut(line, "; -- "); !yield(text, comment) {
				return
			}
		}
	}
}

// load runs a script whose declarations come before its rows.
func load(t testing.TB, text string) *database {
	statements, err := syntax.ParseDialect(text, syntax.Postgres)
	check(t, err)
	d := &database{relations: map[string]bind.Relation{}}
	var sources []source.Source
	for _, st := range statements {
		switch st := st.(type) {
		case *syntax.Create:
			s, err := source.Declare(st, source.Env{Formats: format.BuiltIn()})
			check(t, err)
			sources = append(sources, s)
			d.relations[s.Name], d.rows = bind.Relation{Source: &s}, batchtest.New(sources...)
		case *syntax.CreateView:
			view := &bind.View{Query: st.Query}
			for _, c := range st.Columns {
				view.Columns = append(view.Columns, c.Text)
			}
			d.relations[st.Name.Text] = bind.Relation{View: view}
		case *syntax.Insert:
			for _, values := range st.Rows {
				d.insert(t, d.relations[st.Into.Text].Source, values)
			}
		}
	}
	return d
}

// insert takes values for the first of a source's fields.
func (d *database) insert(t testing.TB, s *source.Source, values []syntax.Expr) {
	r := make(row.Row, len(values))
	for i, e := range values {
		c, err := expr.Bind(e, expr.Scope{Dialect: syntax.Postgres})
		check(t, err)
		r[i], err = expr.Assign(c, s.Fields()[i].Type)
		check(t, err)
	}
	d.rows.Insert(s.Name, r)
}

func shop(t testing.TB) *database { return load(t, script(t, "shop.sql")) }

func (d *database) relation(_, name syntax.Name) (bind.Relation, error) {
	r, ok := d.relations[strings.ToLower(name.Text)]
	if !ok {
		return r, syntax.Codef("42P01", name.Pos, "there is no %s", name.Text)
	}
	return r, nil
}

func (d *database) env(dialect syntax.Dialect) bind.Env {
	return bind.Env{Scope: expr.Scope{Dialect: dialect}, Relation: d.relation}
}

func parse(text string, dialect syntax.Dialect) (syntax.Statement, error) {
	statements, err := syntax.ParseDialect(text, dialect)
	if err != nil || len(statements) == 0 {
		return nil, cmp.Or(err, syntax.Errorf(syntax.Pos{Line: 1, Column: 1}, "no statement"))
	}
	return statements[0], nil
}

// bind returns the plan of any statement with a query.
func (d *database) bind(text string, dialect syntax.Dialect) (*bind.Output, error) {
	st, err := parse(text, dialect)
	if err != nil {
		return nil, err
	}
	if q, ok := st.(*syntax.Query); ok && q.Emit == syntax.EmitNone {
		plan, err := bind.Query(q, d.env(dialect))
		return &bind.Output{Plan: plan}, err
	}
	return bind.Continuous(st, d.env(dialect))
}

// answer is a result in PostgreSQL's text forms.
type answer struct{ names, types, rows []string }

// sorted returns a with its rows in an order that the query's text does not decide otherwise.
func (a answer) sorted(text string) answer {
	if at := strings.LastIndex(text, "ORDER BY"); at < 0 || strings.Count(text[at:], ")") > strings.Count(text[at:], "(") {
		slices.Sort(a.rows)
	}
	return a
}

func (d *database) run(ctx context.Context, plan *rel.Plan, parameters ...row.Value) (a answer, err error) {
	if err := plan.Validate(); err != nil {
		return a, err
	}
	for _, c := range plan.Root.Columns[:plan.Visible] {
		a.names, a.types = append(a.names, c.Name), append(a.types, pgtext.TypeName(c.Type))
	}
	err = batch.Run(ctx, plan, batch.Env{Scanner: d.rows, Parameters: parameters, MemoryBytes: 16 << 20}, func(r row.Row) error {
		texts := slices.Repeat([]string{"NULL"}, len(r))
		for i, v := range r {
			if v.Set {
				texts[i] = string(pgtext.Append(nil, plan.Root.Columns[i].Type, v, nil))
			}
		}
		a.rows = append(a.rows, strings.Join(texts, " "))
		return nil
	})
	return a, err
}

// query runs a query as it is bound and as it is rewritten, which have to agree.
func (d *database) query(text string, dialect syntax.Dialect) (answer, error) {
	bound, err := d.bind(text, dialect)
	if err != nil {
		return answer{}, err
	}
	naive, err := d.run(context.Background(), bound.Plan)
	if err != nil {
		return naive, err
	}
	plan, err := rewrite.ForBatch(bound.Plan, expr.Scope{})
	if err != nil {
		return naive, err
	}
	a, err := d.run(context.Background(), plan)
	if err == nil && !reflect.DeepEqual(a.sorted(text), naive.sorted(text)) {
		err = fmt.Errorf("the rewritten plan gives %q, and the naive one %q", a, naive)
	}
	return a, err
}

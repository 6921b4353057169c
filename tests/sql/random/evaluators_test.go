package random

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/servers"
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

// results are the rows of a query after each round.
type results [Rounds][][]string

var env = source.Env{Formats: formats()}

func parse[S syntax.Statement](text string) (s S, err error) {
	all, err := syntax.ParseDialect(text, syntax.Postgres)
	if err != nil {
		return s, err
	}
	return all[0].(S), nil
}

func TestMain(m *testing.M) {
	defer servers.StopAll()
	m.Run()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func declare(t testing.TB, partitions func() int) (sources []source.Source) {
	for _, r := range Relations {
		create, err := parse[*syntax.Create](r.Declaration(partitions()))
		must(t, err)
		s, err := source.Declare(create, env)
		must(t, err)
		sources = append(sources, source.MarkTimes(s, func(_ source.Column, t *row.Type) { t.Micros = true }))
	}
	return sources
}

func decode(t testing.TB, s source.Source, key, value []byte, headers ...record.Header) row.Row {
	decoder, err := source.NewDecoder(s, env.Formats, s.Slots(format.AllSlots(len(s.Columns))), len(s.Columns))
	must(t, err)
	r := make(row.Row, decoder.Width)
	_, err = decoder.Decode(key, value, source.Position{Headers: headers}, r)
	must(t, err)
	return r
}

func asText(columns []row.Column, rows []row.Row) (all [][]string) {
	for _, r := range rows {
		texts := slices.Repeat([]string{servers.Null}, len(columns))
		for i, c := range columns {
			if r[i].Set {
				texts[i] = string(pgtext.Append(nil, c.Type, r[i], nil))
			}
		}
		all = append(all, texts)
	}
	return all
}

// snapshots returns the relations as they are after each round.
func snapshots(t testing.TB, rounds [Rounds][]Change) (all [Rounds]*batchtest.Database) {
	sources := declare(t, func() int { return 1 })
	for i := range all {
		all[i] = batchtest.New(sources...)
		for _, c := range slices.Concat(rounds[:i+1]...) {
			key, value := c.Record()
			s := sources[slices.IndexFunc(sources, func(s source.Source) bool { return s.Name == c.Name })]
			if r := decode(t, s, key, value); c.deleted {
				all[i].Delete(c.Name, r)
			} else {
				all[i].Insert(c.Name, r)
			}
		}
	}
	return all
}

func bindQuery(db *batchtest.Database, q Query) (*rel.Plan, error) {
	query, err := parse[*syntax.Query](q.Text())
	if err != nil {
		return nil, err
	}
	view, err := parse[*syntax.CreateView](EventsView)
	if err != nil {
		return nil, err
	}
	relation := func(schema, name syntax.Name) (bind.Relation, error) {
		if name.Matches(view.Name.Text) {
			return bind.Relation{View: &bind.View{Query: view.Query}}, nil
		}
		return db.Relation(schema, name)
	}
	return bind.Query(query, bind.Env{Scope: expr.Scope{Dialect: syntax.Postgres, Times: expr.Micros}, Relation: relation})
}

func evaluate(snapshots [Rounds]*batchtest.Database, q Query, rewritten bool) (all results, err error) {
	plan, err := bindQuery(snapshots[0], q)
	if err == nil && rewritten {
		plan, err = rewrite.ForBatch(plan, expr.Scope{})
	}
	for i := 0; i < Rounds && err == nil; i++ {
		var rows []row.Row
		rows, err = snapshots[i].Rows(plan)
		all[i] = asText(plan.Root.Columns[:plan.Visible], rows)
	}
	return all, err
}

// nonStrictEquality defines === for ANY over an array. NULL = ANY ('{}') is false, but below another operator PostgreSQL's planner takes
// it for NULL. It then makes an outer join an inner one, and loses rows whose condition it evaluates to true.
const nonStrictEquality = `
	CREATE FUNCTION is_equal(bigint, bigint) RETURNS boolean IMMUTABLE LANGUAGE sql AS 'SELECT $1 = $2';
	CREATE OPERATOR === (LEFTARG = bigint, RIGHTARG = bigint, FUNCTION = is_equal);`

// loadPostgres makes a schema with the relations as they are after each round.
func loadPostgres(t testing.TB, postgres *servers.Session, rounds [Rounds][]Change) {
	for i := range rounds {
		script := fmt.Sprintf("DROP SCHEMA IF EXISTS round%d CASCADE; CREATE SCHEMA round%[1]d; SET search_path = round%[1]d;", i)
		for _, r := range Relations {
			script += r.Postgres() + ";"
		}
		for _, c := range slices.Concat(rounds[:i+1]...) {
			script += c.Postgres()
		}
		postgres.Rows(t, "SET jit = off; SET TIME ZONE 'UTC';"+script+nonStrictEquality+EventsView)
	}
}

func askPostgres(postgres *servers.Session, q Query) (all results, err error) {
	text := strings.ReplaceAll(q.Postgres(), " = ANY (", " === ANY (")
	for i := 0; i < Rounds && err == nil; i++ {
		all[i], err = postgres.Try(fmt.Sprintf("SET search_path = round%d; %s", i, text))
	}
	return all, err
}

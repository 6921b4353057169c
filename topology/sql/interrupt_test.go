package sql_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: rewriting and both planners end at once when they are interrupted, with that error. Method: interrupt at each poll in turn.
func TestInterruptedPlanning(t *testing.T) {
	const query = "SELECT a, COUNT(*) FROM s WHERE a LIKE UCASE('x_') GROUP BY a EMIT CHANGES"
	old, err := syntax.Parse("CREATE STREAM s (a VARCHAR) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON'); INSERT INTO s VALUES ('a');" + query)
	full, errFull := syntax.ParseDialect(query, syntax.KSQL)
	if err := errors.Join(err, errFull); err != nil {
		t.Fatal(err)
	}
	env := sql.Env{Formats: format.BuiltIn()}
	s, err := sql.Declare(old[0].(*syntax.Create), env)
	env.Source = func(syntax.Name) (sql.Source, error) { return s, err }
	relation := func(_, _ syntax.Name) (bind.Relation, error) { return bind.Relation{Source: &s}, err }
	bound, err := bind.Continuous(full[0], bind.Env{Relation: relation})
	if err != nil {
		t.Fatal(err)
	}
	var q *dataflow.Query
	for stage, run := range []func() error{
		func() (err error) { q, err = dataflow.NewStatement(bound, env); return err },
		func() error { _, err := dataflow.Compile(q, env, dataflow.Options{App: "a"}); return err },
		func() error { _, err := sql.Compile(old[2], env, sql.Options{App: "a"}); return err },
		func() error { _, _, err := sql.Values(old[1].(*syntax.Insert), env); return err },
	} {
		for limit := 1; ; limit++ {
			polls := 0
			env.Interrupted = func() error {
				if polls++; polls >= limit {
					return context.Canceled
				}
				return nil
			}
			err := run()
			if err == nil && polls > 0 && polls < limit {
				break
			}
			if !errors.Is(err, context.Canceled) || polls != limit {
				t.Fatalf("stage %d, interrupted at poll %d: %d polls, error %v", stage, limit, polls, err)
			}
		}
	}
}

// Goal: parsing ends with its context. Method: the syntax error at the end of a long text is not reached.
func TestInterruptedParsing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := syntax.ParseContext(ctx, strings.Repeat("SELECT 1;", 100)+")", syntax.Postgres); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

package batchtest

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Relation finds a source. It is a bind.Env.Relation.
func (d *Database) Relation(_, name syntax.Name) (bind.Relation, error) {
	for i := range d.sources {
		if name.Matches(d.sources[i].Name) {
			return bind.Relation{Source: &d.sources[i]}, nil
		}
	}
	return bind.Relation{}, syntax.Codef("42P01", name.Pos, "there is no stream or table %s", name.Text)
}

// Bind returns the plan of a query, without rewrites.
func (d *Database) Bind(text string, dialect syntax.Dialect) (*rel.Plan, error) {
	statements, err := syntax.ParseDialect(text, dialect)
	if err != nil {
		return nil, err
	}
	if len(statements) == 1 {
		if query, ok := statements[0].(*syntax.Query); ok {
			return bind.Query(query, bind.Env{Scope: expr.Scope{Dialect: dialect}, Relation: d.Relation})
		}
	}
	return nil, errors.New("the text is not one query")
}

// Rows evaluates a plan.
func (d *Database) Rows(plan *rel.Plan) (rows []row.Row, err error) {
	err = batch.Run(context.Background(), plan, batch.Env{Scanner: d}, func(r row.Row) error {
		rows = append(rows, r)
		return nil
	})
	return rows, err
}

// Query evaluates a query as it was bound, so its result does not depend on the rewrites.
func (d *Database) Query(text string, dialect syntax.Dialect) ([]row.Row, error) {
	plan, err := d.Bind(text, dialect)
	if err != nil {
		return nil, err
	}
	return d.Rows(plan)
}

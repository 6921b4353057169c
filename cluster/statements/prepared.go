package statements

import (
	"context"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Prepared is a statement with known types, for Request.Prepared. It is read-only, and needs no closing.
type Prepared struct {
	Parameters []row.Type   // of $1, $2 and so on
	Query      bool         // it is for Engine.Query; otherwise for Engine.Execute
	Columns    []row.Column // of a query
	Push       bool         // the query does not end by itself

	text    string
	dialect syntax.Dialect
}

// Prepare describes one statement without running it. Errors are as for Execute.
func (e *Engine) Prepare(ctx context.Context, r Request) (*Prepared, error) {
	all, _, err := e.parse(e.requester(r.Who), r)
	if err != nil {
		return nil, e.asFault(err)
	}
	if len(all) != 1 {
		return nil, fault.New(fault.InvalidRequest, "a prepared statement is one statement, and the text has %d", len(all))
	}
	p := &Prepared{text: r.Text, dialect: r.Dialect}
	if s, ok := all[0].(*syntax.Select); ok {
		q, err := e.bindQuery(ctx, r)
		if err != nil {
			return nil, e.asFault(err)
		}
		plan, err := sql.Compile(s, q.Env, q.Options)
		if err != nil {
			return nil, marked(r.Text, err)
		}
		p.Query, p.Columns, p.Push = true, plan.Columns, s.Emit != syntax.EmitNone
	}
	return p, nil
}

// resolved fills in the fields that Prepared stands for.
func (r Request) resolved() Request {
	if p := r.Prepared; p != nil {
		r.Text, r.Dialect, r.ParameterTypes = p.text, p.dialect, p.Parameters
	}
	return r
}

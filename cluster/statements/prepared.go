package statements

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Prepared is a statement with known types, for Request.Prepared. It is read-only, safe for concurrent use, and needs no closing.
type Prepared struct {
	Parameters []row.Type   // of $1, $2 and so on
	Query      bool         // it is for Engine.Query; otherwise for Engine.Execute
	Columns    []row.Column // of a query, or of RETURNING
	Push       bool         // the query does not end by itself
	Retracts   bool         // a push query may delete rows

	text    string
	dialect syntax.Dialect
	parsed  []syntax.Statement
	plan    atomic.Pointer[planned]

	treeBytes, planBytes int64 // see BytesOf
}

// Prepare describes one statement without running it. A query keeps its plan until streams, tables or views change. Permissions are
// checked at each run. Errors are as for Execute.
func (e *Engine) Prepare(ctx context.Context, r Request) (_ *Prepared, err error) {
	defer e.contain(&err)
	ctx, end, err := e.chargedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	defer end()
	p, err := e.prepareOne(ctx, r.resolved())
	if err = orFull(ctx, err); err != nil {
		return nil, e.asFault(err)
	}
	return p, nil
}

func (e *Engine) prepareOne(ctx context.Context, r Request) (*Prepared, error) {
	a := e.requester(r.Who)
	all, _, err := e.parse(ctx, a, &r)
	if err != nil {
		return nil, err
	}
	if len(all) != 1 {
		return nil, fault.New(fault.InvalidRequest, "a prepared statement is one statement, and the text has %d", len(all))
	}
	p := &Prepared{Parameters: r.ParameterTypes, text: r.Text, dialect: dialectOf(r.Dialect, r.Properties), parsed: all}
	r.Prepared, p.treeBytes = p, querymemory.TreeBytes(r.Text)
	switch st := all[0].(type) {
	case *syntax.Query, *syntax.Print:
		_, planned, err := e.bindQuery(ctx, r.resolved(), declareTemporarily)
		if err != nil {
			return nil, err
		}
		p.Query, p.Parameters, p.Columns, p.Push, p.Retracts = true, planned.parameters, planned.Columns, planned.Plan == nil, planned.Retracts
		p.planBytes = planned.bytes
	case *syntax.Insert, *syntax.Modify, *syntax.Explain:
		e.tryCatchUp(ctx)
		c, _ := e.catalog()
		b := e.binder(a, e.sampler(ctx), c.draft(), r)
		b.dialect = p.dialect
		if verb, _ := syntax.WritesRows(st); verb != "" {
			err = b.prepareWrite(st, p)
		} else {
			p.Parameters, err = b.parametersOf(st)
		}
		if err != nil {
			return nil, marked(r.Text, b.causing(err))
		}
	}
	return p, nil
}

func (b *binder) parametersOf(st syntax.Statement) ([]row.Type, error) {
	if st, explains := st.(*syntax.Explain); explains {
		if q, ok := st.Statement.(*syntax.Query); ok {
			p, err := b.planSelect(q, declareTemporarily)
			if err != nil {
				return nil, err
			}
			return p.parameters, nil
		}
	}
	return b.request.ParameterTypes, nil
}

// planFor returns the kept plan if it is still valid, and otherwise plans the query again.
func (p *Prepared) planFor(b *binder, q *syntax.Query, u declareMode) (*planned, error) {
	if kept := p.plan.Load(); kept != nil && kept.validFor(b) {
		for _, s := range kept.reads {
			b.warnOfShadows(s)
		}
		for _, use := range kept.tables {
			b.warnOfNamesakes(use)
		}
		b.warnOfTypes(kept.Inexact)
		b.remarkAll(kept.meanings)
		return kept, nil
	}
	fresh, err := b.planSelect(q, u)
	if err != nil {
		return nil, err
	}
	same := func(a, b row.Column) bool {
		return a.Name == b.Name && a.Type.Equal(b.Type) && a.Type.Postgres == b.Type.Postgres
	}
	if p.Query && (!slices.EqualFunc(p.Columns, fresh.Columns, same) || p.Retracts != fresh.Retracts) {
		return nil, syntax.Codef(notSupported, q.Pos, "cached plan must not change result type") // drivers match this text
	}
	if fresh.reusable && (!p.Query || fresh.bytes <= 2*p.planBytes) { // the owner was charged for the first plan, and views can grow
		p.plan.Store(fresh)
	}
	return fresh, nil
}

// resolved fills in the fields that Prepared stands for.
func (r Request) resolved() Request {
	if p := r.Prepared; p != nil {
		r.Text, r.Dialect, r.ParameterTypes = p.text, p.dialect, p.Parameters
	}
	return r
}

// haveValues returns an error unless the request has a value for each parameter.
func (b *binder) haveValues(st syntax.Statement, parameters []row.Type) error {
	if given := len(b.request.Parameters); given < len(parameters) {
		return syntax.Codef(undefinedParameter, st.Span().Pos, "there is no value for $%d", given+1)
	}
	return nil
}

package statements

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) explain(x *syntax.Explain) error {
	if x.Statement == nil {
		queries, err := b.queriesNamed(x.Query)
		b.later(Query, func(ctx context.Context, r *Result) error {
			r.Queries = b.queryReports(ctx, queries[:1], true)
			return nil
		})
		return err
	}
	p, err := b.explained(x.Statement)
	if err != nil {
		return err
	}
	report := QueryReport{Statement: cmp.Or(x.Statement.Span().Text, x.Text), Sink: p.Sink.Name, Topic: p.Sink.Topic}
	for _, s := range p.Sources {
		report.Sources = append(report.Sources, s.Name)
	}
	report.draw(p)
	b.step.result.Kind, b.step.result.Queries = Query, []QueryReport{report}
	return nil
}

// explained plans a statement without running or storing it. The program of a SELECT that ends has no topology.
func (b *binder) explained(st syntax.Statement) (*program, error) {
	sink, _ := created(st)
	var into syntax.Name
	switch st := st.(type) {
	case *syntax.Query:
		p, err := b.planSelect(st, declareTemporarily)
		if err != nil {
			return nil, err
		} else if p.trial != nil {
			return p.trial, nil
		}
		b.warnOfKeylessJoins(p.Plan)
		return &program{Sources: p.Sources, Columns: p.Columns, relational: p.Explain(b.sessionScope(p.calls), b.engine.storeOf)}, nil
	case *syntax.CreateView:
		if b.dialect = syntax.Postgres; !st.Materialized {
			return b.explained(st.Query)
		}
	case *syntax.Insert:
		sink, into = st.Into, st.Into
	}
	n, err := b.planPersistent(st, sink, into, declareTemporarily)
	if err != nil {
		return nil, err
	}
	return n.program, nil
}

func (r *QueryReport) draw(p *program) {
	r.Columns, r.Plan = slices.Clone(p.Columns), p.relational
	r.Relational, r.Stores, r.Unbounded = p.relational, slices.Clone(p.stores), slices.Clone(p.unbounded)
	if p.Topology != nil {
		r.Plan, r.Diagram = plan.Text(p.Topology.Graph()), plan.ASCII(p.Topology.Graph())
	}
}

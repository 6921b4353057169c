package statements

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// undefinedObject is PostgreSQL's SQLSTATE for an unknown constraint.
const undefinedObject = "42704"

// bindWrite binds a statement for which syntax.WritesRows has a verb, and checks that the principal may run it.
func (b *binder) bindWrite(st syntax.Statement) (*resolver, *bind.Write, error) {
	r := &resolver{binder: b, mode: declareTemporarily, adHoc: true}
	switch st := st.(type) {
	case *syntax.Modify:
		r.into = st.Table
	case *syntax.Insert:
		if r.into = st.Into; st.OnConflict == nil {
			r.mode = declareIfPermitted
		}
	}
	env := r.bindEnv()
	find := env.Relation
	env.Relation = func(schema, n syntax.Name) (bind.Relation, error) {
		found, err := find(schema, n)
		if err == nil && n == r.into && found.Source != nil && kindOfWrite(st) != mutation.Insert {
			err = b.refuse(n.Pos, b.mayChange(*found.Source))
		}
		return found, err
	}
	w, err := bind.Writing(st, env)
	if err != nil {
		return nil, nil, err
	}
	if i, ok := st.(*syntax.Insert); ok && i.OnConflict != nil {
		if name := i.OnConflict.Constraint; name.Text != "" && !b.constraintsOf(w.Target).NamesKey(w.Target, name) {
			return nil, nil, syntax.Codef(undefinedObject, name.Pos, "the primary key of %s is not called %s; name its columns instead",
				called(w.Target), syntax.QuoteName(name.Text))
		}
	}
	return r, w, nil
}

func kindOfWrite(st syntax.Statement) mutation.Kind {
	switch st := st.(type) {
	case *syntax.Insert:
		if st.OnConflict == nil {
			return mutation.Insert
		}
		return mutation.Upsert
	case *syntax.Modify:
		if st.Verb == "UPDATE" {
			return mutation.Update
		}
	}
	return mutation.Delete
}

// mayChange returns an error unless SQL may change the rows of a source. Whatever else keeps a table would not learn of the change.
func (b *binder) mayChange(s sql.Source) error {
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return err
	}
	refuse := func(why, hint string) error {
		return withState(wrongKind, fault.New(fault.InvalidRequest, "the rows of %s cannot be changed: %s", called(s), why).WithHint("%s", hint))
	}
	topic, _ := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	writers := b.draft.live(func(q *query) bool { return q.Sink.Topic == s.Topic })
	captures := func(other *source) bool { return other.Topic == s.Topic && isCaptured(other.Source) }
	switch {
	case !s.Table:
		return refuse("it has no primary key, so rows can only be added", "declare a table with a PRIMARY KEY, or DROP this one to empty it")
	case isCaptured(s), slices.ContainsFunc(b.draft.allSources(), captures), len(b.engine.captureStates(b.sampler.ctx, s.Topic)[s.Topic]) > 0:
		return refuse("a connector captures them from a database", "change them in that database")
	case len(writers) > 0:
		return refuse(fmt.Sprintf("a query keeps them (%s)", b.naming(writers)), "change what the query reads, or TERMINATE it")
	case s.WindowMs > 0:
		return refuse("they belong to windows", "change what their query reads")
	case topic.Mirror != "":
		return refuse("a mirror copies them from another cluster", "change them there, or promote the topic")
	}
	return nil
}

// writeRows binds UPDATE, DELETE, TRUNCATE, and an INSERT with ON CONFLICT or RETURNING.
func (b *binder) writeRows(st syntax.Statement) error {
	r, w, err := b.bindWrite(st)
	if err == nil {
		err = b.haveValues(st, w.Parameters)
	}
	if err != nil {
		return err
	}
	columns := returnedColumns(w)
	if p := b.request.Prepared; p != nil && !slices.EqualFunc(p.Columns, columns, sameResultColumn) {
		return syntax.Codef(notSupported, st.Span().Pos, "cached plan must not change result type") // drivers match this text
	}
	target, err := r.target(w.Target, r.into.Pos)
	if err != nil {
		return err
	}
	run := &writeRun{resolver: r, table: w.Target, parsed: st}
	if run.statement, err = mutation.NewStatement(kindOfWrite(st), target, w); err != nil {
		return err
	}
	if err := r.warnOfPlans(w); err != nil {
		return err
	}
	if i, ok := st.(*syntax.Insert); ok && i.Query == nil {
		if run.statement.Values, err = r.insertedRows(i, w.Parameters, target); err != nil {
			return err
		}
	}
	b.register(w.Target)
	b.step.result.Columns = columns
	b.step.fill = func(ctx context.Context, result *Result) error { return run.execute(ctx, result) }
	return nil
}

// warnOfPlans notes where a statement compares values differently from their database, as a SELECT would.
func (r *resolver) warnOfPlans(w *bind.Write) (err error) {
	if w.Rows != nil {
		_, err = r.warnOfInexact(w.Rows, r.writeScope(), true)
	}
	return err
}

func returnedColumns(w *bind.Write) []row.Column {
	if w.Returning == nil {
		return nil
	}
	return w.Returning.Root.Columns[:w.Returning.Visible]
}

func sameResultColumn(a, b row.Column) bool {
	return a.Name == b.Name && a.Type.Equal(b.Type) && a.Type.Postgres == b.Type.Postgres
}

// prepareWrite describes a statement for which syntax.WritesRows has a verb.
func (b *binder) prepareWrite(st syntax.Statement, p *Prepared) error {
	_, w, err := b.bindWrite(st)
	if err == nil {
		p.Parameters, p.Columns = w.Parameters, returnedColumns(w)
	}
	return err
}

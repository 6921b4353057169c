package statements

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// undefinedObject is PostgreSQL's SQLSTATE for an unknown constraint.
const undefinedObject = "42704"

// bindWrite binds a statement for which syntax.WritesRows has a verb, and checks that the principal may run it.
func (b *binder) bindWrite(st syntax.Statement) (*resolver, *bind.Write, error) {
	r := &resolver{binder: b, mode: declareTemporarily, adHoc: true}
	if kindOfWrite(st) == mutation.Insert {
		r.mode = declareIfPermitted
	}
	env := r.bindEnv()
	find := env.Target
	env.Target = func(n syntax.Name) (bind.Relation, error) {
		found, err := find(n)
		if err == nil && found.Source != nil && kindOfWrite(st) != mutation.Insert {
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

// writeRows binds UPDATE, DELETE, TRUNCATE, and an INSERT with ON CONFLICT or RETURNING.
func (b *binder) writeRows(st syntax.Statement) error {
	if m, ok := st.(*syntax.Modify); ok && m.Verb == "TRUNCATE" {
		return cmp.Or(b.haveValues(st, b.request.ParameterTypes), b.truncate(m))
	}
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
	target, err := r.target(w.Target, w.Pos)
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
	if verb, _ := syntax.WritesRows(st); verb == "TRUNCATE" {
		return nil
	}
	_, w, err := b.bindWrite(st)
	if err == nil {
		p.Parameters, p.Columns = w.Parameters, returnedColumns(w)
	}
	return err
}

package statements

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) insert(i *syntax.Insert) error {
	switch {
	case i.Persistent():
		return b.insertQuery(i)
	case i.OnConflict != nil || i.Returning != nil:
		return b.writeRows(i)
	}
	r := &resolver{binder: b, mode: declareIfPermitted, adHoc: true}
	into, err := r.resolveTarget(i.Into)
	if err != nil {
		return err
	}
	parameters := r.request.ParameterTypes
	if r.request.Prepared == nil && len(r.request.Parameters) > 0 {
		if parameters, err = bind.InsertParameters(i, r.bindEnv()); err != nil {
			return err
		}
	}
	var complete func(row.Row, []int) error
	if b.constraintsOf(into).Restricts() {
		target, err := r.target(into, i.Into.Pos)
		if err != nil {
			return err
		}
		complete = target.Complete
	}
	records, err := r.records(i, into, parameters, complete)
	if err != nil {
		return err
	}
	b.register(into)
	b.step.result.Rows = int64(len(records))
	b.step.fill = func(ctx context.Context, result *Result) error { return b.writeInserted(ctx, into, records, result) }
	b.say("%s", wroteRows("INSERT", b.step.result.Rows, into))
	return nil
}

// insertedRows is records for a statement that needs the rows too.
func (r *resolver) insertedRows(i *syntax.Insert, parameters []row.Type, target *mutation.Target) (all []mutation.Inserted, _ error) {
	records, err := r.records(i, target.Source, parameters, func(values row.Row, omitted []int) error {
		all = append(all, mutation.Inserted{Row: values})
		if err := target.Complete(values, omitted); err != nil {
			return err
		}
		return r.holdRows(i, batch.Size(values))
	})
	for n := 0; n < len(records) && err == nil; n++ {
		if all[n].Record = records[n]; i.OnConflict != nil {
			err = target.CheckValue(records[n])
		}
	}
	return all, err
}

func (r *resolver) holdRows(i *syntax.Insert, bytes int64) error {
	if err := charge(r.sampler.ctx, bytes, "the rows of the INSERT"); err != nil {
		return r.refuse(i.Span().Pos, err)
	}
	r.rowBytes += bytes
	return nil
}

// records evaluates the rows of INSERT … VALUES. complete is as mutation.Target.Complete, and may be nil.
func (r *resolver) records(i *syntax.Insert, into sql.Source, parameters []row.Type, complete func(row.Row, []int) error,
) ([]sql.Record, error) {
	env, c := r.env(), rel.Compiler{Scope: r.rowScope(), Parameters: parameters, Values: r.request.Parameters}
	c.Scope.MisreadConstant = r.warnOfMisreading
	env.Target, env.Complete = func(syntax.Name) (sql.Source, error) { return into, nil }, complete
	env.TruncatedKey = func(key sql.Column, at syntax.Pos) error {
		if !into.Table {
			r.warnOfTruncatedKey(key)
			return nil
		}
		err := mutation.TruncatedKey(into, key, at)
		if i.OnConflict != nil || i.Returning != nil {
			return err
		}
		r.remark("%sa key is truncated: %s", warningPrefix, syntax.Errors(err)[0].Message) // release 0.3.0 accepts a plain INSERT
		return nil
	}
	_, records, err := sqlsource.ValuesIn(i, env, c.ExprScope(), func(built sql.Record) error {
		bytes := 2 * int64(recordBytes+len(built.Key)+len(built.Value)) // with its copy in the producer's batch
		for _, h := range built.Headers {
			bytes += 2 * int64(recordBytes+len(h.Value))
		}
		c.Scope.Workspace.Reset()
		return r.holdRows(i, bytes)
	})
	return records, err
}

// warnOfTruncatedKey is for a stream, whose rows do not replace each other.
func (b *binder) warnOfTruncatedKey(key sql.Column) {
	b.remark(warningPrefix+"a key is truncated: the column %s has only milliseconds; to keep microseconds, create a new stream "+
		"WITH (KEY_FORMAT = 'JSON') in the dialect postgres", syntax.QuoteName(key.Name))
}

// releaseRows gives back the memory of an INSERT, so that a script needs only that of its largest. b may be nil.
func (b *binder) releaseRows() {
	if b != nil {
		querymemory.FromContext(b.sampler.ctx).Give(b.rowBytes)
		b.rowBytes = 0
	}
}

func (b *binder) insertQuery(i *syntax.Insert) error {
	if hasDatabase(i.Into) { // a tool writes such names, and expects a copy of rows; release 0.3.0 did not accept them
		return syntax.Codef(notSupported, i.Into.Pos, "INSERT … SELECT would start a persistent query, and is not supported with a database "+
			"in the name; with a primary key, ON CONFLICT copies rows once; in dbt, set materialized = 'materialized_view' or 'view'")
	}
	n, err := b.planPersistent(i, i.Into, i.Into, declareAlways)
	if err != nil {
		return err
	}
	if b.constraintsOf(n.Sink).Restricts() {
		return syntax.Codef(notSupported, i.Into.Pos, "a persistent query does not apply NOT NULL, DEFAULT or CHECK, which %s has; "+
			"declare it without them", called(n.Sink))
	}
	if b.before != nil {
		b.inherit(n, b.formerInsert(n))
	}
	if err := b.claimApp(n, false); err != nil {
		return err
	}
	if err := b.enter(n); err != nil {
		return err
	}
	b.register(n.Sink)
	b.step.change.operation, b.step.change.name = "create query", n.ID
	b.say("query %s writes into %s", n.ID, called(n.Sink))
	readsStream := slices.ContainsFunc(n.program.Sources, func(s sql.Source) bool { return !s.Table })
	if b.dialect == syntax.Postgres && !readsStream {
		b.remark(warningPrefix+"unlike in PostgreSQL, this appends every version that a row has had or will have, also of deleted rows; "+
			"to copy the present rows once, TERMINATE %s, and insert into a table with a primary key, with ON CONFLICT DO NOTHING", n.ID)
	}
	return nil
}

// formerInsert finds the previous start's query for an INSERT of a headless file: the one with the same text, or else a
// compatible one that is no longer in the file.
func (b *binder) formerInsert(n *candidate) *query {
	var same, similar *query
	for _, q := range b.before.live(func(q *query) bool { return q.Named == "" && q.writes(n.Sink.Name) && b.draft.queries[q.App] == nil }) {
		if q.Statement == n.Statement {
			same = cmp.Or(same, q)
		} else if !b.inFile[q.Statement] && n.canFollow(q) == "" {
			similar = cmp.Or(similar, q)
		}
	}
	return cmp.Or(same, similar)
}

// unregistered is a format that writes nothing. The real format's writer would register its schema, which a dry run must not do.
type unregistered struct{ format.Registered }

// Writer implements format.Format.
func (u unregistered) Writer(s format.Spec) (format.Writer, error) {
	_, err := u.Registered.Writer(s)
	return func(dst []byte, _ row.Row) ([]byte, error) { return append(dst, 0), nil }, err
}

func forTrial(formats format.Formats) format.Formats {
	trial := format.Formats{}
	for name, f := range formats {
		if r, ok := f.(format.Registered); ok {
			f = unregistered{r}
		}
		trial[name] = f
	}
	return trial
}

package statements

import (
	"cmp"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) insert(i *syntax.Insert) error {
	if i.Query != nil {
		return b.insertQuery(i)
	}
	r := &resolver{binder: b, mode: declareIfPermitted, into: i.Into, adHoc: true}
	into, records, err := r.records(i)
	if err != nil {
		return err
	}
	b.register(into)
	b.step.into, b.step.records, b.step.result.Rows = into.Topic, records, int64(len(records))
	if b.say("%d rows are written to %s", len(records), called(into)); len(records) == 1 {
		b.say("1 row is written to %s", called(into))
	}
	return nil
}

// records evaluates the rows of INSERT … VALUES.
func (r *resolver) records(i *syntax.Insert) (into sql.Source, _ []sql.Record, err error) {
	env := r.bindEnv()
	c := rel.Compiler{Scope: env.Scope, Parameters: env.Parameters, Values: r.request.Parameters}
	if r.request.Prepared == nil && len(c.Values) > 0 {
		if c.Parameters, err = bind.InsertParameters(i, env); err != nil {
			return into, nil, err
		}
	}
	c.Scope.Interrupted = r.sampler.ctx.Err // computing the rows is not planning, and has no deadline
	return sqlsource.ValuesIn(i, r.env(), c.ExprScope(), func(built sql.Record) error {
		bytes := 2 * int64(recordBytes+len(built.Key)+len(built.Value)) // with its copy in the producer's batch
		for _, h := range built.Headers {
			bytes += 2 * int64(recordBytes+len(h.Value))
		}
		if err := charge(r.sampler.ctx, bytes, "the rows of the INSERT"); err != nil {
			return r.refuse(i.Span().Pos, err)
		}
		r.rowBytes += bytes
		c.Scope.Workspace.Reset()
		return nil
	})
}

// releaseRows gives back the memory of an INSERT, so that a script needs only that of its largest. b may be nil.
func (b *binder) releaseRows() {
	if b != nil {
		querymemory.FromContext(b.sampler.ctx).Give(b.rowBytes)
		b.rowBytes = 0
	}
}

func (b *binder) insertQuery(i *syntax.Insert) error {
	n, err := b.planPersistent(i, i.Into, i.Into, declareAlways)
	if err != nil {
		return err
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

package statements

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// snapshotTooOld is PostgreSQL's snapshot_too_old.
const snapshotTooOld = "72000"

// Snapshot makes the queries of a transaction repeatable: each source, and PostgreSQL's catalog, stays as it was at its first read. A
// query that cannot give the same rows fails with SQLSTATE 40001 or 72000. The zero value is ready, and needs Release. The requests that
// share it must have one caller, and only one of them may run at a time; others may be blocked in a method of Rows.
//
// Unstable: it is for the engine's gateways.
type Snapshot struct {
	pins      scan.Pins             // its Memory is charged with all that the Snapshot holds
	defined   map[string]definedAs  // by folded name: what was read
	relations *[]pgcatalog.Relation // nil: the catalog was not read
	nowMs     int64                 // of the first query

	firstTopic string
	noted      bool // the client knows that sources are read at different instants

	lastRead time.Time
	running  int // queries
	released bool
}

// definedAs is what a name has meant when it was read.
type definedAs struct {
	name, topic string // a view that is not materialized has no topic
	definition  string
	declared    bool
}

// LastRead is when a query has last used what the snapshot holds. It is zero while that is nothing, or a query has not ended.
//
// Unstable: it is for the engine's gateways.
func (s *Snapshot) LastRead() time.Time {
	if s.running > 0 {
		return time.Time{}
	}
	return s.lastRead
}

// Release frees the snapshot as soon as its running queries have ended. Later queries fail. It may be repeated.
//
// Unstable: it is for the engine's gateways.
func (s *Snapshot) Release() {
	if s.released, s.lastRead = true, (time.Time{}); s.running == 0 {
		s.pins.Release()
		s.pins.Memory.Release()
		s.defined, s.relations = nil, nil
	}
}

// use keeps the snapshot until end is called. A nil Snapshot does nothing.
func (s *Snapshot) use(ctx context.Context) (end func(), _ error) {
	switch {
	case s == nil:
		return func() {}, nil
	case s.released:
		return nil, syntax.Codef(snapshotTooOld, syntax.Pos{}, "the transaction has read nothing for too long, and its snapshot was "+
			"released; run the transaction again")
	case s.pins.Memory == nil:
		s.pins.Memory = querymemory.FromContext(ctx).Sibling()
	}
	s.running++
	return func() {
		if s.running--; s.released {
			s.Release()
		}
	}, nil
}

func (s *Snapshot) noteRead() {
	if s != nil && !s.released {
		s.lastRead = time.Now()
	}
}

// pinCatalog makes the binder's catalog list the relations of the transaction's first look at it.
func (b *binder) pinCatalog() {
	s := b.request.Snapshot
	if s == nil {
		return
	}
	b.system = pgcatalog.New(b.catalogSession(), func() []pgcatalog.Relation {
		if s.noteRead(); s.relations != nil {
			return *s.relations
		}
		all, bytes := b.relations(), 0
		for _, r := range all {
			bytes += reportBytes + len(r.Definition) + columnBytes*len(r.Columns)
		}
		if b.sampler.ctx.Err() != nil { // the list may be incomplete, and the query fails
			return all
		}
		err := s.pins.Memory.Grow(int64(bytes), "the catalog of a transaction")
		if abortIfFull(b.sampler.ctx, err); err == nil {
			s.relations = &all
		}
		return all
	})
}

func (b *binder) catalogSession() pgcatalog.Session {
	s := b.request.Session
	s.Schemas = b.schemaList()
	if s.UDFs = b.config.Functions; s.User == "" {
		s.User = b.owner.Name
	}
	return s
}

// repeat makes a query's session read from the request's snapshot, if it has one.
func (b *binder) repeat(p *planned, q *transient.Query) error {
	s := b.request.Snapshot
	if s == nil {
		return nil
	}
	if p.Plan == nil {
		return syntax.Codef(notSupported, p.statement.Span().Pos, "a push query and PRINT show later records, which a REPEATABLE READ "+
			"transaction does not see; run it at READ COMMITTED")
	}
	for _, in := range p.Sources {
		if err := s.define(b.sampler.ctx, definedAs{in.Name, in.Topic, definitionOf(in), b.draft.sources[fold(in.Name)] != nil}); err != nil {
			return err
		}
		if s.firstTopic == "" {
			s.firstTopic = in.Topic
		} else if in.Topic != s.firstTopic && !s.noted {
			s.noted = true
			q.Notes = append(q.Notes, "REPEATABLE READ keeps each source as it was at its first read; "+
				"different sources are not read at one instant")
		}
	}
	for _, v := range p.reads {
		if v != nil && v.plainView() {
			if err := s.define(b.sampler.ctx, definedAs{name: v.Name, definition: v.Statement, declared: true}); err != nil {
				return err
			}
		}
	}
	if s.nowMs == 0 {
		s.nowMs = q.Scope.Now()
	}
	q.Pins, q.Scope.Now = &s.pins, func() int64 { return s.nowMs }
	return nil
}

// definitionOf is equal for two declarations that give the same rows.
func definitionOf(in sql.Source) string {
	in.Partitions, in.Replicas, in.Hashed = 0, 0, false
	text, _ := json.Marshal(in) // the catalog stores it so
	return string(text)
}

// define notes the meaning of a name, or fails if that has changed.
func (s *Snapshot) define(ctx context.Context, d definedAs) error {
	s.noteRead()
	if was, read := s.defined[fold(d.name)]; read {
		if was.definition != d.definition {
			return errRedefined(d.name)
		}
		return nil
	}
	if err := s.pins.Memory.Take(ctx, int64(reportBytes+len(d.definition)), "the snapshot of a transaction"); err != nil {
		return err
	}
	if s.defined == nil {
		s.defined = map[string]definedAs{}
	}
	s.defined[fold(d.name)] = d
	return nil
}

func errRedefined(name string) error {
	return syntax.Codef(serializationFailure, syntax.Pos{}, "%s was dropped, replaced or rebuilt since the transaction read it; "+
		"run the transaction again", syntax.QuoteName(name))
}

// orRedefined explains why a query cannot be planned, if something that the transaction has read is gone or has changed.
func (b *binder) orRedefined(err error) error {
	s := b.request.Snapshot
	if s == nil || len(syntax.Errors(err)) == 0 || errors.Is(err, querymemory.ErrFull) {
		return err
	}
	changed := ""
	for key, was := range s.defined {
		is := b.draft.sources[key]
		same := is == nil && !was.declared || is != nil && is.Topic == was.topic && (was.topic != "" || is.Statement == was.definition)
		if (!same || was.topic != "" && b.partitions(was.topic) == 0) && (changed == "" || was.name < changed) {
			changed = was.name
		}
	}
	if changed == "" {
		return err
	}
	return errRedefined(changed)
}

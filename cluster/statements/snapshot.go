package statements

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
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
	defined   map[string]definedAs  // by folded key: what was read
	keys      map[string]string     // by folded name: the key that it had at its first read
	warnings  map[string][]string   // by topic: those of the query that has read it first
	relations *[]pgcatalog.Relation // nil: the catalog was not read
	schemas   []pgcatalog.Schema    // as of relations
	nowMs     int64                 // of the first query

	firstTopic string
	noted      bool // the client knows that sources are read at different instants

	lastRead time.Time
	running  int // queries
	released bool
}

// definedAs is what a source was when it was read.
type definedAs struct {
	key, name  string
	topic      string // a view that is not materialized has none
	definition string
	declared   bool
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
		s.defined, s.keys, s.warnings, s.relations, s.schemas = nil, nil, nil, nil, nil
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
		s.defined, s.keys, s.warnings = map[string]definedAs{}, map[string]string{}, map[string][]string{}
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
	session := b.catalogSession()
	if s.relations != nil {
		session.Schemas = s.schemas
	}
	b.system = pgcatalog.New(session, func() []pgcatalog.Relation {
		if s.noteRead(); s.relations != nil {
			return *s.relations
		}
		all := b.relations()
		if b.sampler.ctx.Err() != nil { // the list may be incomplete, and the query fails
			return all
		}
		err := s.pins.Memory.Grow(catalogBytes(all, session.Schemas), "the catalog of a transaction")
		if abortIfFull(b.sampler.ctx, err); err == nil {
			s.relations, s.schemas = &all, session.Schemas
		}
		return all
	})
}

// catalogBytes estimates the memory that a listing keeps alive.
func catalogBytes(relations []pgcatalog.Relation, schemas []pgcatalog.Schema) int64 {
	bytes := 0
	for _, r := range relations {
		d := r.Details
		bytes += reportBytes + columnBytes*len(r.Columns) + len(r.Definition) + len(d.Comment) + textBytes(slices.Values(r.Options)) +
			textBytes(maps.Values(d.ColumnComments)) + textBytes(maps.Values(d.Defaults))
		for _, k := range d.Checks {
			bytes += len(k.Name) + len(k.Condition)
		}
	}
	for _, s := range schemas {
		bytes += columnBytes + len(s.Comment)
	}
	return int64(bytes)
}

func textBytes(texts iter.Seq[string]) (bytes int) {
	for text := range texts {
		bytes += len(text)
	}
	return bytes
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
		d := definedAs{in.Name, b.draft.nameOf(in.Name), in.Topic, definitionOf(in), b.draft.sources[fold(in.Name)] != nil}
		if err := s.define(b.sampler.ctx, d); err != nil {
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
			if err := s.define(b.sampler.ctx, definedAs{key: v.Name, name: v.fullName(), definition: v.View.Digest, declared: true}); err != nil {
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

// define notes the definition of a source and what its name means, or fails if either has changed.
func (s *Snapshot) define(ctx context.Context, d definedAs) error {
	s.noteRead()
	was, read := s.defined[fold(d.key)]
	key, named := s.keys[fold(d.name)]
	switch {
	case read && was.definition != d.definition, named && key != fold(d.key):
		return errRedefined(d.name)
	case read && named:
		return nil
	}
	if err := s.pins.Memory.Take(ctx, int64(reportBytes+len(d.definition)), "the snapshot of a transaction"); err != nil {
		return err
	}
	s.defined[fold(d.key)], s.keys[fold(d.name)] = d, fold(d.key)
	return nil
}

// firstWarnings returns the warnings that still apply to the pinned rows of some sources although their causes may be over, and the
// topics that no query has read yet. A nil Snapshot has neither.
func (s *Snapshot) firstWarnings(sources []sql.Source, current []string) (warnings, unread []string) {
	if s == nil {
		return nil, nil
	}
	for _, in := range sources {
		kept, read := s.warnings[in.Topic]
		if !read {
			unread = append(unread, in.Topic)
		}
		for _, w := range kept {
			earlier := warningPrefix + "at the first read of this transaction, " + strings.TrimPrefix(w, warningPrefix)
			if !slices.Contains(current, w) && !slices.Contains(warnings, earlier) {
				warnings = append(warnings, earlier)
			}
		}
	}
	return warnings, unread
}

// keepWarnings adds warnings to the topics that a query is the first to read. They are few, and define has charged each topic.
func (s *Snapshot) keepWarnings(topics, warnings []string) {
	for _, topic := range topics {
		s.warnings[topic] = append(s.warnings[topic], warnings...)
	}
}

func errRedefined(name string) error {
	return syntax.Codef(serializationFailure, syntax.Pos{}, "%s was dropped, renamed, replaced or rebuilt since the transaction read it; "+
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
		same := is == nil && !was.declared ||
			is != nil && is.Topic == was.topic && is.fullName() == was.name && (!is.plainView() || is.View.Digest == was.definition)
		if (!same || was.topic != "" && b.partitions(was.topic) == 0) && (changed == "" || was.name < changed) {
			changed = was.name
		}
	}
	if changed == "" {
		return err
	}
	return errRedefined(changed)
}

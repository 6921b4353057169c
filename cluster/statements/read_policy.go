package statements

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warningPrefix begins a note that PostgreSQL's clients get with the severity WARNING.
const warningPrefix = "warning: "

// notCurrent is PostgreSQL's object_not_in_prerequisite_state.
const notCurrent = "55000"

// longRead is the duration from which a pull query checks its sources again at its end: a snapshot may have emptied one meanwhile.
const longRead = 100 * time.Millisecond

// readPolicy applies read.on.warning to one query. It does not keep the binder, because a push query may run for days.
type readPolicy struct {
	requester
	engine  *Engine
	sources []sql.Source
	at      syntax.Pos
	strict  bool
	push    bool

	expanded []sql.Source
}

func (b *binder) readPolicy(p *planned) readPolicy {
	return readPolicy{b.requester, b.engine, p.Sources, p.statement.Span().Pos, b.properties[onWarning] == "error", p.Push != nil, p.expanded}
}

// run runs the query's session. recent is as for Engine.lineage.
func (r readPolicy) run(ctx context.Context, recent *catalog, q transient.Query, out Rows) (Ending, error) {
	warnings, err := r.check(ctx, recent)
	if err != nil {
		return Ending{}, err
	}
	q.Notes, q.Status = slices.Concat(q.Notes, warnings), func() ([]string, error) { return r.check(ctx, nil) }
	began := time.Now()
	ending, err := r.engine.sessions.Run(ctx, q, out)
	if err == nil && !r.push && len(warnings) == 0 && time.Since(began) >= longRead {
		warnings, err = r.check(ctx, nil)
		ending.Notes = append(ending.Notes, warnings...)
	}
	if err == nil {
		err = r.reject(ending.Notes)
	}
	return ending, err
}

// check returns the warnings about the query's sources.
func (r readPolicy) check(ctx context.Context, recent *catalog) ([]string, error) {
	notes := r.engine.sourceWarnings(ctx, r.requester, r.engine.lineage(recent), r.sources)
	notes = append(notes, r.engine.unloggedColumns(ctx, r.expanded)...)
	return notes, r.reject(notes)
}

// reject returns the first warning as an error, if the session asks for that.
func (r readPolicy) reject(warnings []string) error {
	if !r.strict || len(warnings) == 0 {
		return nil
	}
	if err := r.needRead(r.sources); err != nil {
		return err
	}
	return notCurrentAt(r.at, fault.New(fault.PolicyViolation, "%s", strings.TrimPrefix(warnings[0], warningPrefix)).
		WithHint("to read it all the same, SET '%s' = 'warn'", onWarning))
}

func notCurrentAt(at syntax.Pos, err error) error {
	return caused{syntax.Codef(notCurrent, at, "%v", err), err}
}

// needRead is for what precedes the session's own check, which is the only one for a prepared plan.
func (a requester) needRead(sources []sql.Source) error {
	for _, s := range sources {
		if err := a.need(access.Read, topicNamed(s.Topic)); err != nil {
			return err
		}
	}
	return nil
}

// bindFresh is bindQuery, and applies read.max.staleness: the sources are flushed, unless a flush of them began within that time.
func (e *Engine) bindFresh(ctx context.Context, r Request) (*binder, *planned, error) {
	b, p, err := e.bindQuery(ctx, r, asking)
	if err != nil || b.properties[maxStaleness] == "" || b.properties[maxStaleness] == unlimited || len(p.Sources) == 0 {
		return b, p, err
	}
	if err := b.needRead(p.Sources); err != nil {
		return nil, nil, err
	}
	bound, _ := syntax.ParseDuration(b.properties[maxStaleness])
	limited, cancel := context.WithTimeout(ctx, transitionTimeout)
	defer cancel()
	if err = e.flush(limited, b.requester, flushScope{sources: p.Sources}, bound); ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	} else if err != nil {
		if errors.Is(limited.Err(), context.DeadlineExceeded) {
			err = fault.New(fault.RequestTimedOut, "its sources have not caught up in %v", transitionTimeout).WithHint("FLUSH waits longer")
		}
		return nil, nil, marked(r.Text, notCurrentAt(p.statement.Span().Pos, fmt.Errorf("the query cannot meet %s: %w", maxStaleness, err)))
	}
	for _, note := range e.flushCaveats(ctx, b.requester, flushScope{sources: p.Sources}) {
		b.remark("%s", note)
	}
	if c, _ := e.catalog(); c == b.draft {
		return b, p, nil
	}
	notes := b.step.result.Notes
	if b, p, err = e.bindQuery(ctx, r, asking); err == nil { // a view may have got another topic
		for _, note := range notes {
			b.remark("%s", note)
		}
	}
	return b, p, err
}

package statements

// The status of connectors and tasks is cached, which suits a warning. But within the age of that cache, a query may skip a record or a
// snapshot may empty a table, and the result is then wrong, not only late. So the two settings that promise more ask anew:
//
//   - read.on.warning=error does so before and after the rows are read, and compares the two;
//   - read.max.staleness relies on an earlier flush only while no snapshot or truncation has begun since.
//
// Any other read of a captured table notices a snapshot that the cache lacks by its truncation, at no cost: see settledMs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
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
	bounded bool // by read.max.staleness
	push    bool
	printed string // the topic of a PRINT

	expanded []sql.Source
	snapshot *Snapshot // may be nil
}

func (b *binder) readPolicy(p *planned) readPolicy {
	r := readPolicy{
		requester: b.requester, engine: b.engine, sources: p.Sources, at: p.statement.Span().Pos,
		strict: b.properties[onWarning] == "error", bounded: b.boundsStaleness(), push: p.Push != nil, expanded: p.expanded,
		snapshot: b.request.Snapshot,
	}
	if st, prints := p.statement.(*syntax.Print); prints {
		r.printed = st.Topic.Text
	}
	return r
}

func (b *binder) boundsStaleness() bool {
	return b.properties[maxStaleness] != "" && b.properties[maxStaleness] != unlimited
}

// run runs the query's session. recent is as for Engine.lineage.
func (r readPolicy) run(ctx context.Context, recent *catalog, q transient.Query, out Rows) (Ending, error) {
	var reloads string
	if r.strict {
		if err := r.needRead(r.sources); err != nil { // before it causes requests to other nodes
			return Ending{}, err
		}
		r.renew(ctx)
		recent, reloads = nil, r.engine.reloads(ctx, r.sources)
	}
	warnings, err := r.check(ctx, recent)
	earlier, unread := r.snapshot.firstWarnings(r.sources, warnings)
	if err = cmp.Or(err, r.reject(earlier), r.reject(onlyWarnings(q.Notes))); err != nil {
		return Ending{}, err
	}
	r.snapshot.keepWarnings(unread, warnings)
	q.Notes, q.Status = slices.Concat(q.Notes, warnings, earlier), func() ([]string, error) { return r.check(ctx, nil) }
	if q.Reject = r.reject; !r.push {
		q.SettledMs = r.engine.settledMs(ctx, r.sources, warnings)
	}
	began, before := time.Now(), r.engine.read.Load()
	ending, err := r.engine.sessions.Run(ctx, q, out)
	mayHaveChanged := r.strict || r.bounded || time.Since(began) >= longRead || r.engine.read.Load() != before
	if err == nil && !r.push && mayHaveChanged {
		r.renew(ctx)
		warnings, err = r.check(ctx, nil)
		ending.Notes = append(ending.Notes, warnings...)
		if r.strict && len(warnings) == 0 && r.engine.reloads(ctx, r.sources) != reloads {
			ending.Notes = append(ending.Notes, warningPrefix+"a snapshot or a truncation has changed a source during the query; run it again")
		}
	}
	ending.Notes = slices.DeleteFunc(ending.Notes, func(note string) bool { return slices.Contains(q.Notes, note) })
	if err == nil {
		err = r.reject(ending.Notes)
	}
	r.snapshot.keepWarnings(unread, slices.DeleteFunc(onlyWarnings(ending.Notes), isAboutText))
	return ending, err
}

// onlyWarnings returns a copy of notes without the notices.
func onlyWarnings(notes []string) []string {
	return slices.DeleteFunc(slices.Clone(notes), func(note string) bool { return !strings.HasPrefix(note, warningPrefix) })
}

// isAboutText is true for a warning about a misread text. A later query of the transaction gets it only if it reads that text too.
func isAboutText(note string) bool {
	return pgtext.IsMisreading(strings.TrimPrefix(note, warningPrefix))
}

// renew renews as much of the status upstream as the session's settings need.
func (r readPolicy) renew(ctx context.Context) {
	e := r.engine
	if !r.strict && !r.bounded {
		return
	}
	if e.renewCaptures(ctx, r.sources); !r.strict {
		return
	}
	l := e.lineage(nil)
	topics := l.topicsFeeding(r.sources)
	var asking sync.WaitGroup
	for _, topic := range topics {
		for _, q := range l.writers[topic] {
			if h := e.hosting(q); h != nil {
				asking.Go(func() { e.renewReport(h) })
			}
		}
	}
	if slices.ContainsFunc(topics, func(topic string) bool { return len(l.writers[topic]) > 0 }) {
		e.tryCatchUp(ctx) // for the failed expressions that other nodes have stored
	}
	asking.Wait()
}

func (l *lineage) topicsFeeding(sources []sql.Source) []string {
	return upstream(flushScope{sources: sources}.topics(l.of), l.currentWriters)
}

func (e *Engine) renewCaptures(ctx context.Context, sources []sql.Source) {
	if e.ports.Capture != nil {
		e.ports.Capture.Renew(ctx, e.lineage(nil).topicsFeeding(sources))
	}
}

// reloads describes the snapshots and truncations of the tables that feed some sources, as of renewCaptures. It changes when one begins
// or ends.
func (e *Engine) reloads(ctx context.Context, sources []sql.Source) (text string) {
	if e.ports.Capture == nil {
		return ""
	}
	topics := e.lineage(nil).topicsFeeding(sources)
	slices.Sort(topics)
	captured, others := e.captureStates(ctx, topics...), e.otherStates(ctx, topics...)
	for _, topic := range topics {
		for _, t := range slices.Concat(captured[topic], others[topic]) {
			text += fmt.Sprintln(t.Snapshot, t.Milestones)
		}
	}
	return text
}

// settledMs returns scan.Scanner.SettledMs, from the cached status. A connector reports a snapshot before it writes the truncation.
// warnings are those that the reader has already got.
func (e *Engine) settledMs(ctx context.Context, sources []sql.Source, warnings []string) (byTopic map[string]int64) {
	for _, s := range sources {
		if !isCaptured(s) {
			continue
		}
		tables := e.captureStates(ctx, s.Topic)[s.Topic]
		if len(tables) == 0 {
			continue
		}
		if byTopic == nil {
			byTopic = map[string]int64{}
		}
		var ms int64
		if !slices.ContainsFunc(tables, func(t capturestate.Table) bool { return t.Snapshot }) { // the status may be newer than check's
			for _, t := range tables {
				ms = max(ms, t.TruncatedMs, t.CheckedMs)
			}
		} else if slices.ContainsFunc(warnings, func(w string) bool { return strings.HasPrefix(w, warningPrefix+mayBeStale(s)) }) {
			continue
		}
		byTopic[s.Topic] = ms
	}
	return byTopic
}

// check returns the warnings about the query's sources.
func (r readPolicy) check(ctx context.Context, recent *catalog) ([]string, error) {
	l := r.engine.lineage(recent)
	notes := r.engine.sourceWarnings(ctx, r.requester, l, r.sources)
	notes = slices.Concat(notes, r.engine.unloggedColumns(ctx, r.expanded), r.withheldUpstream(ctx, l))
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
	hint := "to read it all the same, SET '" + onWarning + "' = 'warn'"
	if strings.HasPrefix(r.who.ClientID, "pg_dump") { // its user cannot run SET
		hint = "the dump may be incomplete, out of date or wrong; to accept that, run it with PGOPTIONS='-c " + onWarning + "=warn'"
	}
	return notCurrentAt(r.at, fault.New(fault.PolicyViolation, "%s", strings.TrimPrefix(warnings[0], warningPrefix)).WithHint("%s", hint))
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
	b, p, err := e.bindQuery(ctx, r, declareIfPermitted)
	if err != nil || !b.boundsStaleness() || len(p.Sources) == 0 {
		return b, p, err
	}
	if err := b.needRead(p.Sources); err != nil {
		return nil, nil, err
	}
	bound, _ := syntax.ParseDuration(b.properties[maxStaleness])
	limited, cancel := context.WithTimeout(ctx, transitionTimeout)
	defer cancel()
	scope := flushScope{sources: p.Sources}
	if bound > 0 {
		e.renewCaptures(limited, p.Sources)
		scope.reloads = e.reloads(limited, p.Sources)
	}
	if err = e.flush(limited, b.requester, scope, bound); ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	} else if err != nil {
		if errors.Is(limited.Err(), context.DeadlineExceeded) {
			err = fault.New(fault.RequestTimedOut, "its sources have not caught up in %v", transitionTimeout).WithHint("FLUSH waits longer")
		}
		return nil, nil, marked(r.Text, notCurrentAt(p.statement.Span().Pos, fmt.Errorf("the query cannot meet %s: %w", maxStaleness, err)))
	}
	for _, note := range e.flushCaveats(ctx, b.requester, scope) {
		b.remark("%s", note)
	}
	if c, _ := e.catalog(); c == b.draft {
		return b, p, nil
	}
	notes := b.step.result.Notes
	if b, p, err = e.bindQuery(ctx, r, declareIfPermitted); err == nil { // a view may have got another topic
		for _, note := range notes {
			b.remark("%s", note)
		}
	}
	return b, p, err
}

package statements

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// binder turns statements into steps, and applies them to a draft of the catalog. It changes nothing else. It blocks only on its
// sampler, to find the columns of a topic.
type binder struct {
	requester
	engine  *Engine // for its sessions, and for reports
	config  *Config
	formats format.Formats
	sampler *sampler
	system  *pgcatalog.Catalog // see systemCatalog

	draft      *catalog
	before     *catalog        // the catalog before a headless start, whose draft begins empty; otherwise nil
	inFile     map[string]bool // the statements of that start
	topics     map[string]int  // partition counts of the topics that earlier steps create; 0: they delete it
	request    Request
	properties map[string]string
	dialect    syntax.Dialect  // of the query that is being bound
	refused    map[string]bool // folded names whose CREATE was rejected
	public     []string        // see repeatedPublicNames
	rebuilds   *query          // the view that is planned again for its owner, or nil
	dropsState bool            // that rebuild starts anew although nothing has changed
	leftOver   []string        // topics of earlier attempts at this statement, which lost a race for the catalog

	graphs map[*query]*plan.Graph // see graphOf

	step  *step // of the current statement
	cause error // the first error with a fault code

	rowBytes int64 // charged to the request for the rows of an INSERT
}

// step is the effects of a statement, which are applied in the order of the fields.
type step struct {
	name      tableName // that a CREATE gives its source
	qualified bool      // the statement has all its schemas, so search_path no longer applies
	edited    bool      // the binder has parsed another text than the request's

	result  Result
	change  change
	topics  []broker.NewTopic
	created []string // those of them that prepare has created, or found as planned
	schemas []schemaOf
	ready   func(context.Context) error // may be nil, and may be repeated
	undo    func(context.Context) error // of ready, if the catalog is not changed; may be nil
	// The catalog is stored at this point.
	stopped []string    // applications whose stop is awaited
	deletes []string    // topics
	started []string    // applications whose start is awaited
	left    []leftTopic // those whose readers it names
	session string      // the session to end
	fill    func(context.Context, *Result) error

	wait     bool         // see createWait
	progress func(string) // see Request
	scope    *expr.Scope  // see writeScope
}

// schemaOf is a schema to be registered.
type schemaOf struct {
	format format.Registered
	spec   format.Spec
}

var (
	// errFollows is the cause of an error that only results from an earlier one.
	errFollows = errors.New("an earlier statement was rejected")
	// errNotYet is wrapped by an error that a first record, or the topic's creation, would resolve.
	errNotYet = errors.New("not there yet")
)

// notYet makes an error match errNotYet.
type notYet struct{ error }

func (n notYet) Unwrap() []error { return []error{n.error, errNotYet} }

func (e *Engine) binder(a requester, s *sampler, draft *catalog, r Request) *binder {
	b := &binder{
		requester: a, engine: e, config: &e.config, formats: e.formats, sampler: s, draft: draft, request: r,
		topics: map[string]int{}, properties: map[string]string{}, refused: map[string]bool{}, step: &step{},
		graphs: map[*query]*plan.Graph{},
	}
	maps.Copy(b.properties, r.Properties)
	return b
}

// bind leaves the draft unchanged after an error. Every error is a *syntax.Error, or a join of them.
func (b *binder) bind(st syntax.Statement) (*step, error) {
	was, at := b.draft.draft(), st.Span().Pos
	b.step, b.cause = &step{result: Result{Statement: st.Span().Text, Kind: Done}}, nil
	b.dialect = dialectOf(b.request.Dialect, b.properties)
	b.step.wait, b.step.progress = b.properties[createWait] == "true", b.request.Progress
	err := b.dispatchByKey(st)
	if b.step.edited {
		for _, located := range syntax.Errors(err) {
			located.Pos = at
		}
	}
	releasePlanning(b.sampler.ctx)
	if full := orFull(b.sampler.ctx, nil); full != nil {
		err, b.cause = full, full
	}
	if err == nil && b.draft.needsPlans(was) {
		err = b.knowPlans()
	}
	if err == nil && b.before == nil {
		_, err = b.draft.changes(was)
	}
	if err != nil {
		*b.draft = *was
		if name, ok := created(st); ok {
			b.refused[fold(name.Text)] = true
		}
		return nil, b.refuse(at, err)
	}
	for _, t := range b.step.topics {
		b.topics[t.Name] = int(t.Partitions)
	}
	for _, topic := range b.step.deletes {
		b.topics[topic] = 0
	}
	return b.step, nil
}

func (b *binder) dispatchByKey(st syntax.Statement) (err error) {
	if c, ok := st.(*syntax.Create); ok && isExternal(c) && b.config.Headless == "" {
		return b.expectExternal(c)
	}
	if st, err = b.qualified(st); err != nil {
		return err
	}
	if st, err = b.keyed(st); err != nil {
		return err
	}
	b.public = b.repeatedPublicNames(st)
	return b.dispatch(st)
}

func (b *binder) dispatch(st syntax.Statement) error {
	if b.config.Headless != "" && b.before == nil && defines(st) && !b.acceptsInexact(st) {
		return fault.New(fault.PolicyViolation, "this node is headless: its streams, tables and queries are what its file says").
			WithHint("change the file, and start the node again")
	}
	switch st := st.(type) {
	case *syntax.Create:
		return b.create(st)
	case *syntax.Insert:
		return b.insert(st)
	case *syntax.Modify:
		return b.writeRows(st)
	case *syntax.Drop:
		return b.drop(st.List())
	case *syntax.DropList:
		return b.drop(st)
	case *syntax.CreateView:
		return b.createView(st)
	case *syntax.DropView:
		return b.drop(st.List())
	case *syntax.SchemaCommand:
		if st.Verb == "DROP" {
			return b.dropSchemas(st)
		}
		return b.createSchema(st)
	case *syntax.Alter:
		return b.alter(st)
	case *syntax.Comment:
		return b.comment(st)
	case *syntax.Refresh:
		return b.refresh(st)
	case *syntax.Connector:
		return b.connector(st)
	case *syntax.SessionCommand:
		return syntax.Codef(notSupported, st.Pos, "this statement is only for connections to the PostgreSQL listener")
	case *syntax.Control:
		return b.control(st)
	case *syntax.Flush:
		return b.flush(st)
	case *syntax.Set:
		return b.set(st)
	case *syntax.Show:
		return b.show(st)
	case *syntax.Describe:
		return b.describe(st)
	case *syntax.Explain:
		return b.explain(st)
	}
	return errors.New("SELECT and PRINT give rows, and are sent alone: to /query, or to Engine.Query")
}

// defines reports whether a statement may change the catalog.
func defines(st syntax.Statement) bool {
	switch st := st.(type) {
	case *syntax.Create, *syntax.CreateView, *syntax.Drop, *syntax.DropView, *syntax.DropList, *syntax.Control,
		*syntax.SchemaCommand, *syntax.Alter, *syntax.Comment:
		return true
	case *syntax.Insert:
		return st.Persistent()
	}
	return false
}

// created returns the name that a CREATE defines.
func created(st syntax.Statement) (syntax.Name, bool) {
	switch st := st.(type) {
	case *syntax.Create:
		return st.Name, true
	case *syntax.CreateView:
		return st.Name, true
	}
	return syntax.Name{}, false
}

// refuse gives an error a position in the text, unless it has one.
func (b *binder) refuse(at syntax.Pos, err error) error {
	if err == nil || len(syntax.Errors(err)) > 0 {
		return err
	}
	if b.cause == nil {
		b.cause = err
	}
	return syntax.Codef(sqlState(err), at, "%v", err)
}

func (b *binder) say(format string, args ...any) {
	b.step.result.Message = fmt.Sprintf(format, args...)
}

func (b *binder) remark(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(b.step.result.Notes, note) {
		b.step.result.Notes = append(b.step.result.Notes, note)
	}
}

// partitions returns a topic's partition count after the steps so far, or 0 if it does not exist. The caller must have checked
// the permission to describe it.
func (b *binder) partitions(topic string) int {
	if n, ok := b.topics[topic]; ok {
		return n
	}
	t, _ := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	return len(t.Partitions)
}

// visible returns the source with a key, or nil if there is none or the principal may not describe it.
func (b *binder) visible(n syntax.Name) *source {
	if s := b.draft.source(n); s != nil && b.seesSource(s) {
		return s
	}
	return nil
}

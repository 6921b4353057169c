package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Execute executes statements other than SELECT and PRINT, and returns one result for each. Nothing is executed unless all of
// them are valid. It blocks: a statement that starts or stops a query returns when that has happened, or after 15 seconds with a
// note.
//
// The error is a *fault.Error whose Message marks the positions in r.Text. If a statement fails only during execution, the
// results are those of the statements before it, which are not rolled back.
func (e *Engine) Execute(ctx context.Context, r Request) (results []Result, err error) {
	defer e.contain(&err)
	ctx, end, err := e.chargedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	defer end()
	results, err = e.execute(ctx, r.resolved())
	return results, e.asFault(err)
}

func (e *Engine) execute(ctx context.Context, r Request) ([]Result, error) {
	a, s := e.requester(r.Who), e.sampler(ctx)
	all, notes, err := e.parse(ctx, a, &r)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(all, defines) {
		e.tryCatchUp(ctx)
	} else if err := e.catchUp(ctx); err != nil {
		return nil, err
	}
	if !isLoneWrite(all) {
		c, _ := e.catalog()
		trial := e.binder(a, s, c.draft(), r)
		trial.formats = forTrial(e.formats)
		if err := e.try(ctx, trial, r.Text, all); err != nil {
			return nil, err
		}
	}
	var results []Result
	for _, st := range all {
		if len(results) > 0 { // not right after its statement, which has taken effect and must not fail
			if err := charge(ctx, results[len(results)-1].bytes(), "the results"); err != nil {
				return results, fmt.Errorf("only the first %d statements are done: %w", len(results), err)
			}
		}
		result, err := e.executeOne(ctx, a, s, st, r)
		if err != nil {
			if len(results) > 0 {
				err = errors.Join(err, syntax.Errorf(st.Span().Pos, "the statements before this one are done"))
			}
			return results, marked(r.Text, err)
		}
		if result.Kind == Properties {
			r.Properties = result.Properties
		}
		result.Notes, notes = slices.Concat(notes, result.Notes), nil
		results = append(results, result)
	}
	return results, nil
}

// isLoneWrite reports whether a request needs no dry run, because binding its only statement has no effects.
func isLoneWrite(all []syntax.Statement) bool {
	if len(all) != 1 {
		return false
	}
	_, modifies := all[0].(*syntax.Modify)
	return modifies
}

// contain makes a panic the error of one request. It must be deferred.
func (e *Engine) contain(err *error) {
	if reason := recover(); reason != nil {
		e.ports.Logger.Error("panic in a statement", "panic", reason, "stack", string(debug.Stack()))
		*err = fault.New(fault.Unknown, "the statement has ended with a panic: %v", reason).WithHint("please report the statement")
	}
}

// parse also normalizes the request's properties. notes name those that are ignored.
func (e *Engine) parse(ctx context.Context, a requester, r *Request) (all []syntax.Statement, notes []string, err error) {
	if e.ctx.Err() != nil {
		return nil, nil, errClosed
	}
	if err := a.checkCredentials(); err != nil {
		return nil, nil, err
	}
	if r.Properties, notes, err = checked(r.Properties); err != nil {
		return nil, nil, err
	}
	if r.Prepared != nil {
		delete(r.Properties, dialectKey) // it keeps the dialect that it was parsed in
		return r.Prepared.parsed, notes, nil
	}
	if all, err = r.ParseContext(ctx); err != nil {
		return nil, nil, marked(r.Text, err)
	}
	return all, notes, nil
}

// Parse parses Text in the request's dialect. The error is a *syntax.Error.
func (r Request) Parse() ([]syntax.Statement, error) {
	return syntax.ParseDialect(r.Text, dialectOf(r.Dialect, r.Properties))
}

// ParseContext is Parse, and ends with the cause of ctx.
//
// Unstable: it is for the engine's gateways.
func (r Request) ParseContext(ctx context.Context) ([]syntax.Statement, error) {
	return syntax.ParseContext(ctx, r.Text, dialectOf(r.Dialect, r.Properties))
}

// caused is an error with a position, and the fault that caused it.
type caused struct{ error, cause error }

func (c caused) Error() string   { return c.error.Error() }
func (c caused) Unwrap() []error { return []error{c.error, c.cause} }

// causing attaches the binder's cause to one of its errors.
func (b *binder) causing(err error) error {
	if err == nil || b.cause == nil {
		return err
	}
	return caused{err, b.cause}
}

// marking is errors with their positions, formatted for a user.
type marking struct {
	text string
	err  error
}

func (m marking) Error() string { return syntax.Marked(m.text, m.err) }
func (m marking) Unwrap() error { return m.err }

func marked(text string, err error) error {
	return fault.New(codeOf(err, fault.InvalidRequest), "%w", marking{text, err})
}

// maxErrors limits how many invalid statements of one request are reported.
const maxErrors = 50

// try is a dry run: it binds all statements, and validates their topics and schemas.
func (e *Engine) try(ctx context.Context, b *binder, text string, all []syntax.Statement) error {
	var refusals []error
	for _, st := range all {
		if err := ctx.Err(); err != nil {
			return orFull(ctx, err)
		}
		s, err := b.bind(st)
		if err == nil {
			err = b.refuse(st.Span().Pos, e.prepare(ctx, b.requester, s, true))
		}
		b.releaseRows()
		if err != nil && !errors.Is(b.cause, errFollows) {
			if refusals = append(refusals, b.causing(err)); len(refusals) == maxErrors {
				break
			}
		}
	}
	if len(refusals) > 0 {
		return marked(text, errors.Join(refusals...))
	}
	return nil
}

// prepare creates the schemas and topics of a step, or only validates them. They are not removed if the step fails later, because
// another node may be executing the same statement.
func (e *Engine) prepare(ctx context.Context, a requester, s *step, onlyAsk bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	for _, schema := range s.schemas {
		if err := schema.format.Register(ctx, schema.spec, onlyAsk); err != nil {
			return fmt.Errorf("the schema of topic %s is not registered: %w", schema.spec.Topic, err)
		}
	}
	if len(s.topics) == 0 {
		return nil
	}
	by, _ := ctx.Deadline()
	made, err := broker.Await(ctx, func(done func([]broker.CreatedTopic)) { a.port.CreateTopics(a.who, s.topics, onlyAsk, by, done) })
	for i, t := range made {
		exists := errors.Is(t.Err, fault.TopicAlreadyExists)
		if t.Err != nil && !exists {
			return fmt.Errorf("topic %s is not made: %w", t.Name, t.Err)
		}
		if exists && !onlyAsk {
			if differs := e.checkSameTopic(ctx, s.topics[i]); differs != nil {
				err = differs // the loop goes on, since the step's other topics have been created
				continue
			}
		}
		s.created = append(s.created, t.Name)
	}
	return err
}

// errTopicAppeared makes Engine.change bind a statement again.
var errTopicAppeared = errors.New("another client has just created the topic")

// checkSameTopic handles a topic that was created after the statement was bound. If it is as planned, the same statement on another
// node has created it, and it counts as this statement's. Any other topic must be treated like one that existed before, with its own
// partitions and retention: the error is then errTopicAppeared.
func (e *Engine) checkSameTopic(ctx context.Context, planned broker.NewTopic) error {
	if err := e.catchUp(ctx); err != nil {
		return err
	}
	actual, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: planned.Name})
	if actual.Config == nil {
		return fault.New(fault.TopicAlreadyExists, "another client has just created and deleted topic %s", planned.Name).
			WithHint("run the statement again")
	}
	sameValue := func(actual string, planned *string) bool { return planned != nil && actual == *planned }
	if len(actual.Partitions) != int(planned.Partitions) || !maps.EqualFunc(actual.Config.Overrides, planned.Configs, sameValue) {
		return errTopicAppeared
	}
	return nil
}

// executeOne binds a statement to the current catalog, and executes it. Its error has a position.
func (e *Engine) executeOne(ctx context.Context, a requester, sm *sampler, st syntax.Statement, r Request) (Result, error) {
	var b *binder
	var s *step
	var leftOver []string
	var undo func(context.Context) error // of the first attempt, which has seen what was before
	defer func() { b.releaseRows() }()
	err := e.change(ctx, func(draft *catalog) (err error) {
		b.releaseRows() // of an earlier attempt
		b = e.binder(a, sm, draft, r)
		b.leftOver = leftOver
		if s, err = b.bind(st); err != nil {
			return err
		}
		err = e.prepare(ctx, a, s, false)
		if leftOver = append(leftOver, s.created...); err == nil && s.ready != nil {
			if err = s.ready(ctx); undo == nil {
				undo = s.undo
			}
		}
		return err
	})
	if err != nil && undo != nil {
		patient, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime)
		err = cmp.Or(undo(patient), err)
		cancel()
	}
	if s != nil {
		a.note(s.change, err)
	}
	if err == nil {
		err = e.finish(ctx, a, s)
	}
	if err != nil {
		return Result{}, b.causing(b.refuse(st.Span().Pos, err))
	}
	return s.result, nil
}

// finish applies the effects that follow the catalog change.
func (e *Engine) finish(ctx context.Context, a requester, s *step) error {
	patient, cancel := context.WithTimeout(ctx, transitionTimeout)
	defer cancel()
	for _, app := range s.stopped {
		s.result.Notes = slices.Concat(s.result.Notes, e.awaitStop(patient, app))
	}
	s.result.Notes = slices.Concat(s.result.Notes, e.fenceDropped(ctx, s))
	for _, topic := range s.deletes {
		if err := e.deleteTopic(ctx, a, topic); err != nil {
			return fmt.Errorf("it is dropped, but topic %s is not deleted: %w", topic, err)
		}
	}
	for _, app := range s.started {
		notes, err := e.awaitResult(ctx, patient, a, s, app)
		if err != nil {
			return err
		}
		s.result.Notes = slices.Concat(s.result.Notes, notes)
	}
	s.result.Notes = slices.Concat(s.result.Notes, e.leftNotes(ctx, a, s.left))
	if s.session != "" {
		e.sessions.End(s.session)
	}
	if s.fill != nil {
		return s.fill(ctx, &s.result)
	}
	return nil
}

func (e *Engine) deleteTopic(ctx context.Context, a requester, topic string) error {
	deleted, err := broker.Await(ctx, func(done func([]broker.DeletedTopic)) {
		a.port.DeleteTopics(a.who, []broker.TopicRef{{Name: topic}}, e.ports.Now().Add(requestTime), done)
	})
	if err != nil || errors.Is(deleted[0].Err, fault.UnknownTopicOrPartition) {
		return err
	}
	return deleted[0].Err
}

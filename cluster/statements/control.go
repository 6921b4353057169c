package statements

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) terminate(q *query) error {
	if err := b.needToEnd(q); err != nil {
		return err
	}
	if err := b.keepDoubts(q); err != nil {
		return err
	}
	b.draft.end(q)
	b.recallLeft(q.Sink.Name)
	b.step.stopped = append(b.step.stopped, q.App)
	return nil
}

// queriesNamed finds a query by its id, or the queries that produce the source of that name.
func (b *binder) queriesNamed(n syntax.Name) ([]*query, error) {
	visible := b.draft.live(b.seesQuery)
	if i := slices.IndexFunc(visible, func(q *query) bool { return n.Matches(q.ID) }); i >= 0 {
		return visible[i : i+1], nil
	}
	producers := b.draft.live(func(q *query) bool { return q.makes(n.Text) && n.Matches(q.Sink.Name) && b.seesQuery(q) })
	if len(producers) > 0 {
		return producers, nil
	}
	if b.refused[fold(n.Text)] {
		return nil, b.refuse(n.Pos, errFollows)
	}
	return nil, b.refuse(n.Pos, fault.New(fault.ResourceNotFound, "there is no query %s%s", syntax.QuoteName(n.Text),
		cmp.Or(syntax.DidYouMean(n.Text, b.ids(visible)), "; SHOW QUERIES lists them")))
}

func (b *binder) control(c *syntax.Control) error {
	var queries []*query
	var err error
	if id, ok := b.sessionNamed(c); ok {
		b.step.session = id
		b.say("query %s is terminated", id)
		return nil
	}
	if !c.All {
		queries, err = b.queriesNamed(c.Query)
	} else if queries = b.draft.live(b.mayEnd); c.Verb != "TERMINATE" {
		queries = b.draft.live(func(q *query) bool { return b.owns(q.owner) || b.may(access.Alter, application(q)) })
	}
	for _, q := range queries {
		if err = b.steer(c.Verb, q); err != nil {
			break
		}
		if c.Verb == "RESUME" && !c.All && q.Paused == "" {
			b.acceptWarnings(b.draft.queries[q.App])
		}
	}
	ids, verb := strings.Join(b.ids(queries), ", "), strings.ToLower(c.Verb)
	b.step.change = change{operation: verb + " query", name: ids}
	switch len(queries) {
	case 0:
		b.say("there is no query to %s", verb)
	case 1:
		b.say("query %s is %sd", ids, verb)
	default:
		b.say("the queries %s are %sd", ids, verb)
	}
	return err
}

func (b *binder) steer(verb string, q *query) error {
	switch verb {
	case "TERMINATE":
		return b.terminate(q)
	case "PAUSE":
		b.draft.pause(q, strings.TrimSuffix(pausedByUser+" of "+b.owner.Name, " of "))
		b.step.stopped = append(b.step.stopped, q.App)
	default:
		b.draft.pause(q, "")
		b.step.started = append(b.step.started, q.App)
	}
	return b.needToControl(q)
}

// sessionNamed finds the push query of a TERMINATE, among those that the principal may end.
func (b *binder) sessionNamed(c *syntax.Control) (id string, ok bool) {
	for _, l := range b.engine.sessions.List() {
		if c.Verb == "TERMINATE" && !c.All && c.Query.Matches(l.ID) && b.hasSession(l, access.Alter) {
			return l.ID, true
		}
	}
	return "", false
}

// later defers filling a result until the statement is executed, so that a dry run skips it.
func (b *binder) later(kind Kind, fill func(context.Context, *Result) error) {
	b.step.result.Kind, b.step.fill = kind, fill
}

package statements

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) drop(d *syntax.DropList) error {
	kind := strings.ToLower(d.Object)
	var all []*source
	var names, said []string
	for _, n := range d.Names {
		s := b.lookUp(n)
		streamAsTable := s != nil && s.View == nil && d.Object == "TABLE" && b.dialect == syntax.Postgres // as PostgreSQL's catalog lists it
		switch {
		case s == nil && d.IfExists:
			said = append(said, fmt.Sprintf("there is no %s %s", kind, syntax.QuoteName(n.Text)))
		case s == nil:
			return b.refuse(n.Pos, withState(undefinedTable, b.noSource(n)))
		case s.kind() != kind && !streamAsTable:
			return syntax.Codef(wrongKind, n.Pos, "%s is a %s; write DROP %s", syntax.QuoteName(s.fullName()), s.kind(), strings.ToUpper(s.kind()))
		case !slices.Contains(all, s):
			all, names = append(all, s), append(names, s.fullName())
		}
	}
	if len(all) > 0 {
		b.step.change = change{operation: "drop " + all[0].kind(), resource: all[0].kind(), name: strings.Join(names, ", ")}
	}
	for len(all) > 0 { // those that nothing depends on go first, so the order of the list does not matter
		i := max(0, slices.IndexFunc(all, func(s *source) bool { return len(all) == 1 || b.unused(s) == nil }))
		done, err := b.remove(all[i], d.Cascade, d.DeleteTopic)
		if err != nil {
			return err
		}
		said = append(said, done)
		all = slices.DeleteFunc(all, func(s *source) bool { return b.draft.sources[fold(s.Name)] == nil })
	}
	b.say("%s", strings.Join(said, "; "))
	return nil
}

// remove takes a source out of the draft, and says what became of it.
func (b *binder) remove(s *source, cascade, deleteTopic bool) (done string, err error) {
	if err := b.needSource(s); err != nil {
		return "", err
	}
	b.recallLeft(s.Name)
	delete(b.draft.sources, fold(s.Name))
	if cascade {
		err = b.removeDependents(s)
	} else {
		err = withState(hasDependents, b.unused(s))
	}
	if err != nil {
		return "", err
	}
	for _, q := range b.draft.producersOf(s.Name) {
		if err := b.terminate(q); err != nil {
			return "", err
		}
		if !s.materialized() {
			b.remark("query %s is terminated", q.ID)
		}
	}
	if s.plainView() {
		return s.called() + " is dropped", nil
	}
	b.step.change.detail = strings.TrimSuffix("topic "+s.Topic+", "+b.step.change.detail, ", ")
	owned := s.materialized() || s.OwnsTopic && b.dialect == syntax.Postgres
	if deleteTopic || owned && b.may(access.Delete, topicNamed(s.Topic)) && b.draft.over(s.Topic) == nil {
		return fmt.Sprintf("%s is dropped, and topic %s deleted", s.called(), s.Topic), b.deleteTopic(s.Topic)
	}
	if owned {
		b.remark("topic %s is not deleted: that needs Delete on it, and that no other stream or table reads it", s.Topic)
	}
	return fmt.Sprintf("%s is dropped; topic %s stays", s.called(), s.Topic), nil
}

// unused returns an error if a query or a view depends on a source.
func (b *binder) unused(s *source) error {
	if users := b.draft.users(s.Name); len(users) > 0 {
		return fault.New(fault.PolicyViolation, "%s is read or written by queries (%s)", s.called(), b.naming(users)).
			WithHint("TERMINATE them first, or write CASCADE")
	}
	if views := b.draft.viewsOn(s.Name); len(views) > 0 {
		return fault.New(fault.PolicyViolation, "%s is read by %s", s.called(), b.shown(views[0])).WithHint("DROP that first, or write CASCADE")
	}
	return nil
}

// removeDependents drops what is derived from a source, and terminates the other queries that use it.
func (b *binder) removeDependents(s *source) error {
	dependents := b.draft.viewsOn(s.Name)
	for _, q := range b.draft.users(s.Name) {
		if made := b.draft.sources[fold(q.Sink.Name)]; made != nil && q.Named != "" && !q.Beside {
			dependents = append(dependents, made)
		} else if !b.seesQuery(q) {
			return withState(hasDependents, fault.New(fault.PolicyViolation, "a query of another user depends on %s", s.called()))
		} else if err := b.terminate(q); err != nil {
			return err
		} else {
			b.remark("query %s is terminated", q.ID)
		}
	}
	for _, d := range dependents {
		if b.draft.sources[fold(d.Name)] == nil {
			continue
		}
		if !b.seesSource(d) {
			return withState(hasDependents, fault.New(fault.PolicyViolation, "%s depends on %s", b.shown(d), s.called()))
		}
		done, err := b.remove(d, true, false)
		if err != nil {
			return err
		}
		b.remark("%s", done)
	}
	return nil
}

func (b *binder) deleteTopic(topic string) error {
	if err := b.need(access.Delete, topicNamed(topic)); err != nil {
		return err
	}
	if err := b.keptByActors(topic, "deleted"); err != nil {
		return err
	}
	if other := b.draft.over(topic); other != nil {
		return fault.New(fault.PolicyViolation, "topic %s is that of %s too", topic, other.called()).
			WithHint("DROP that first, or leave DELETE TOPIC out")
	}
	b.warnOfSinks(topic)
	b.step.deletes = append(b.step.deletes, topic)
	return nil
}

// over returns a source that has a topic, or nil.
func (c *catalog) over(topic string) *source {
	for _, s := range c.allSources() {
		if s.Topic == topic {
			return s
		}
	}
	return nil
}

func (b *binder) noSource(n syntax.Name) error {
	if b.refused[fold(n.Text)] {
		return errFollows
	}
	return fault.New(fault.ResourceNotFound, "there is no stream or table %s%s", syntax.QuoteName(n.Text),
		syntax.DidYouMean(n.Text, b.sourceNames()))
}

package statements

// Rights on names. An undeclared name means a topic or a captured table, and a declaration takes precedence. So a user could redirect
// the statements of others:
//
//	CREATE STREAM payroll (pay text) WITH (KAFKA_TOPIC = 'mine');  -- shadows the topic payroll
//	INSERT INTO payroll VALUES ('secret');                         -- by another user: goes to the topic mine
//
// A declaration may therefore shadow a topic only if that gives its owner nothing new: see mayShadow. It is checked when the declaration
// is stored. One that shadows a topic only later stays, because queries depend on it, and every use of its name gets a warning.
// So does every use of what queries compute from it.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// mayShadow reports whether a user with the given permissions may have a source whose name would otherwise mean a topic. Create or
// Alter on that topic gives control over its name. Else the user must be able to do to it whatever it can do to the source's rows:
// Read, as it sees what others insert, and Write, as it decides what others select.
func mayShadow(may func(access.Operation, access.Resource) bool, s *source, topic string) bool {
	shadowed := topicNamed(topic)
	if topic == s.Topic || may(access.Create, shadowed) || may(access.Alter, shadowed) {
		return true
	}
	gains := func(op access.Operation) bool { return (s.plainView() || may(op, s.resource())) && !may(op, shadowed) }
	hasAny := may(access.Read, shadowed) || may(access.Write, shadowed)
	return hasAny && !gains(access.Read) && !gains(access.Write)
}

var errNameUnchecked = errors.New("may be taken by a captured table whose records cannot be read now")

// forbiddenShadow returns a topic that a new source would shadow without the right to, or "". It looks at all topics, not only at
// those that the principal may describe.
func (b *binder) forbiddenShadow(s *source) (string, error) {
	if p := b.who.Principal; p == nil || p.Super {
		return "", nil
	}
	forbidden := func(topic string) bool { return !mayShadow(b.may, s, topic) }
	name := s.fullName()
	names := b.engine.topicNames()
	for _, topic := range names.topics[fold(name)] {
		if b.partitions(topic) > 0 && forbidden(topic) {
			return topic, nil
		}
	}
	if s.Topic == name && b.partitions(s.Topic) > 0 {
		return "", nil // the name has meant this topic already, and no captured table
	}
	if i := slices.IndexFunc(names.changelogs[fold(name)], forbidden); i >= 0 {
		return names.changelogs[fold(name)][i], nil
	}
	tables, _ := b.sampler.capturedTables(b.ports, 0) // those of a connector that is unavailable get a warning later
	for _, t := range tables {
		if slices.Contains([]string{fold(t.Name), fold(t.origin().String()), fold(t.Topic)}, fold(name)) && forbidden(t.Topic) {
			return t.Topic, nil
		}
	}
	for _, topic := range names.qualified[fold(name)] {
		if !forbidden(topic) {
			continue
		}
		switch has, err := b.sampler.hasChangeEvents(topic); {
		case errors.Is(err, querymemory.ErrFull):
			return "", err
		case err != nil: // its text would name the topic
			b.ports.Logger.Warn("a name cannot be checked against a topic", "topic", topic, "err", err)
			return "", fault.New(fault.RequestTimedOut, "the name %s %w", syntax.QuoteName(name), errNameUnchecked).
				WithHint("try again, or choose another name")
		case has:
			return topic, nil
		}
	}
	return "", nil
}

// needName checks the permission to store the source of the current CREATE under its key and under its name.
func (b *binder) needName(s *source, at syntax.Pos) error {
	err := b.checkName(s)
	if given := b.asCreated(s); err == nil && given.fullName() != s.Name {
		err = b.checkName(given)
	}
	return b.refuse(at, err)
}

// checkName names the shadowed topic only to a principal that may describe it.
func (b *binder) checkName(s *source) error {
	topic, err := b.forbiddenShadow(s)
	if err != nil || topic == "" {
		return err
	}
	_ = b.need(access.Create, topicNamed(topic)) // for the audit log: its error would name the topic
	name := syntax.QuoteName(s.fullName())
	if !b.may(access.Describe, topicNamed(topic)) {
		return fault.New(fault.TopicDenied, "the name %s is taken", name).WithHint("choose another")
	}
	return fault.New(fault.TopicDenied, "the name %s means topic %s, and %s would hide that from other users", name, topic,
		s.called()).WithHint("choose another name, or get the permission to create or alter that topic")
}

// shadowedBy lists the topics that a stored source shadows, and that its owner has no right to.
func (b *binder) shadowedBy(s *source) []string {
	ownerMay := func(op access.Operation, r access.Resource) bool { return b.ports.Allows(s.owner, op, r) == nil }
	if s.owner.Name == "" || s.owner.Super && ownerMay(access.Alter, theCluster) {
		return nil // it has every right; the owner has no name without authentication
	}
	names, key := b.engine.topicNames(), fold(s.fullName())
	topics := slices.Concat(names.topics[key], b.engine.capturedNames(b.sampler.ctx, names)[key])
	if s.Topic != s.fullName() { // otherwise the name means that topic anyway
		topics = append(topics, names.changelogs[key]...)
	}
	return slices.DeleteFunc(topics, func(topic string) bool { return mayShadow(ownerMay, s, topic) })
}

func (s *source) calledWithTopic() string {
	if s.plainView() {
		return s.called()
	}
	return s.called() + " over topic " + s.Topic
}

// warnOfShadows adds a warning for each topic that is shadowed by a source, or by one that queries compute its topic from.
func (b *binder) warnOfShadows(s *source) {
	for _, topic := range b.shadowedBy(s) {
		if b.may(access.Describe, topicNamed(topic)) {
			b.remark("warning: %s hides topic %s, which its owner lacks the rights to; to use that topic, declare it under another name, "+
				"or DROP the %s", s.calledWithTopic(), topic, s.kind())
		} else {
			b.remark("warning: this is %s, and other users may mean something else by its name; consider another name", s.calledWithTopic())
		}
	}
	b.warnOfInputs(s, b.draft.feeds[s.Topic])
}

// warnOfInputs adds the warnings of upstreamShadows for a source with the given inputs.
func (b *binder) warnOfInputs(s *source, inputs []string) {
	for _, shadow := range b.upstreamShadows(inputs) {
		b.remark("warning: %s depends on %s", s.called(), shadow)
	}
}

// warnOfTopic is warnOfInputs for a topic that is read without a declaration.
func (b *binder) warnOfTopic(topic string) {
	for _, shadow := range b.upstreamShadows(b.draft.feeds[topic]) {
		b.remark("warning: topic %s depends on %s", topic, shadow)
	}
}

// withShadows adds to a query's status the shadows among the names that it uses, and upstream of its inputs.
func (b *binder) withShadows(why string, q *query) string {
	var all []string
	if why != "" {
		all = append(all, why)
	}
	for _, shadow := range b.upstreamShadows(q.inputNames()) {
		all = append(all, "it depends on "+shadow)
	}
	if sink := b.draft.sources[fold(q.Sink.Name)]; sink != nil {
		for _, shadow := range b.describeShadows(sink) {
			all = append(all, "it writes to "+shadow)
		}
	}
	return strings.Join(slices.Compact(all), "; ")
}

// upstreamShadows describes the shadows among the named sources and all that feed them. It visits each of those once, and no other.
func (b *binder) upstreamShadows(names []string) (all []string) {
	seen := map[*source]bool{}
	for next := slices.Clip(names); len(next) > 0; next = next[1:] {
		if s := b.draft.sources[fold(next[0])]; s != nil && !seen[s] {
			seen[s] = true
			all = append(all, b.describeShadows(s)...)
			next = append(next, b.draft.feeds[s.Topic]...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// describeShadows names only what the principal may describe. The shadowed topic would reveal the name of a hidden source.
func (b *binder) describeShadows(s *source) (all []string) {
	for _, topic := range b.shadowedBy(s) {
		switch {
		case !b.seesSource(s):
			all = append(all, "a stream, table or view whose name may mean something else to other users")
		case !b.may(access.Describe, topicNamed(topic)):
			all = append(all, s.calledWithTopic()+", whose name may mean something else to other users")
		default:
			all = append(all, fmt.Sprintf("%s, which hides topic %s without the rights to it", s.calledWithTopic(), topic))
		}
	}
	return all
}

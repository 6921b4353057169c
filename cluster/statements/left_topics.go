package statements

// A result that begins anew may get a new topic, and consumers of the old one get neither records nor an error. The catalog's head
// lists such topics, so that they outlast TERMINATE and DROP. They are reported until they are deleted: after a statement, which has
// named the topic, only if they have known readers; after an automatic rebuild always, since a consumer without a group is unknown.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxLeftBytes leaves room for the other fields of the head.
const maxLeftBytes = definition.MaxBytes - maxVacatedBytes - 1<<10

const guessRemedy = "if the topic has another purpose, declare a stream on it"

// leftTopic is a topic that a result had before it was replaced.
type leftTopic struct {
	Name    string         `json:"name"`
	ID      record.TopicID `json:"id"`
	Of      string         `json:"of"`                // the name of the result
	Rebuilt bool           `json:"rebuilt,omitempty"` // no statement has replaced that
	Guessed bool           `json:"guessed,omitempty"` // from its name; see earlier_left_topics.go
}

func (e *Engine) exists(t leftTopic) bool {
	return e.stillExists(uncapturedTopic{Topic: t.Name, ID: t.ID})
}

// topicOf returns the topic of a query's result, or "".
func (c *catalog) topicOf(name string) string {
	if s := c.sources[fold(name)]; s != nil && s.Derived {
		return s.Topic
	}
	return ""
}

func (c *catalog) forgetLeft(test func(leftTopic) bool) {
	c.left = slices.DeleteFunc(slices.Clone(c.left), test)
}

// leaveTopic records the topic of the result that a candidate replaces, unless it keeps that. was may be nil.
func (b *binder) leaveTopic(n *candidate, was *source) error {
	if b.before != nil {
		was = b.before.sources[fold(n.Sink.Name)]
	}
	b.draft.forgetLeft(func(t leftTopic) bool { return t.Name == n.Sink.Topic || !b.engine.exists(t) })
	if was == nil || !was.Derived || was.plainView() || was.Topic == n.Sink.Topic {
		return nil
	}
	topic, _ := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: was.Topic}) // a missing topic differs from any later one
	left := leftTopic{Name: was.Topic, ID: topic.ID, Of: n.Sink.Name, Rebuilt: b.rebuilds != nil}
	b.draft.forgetLeft(func(t leftTopic) bool { return t.Name == left.Name })
	b.draft.left, b.step.left = append(b.draft.left, left), append(b.step.left, left)
	if !b.engine.fitLeft(b.sampler.ctx, b.draft) {
		return fault.New(fault.PolicyViolation, "too many topics of replaced queries may still have readers").
			WithHint("delete those that millstream cluster health names")
	}
	return nil
}

// fitLeft makes room for the newest left topic of a draft, which owns the list, and reports whether that was possible.
func (e *Engine) fitLeft(ctx context.Context, draft *catalog) bool {
	fits := func() bool { return len(encode(&body{Left: draft.left})) <= maxLeftBytes }
	if fits() {
		return true
	}
	readers := e.topicReaders(ctx, 0)
	for !fits() {
		i := draft.unreadLeft(readers)
		if i < 0 {
			return false
		}
		draft.left = slices.Delete(draft.left, i, i+1)
	}
	return true
}

// unreadLeft returns the index of the oldest left topic that is reported to nobody, except the newest, or -1.
func (c *catalog) unreadLeft(readers *topicReaders) int {
	return slices.IndexFunc(c.left[:len(c.left)-1], func(t leftTopic) bool {
		return !t.Rebuilt && !readers.partial && len(readers.byTopic[t.Name]) == 0 && c.over(t.Name) == nil
	})
}

// leaveDeadLetters names the dead letters that a statement keeps. old may be nil.
func (b *binder) leaveDeadLetters(n *candidate, old *query) {
	if old == nil || old.App == n.App || b.rebuilds != nil {
		return
	}
	if h := b.engine.hosting(old); h != nil {
		if b.engine.checkDeadLetters(h); h.deadLetters.Load() {
			b.remark("topic %s-dead-letter keeps the records that query %s has skipped, until you delete it", old.App, old.ID)
		}
	}
}

// recallLeft makes a step name the readers of a result's earlier topics.
func (b *binder) recallLeft(name string) {
	for _, t := range b.draft.left {
		if fold(t.Of) == fold(name) && b.draft.topicOf(name) != t.Name && !slices.Contains(b.step.left, t) {
			b.step.left = append(b.step.left, t)
		}
	}
}

// acceptLeft forgets a guessed topic, or one of a dropped result, when a principal who may write the topic declares it.
func (b *binder) acceptLeft(topic string) {
	b.draft.forgetLeft(func(t leftTopic) bool {
		dropped := b.draft.topicOf(t.Of) == "" && (b.before == nil || b.before.topicOf(t.Of) == "")
		return t.Name == topic && (dropped || t.Guessed) && b.may(access.Write, topicNamed(topic))
	})
}

// abandonedProblem returns one without a text unless a topic's query was replaced by one with another topic.
func (e *Engine) abandonedProblem(l *lineage, topic string) problem {
	t, ok := l.left[topic]
	if !ok || !e.exists(t) {
		return problem{}
	}
	if t.Guessed {
		return problem{topic: topic, what: "may have been replaced, to judge by the topic's name; " + guessRemedy}
	}
	if q := l.successors[topic]; q != nil {
		return problem{topic: topic, query: q, what: "was replaced, and writes another topic", detail: "read topic " + q.Sink.Topic}
	}
	return problem{topic: topic, what: "was replaced and has ended; delete the topic, or declare it after a DROP to accept it as it is"}
}

// leftWarning describes a topic that needs attention, with its readers and the remedy, or returns "".
func (a requester) leftWarning(c *catalog, t leftTopic, readers *topicReaders) string {
	names := readers.shownTo(a, t.Name)
	if names == "" && !t.Rebuilt || !a.may(access.Describe, topicNamed(t.Name)) {
		return ""
	}
	if names != "" {
		names = " (" + names + ")"
	}
	if t.Guessed {
		return fmt.Sprintf("topic %s is named like an earlier topic of %s: if it is one, move its consumers%s; %s",
			t.Name, syntax.QuoteName(t.Of), names, guessRemedy)
	}
	state, to := "is no longer written", "topic "+c.topicOf(t.Of)
	switch c.topicOf(t.Of) {
	case "":
		return fmt.Sprintf("topic %s %s, and %s was dropped: stop its consumers%s, and delete it", t.Name, state, syntax.QuoteName(t.Of), names)
	case t.Name:
		state, to = "will no longer be written", "the new topic of "+syntax.QuoteName(t.Of)
	}
	return fmt.Sprintf("topic %s %s: move its consumers%s to %s, and delete it; first empty any copy that they keep", t.Name, state, names, to)
}

// leftNotes returns the notes of a statement. Only those about topics with known readers are warnings.
func (e *Engine) leftNotes(ctx context.Context, a requester, topics []leftTopic) (notes []string) {
	if topics = slices.DeleteFunc(topics, func(t leftTopic) bool { return !e.exists(t) }); len(topics) == 0 {
		return nil
	}
	readers := e.topicReaders(ctx, 0)
	for _, t := range topics {
		t.Rebuilt = false
		if text := a.leftWarning(e.lineage(nil).of, t, readers); text != "" {
			notes = append(notes, warningPrefix+text)
		}
		if a.may(access.Describe, topicNamed(t.Name)) {
			notes = append(notes, fmt.Sprintf("consumers of topic %s get nothing more, and no error, once %s has left it; those without a "+
				"group cannot be listed", t.Name, syntax.QuoteName(t.Of)))
		}
	}
	return notes
}

// leftWarnings describes the left topics whose result's query, which may be nil, passes a test.
func (e *Engine) leftWarnings(ctx context.Context, a requester, test func(successor *query) bool) (all []string) {
	l := e.lineage(nil)
	for _, t := range l.of.left {
		if l.left[t.Name] == t && test(l.successors[t.Name]) && e.exists(t) {
			if text := a.leftWarning(l.of, t, e.topicReaders(ctx, readersAge)); text != "" {
				all = append(all, text)
			}
		}
	}
	return all
}

// withLeft adds the earlier topics of a query's result to the reason for its state.
func (b *binder) withLeft(ctx context.Context, why string, q *query) string {
	for _, text := range b.engine.leftWarnings(ctx, b.requester, func(s *query) bool { return s != nil && s.App == q.App }) {
		why += "; " + text
	}
	return strings.TrimPrefix(why, "; ")
}

// orphanedNotes has the left topics that no row of SHOW QUERIES has.
func (b *binder) orphanedNotes(ctx context.Context) (notes []string) {
	for _, text := range b.engine.leftWarnings(ctx, b.requester, func(s *query) bool { return s == nil || !b.seesQuery(s) }) {
		notes = append(notes, warningPrefix+text)
	}
	return notes
}

// LeftTopics describes the topics that replaced queries no longer write, with their readers. e may be nil. It checks no permission, and
// may wait for other nodes.
//
// Unstable: it is for the node's health.
func LeftTopics(ctx context.Context, e *Engine) []string {
	if e == nil {
		return nil
	}
	return e.leftWarnings(ctx, e.requester(engineCaller), anyQuery)
}

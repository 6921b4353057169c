package statements

// Releases up to 0.3.0 did not record the topics that results have left. Those that no query writes are recognized afterwards:
//
//   - a view's topic has the two settings of acceptAnyRow;
//   - a query that names topic big and writes big-7 has replaced one that wrote big. That one wrote big-3 is a guess, which
//     is reported as such, and is not made for a declared topic.
//
// That is done once, so a topic that a user has accepted stays accepted, and again whenever such a release has changed the catalog.

import (
	"context"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
)

// recordEarlierLeft runs until Stop. If nothing is found, it stores nothing.
func (e *Engine) recordEarlierLeft() {
	var searched *catalog
	e.watch(func() (bool, error) {
		c, _ := e.catalog()
		if c.leftKnown || c == searched || c.unreadable() != nil {
			return false, nil
		}
		err := e.change(e.ctx, func(*catalog) error { return nil }) // it calls findLeft
		if err == nil {
			searched = c
		}
		return false, err
	})
}

// findLeft completes the left topics of a draft.
func (e *Engine) findLeft(ctx context.Context, draft *catalog) {
	if draft.leftKnown {
		return
	}
	l := newLineage(draft)
	for _, t := range e.ports.Port.Topics(engineCaller) {
		of, guessed := l.earlierResultOf(t)
		if of == "" || slices.ContainsFunc(draft.left, func(known leftTopic) bool { return known.Name == t.Name }) {
			continue
		}
		before := draft.left
		draft.left = append(slices.Clone(before), leftTopic{Name: t.Name, ID: t.ID, Of: of, Guessed: guessed})
		if !e.fitLeft(ctx, draft) {
			e.ports.Logger.Warn("too many topics of replaced queries; delete those that cluster health names", "topic", t.Name)
			draft.left = before
			return
		}
	}
	draft.leftKnown = true
}

// earlierResultOf returns the name of the result that has left a topic or is about to, or "". guessed means that only its name says so.
func (l *lineage) earlierResultOf(t broker.Topic) (name string, guessed bool) {
	for _, q := range l.writers[t.Name] {
		if !q.Beside && q.Named != "" && len(l.of.producersOf(q.Sink.Name)) > 1 {
			return q.Sink.Name, false
		}
	}
	declared := l.sources[t.Name]
	if len(l.writers[t.Name]) > 0 || declared != nil && declared.Derived {
		return "", false
	}
	ofView := t.Config != nil && t.Config.Compact && l.of.given > 0 &&
		t.Config.Overrides[config.KeyMaxMessageBytes] == strconv.Itoa(config.MaxMaxMessageBytes) &&
		t.Config.Overrides[config.KeyTimestampAfter] == strconv.FormatInt(math.MaxInt64, 10)
	base, number := splitBeside(t.Name)
	for _, q := range l.of.queries {
		ownBase, ownNumber := splitBeside(q.Sink.Topic)
		moved := !q.Ended && q.Named != q.Sink.Topic && q.Named == ownBase
		numbered := base == q.Named && number < ownNumber
		switch {
		case !moved, q.Materialized && !ofView: // a new view also gets a number if another topic has its name
		case t.Name == q.Named, numbered && ofView:
			return q.Sink.Name, false
		case numbered && declared == nil:
			return q.Sink.Name, true
		}
	}
	if !ofView {
		return "", false
	}
	if s := l.of.sources[fold(base)]; s != nil && s.materialized() { // it names another topic now, or was terminated
		return s.Name, false
	}
	return base, false
}

var besidePattern = regexp.MustCompile(`^(.+)-([0-9]{1,18})$`)

// splitBeside undoes topicBeside. A topic without a number has 0.
func splitBeside(topic string) (base string, number uint64) {
	m := besidePattern.FindStringSubmatch(topic)
	if m == nil {
		return topic, 0
	}
	number, _ = strconv.ParseUint(m[2], 10, 64) // the pattern bounds it
	return m[1], number
}

package task

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Skip makes the task skip records of an input without calling the operators: each goes to the dead-letter topic, and unreadable
// ones are left out. It is stored in the commit metadata until the committed offset has passed it, so it survives a restart.
type Skip struct {
	Topic string
	Span
}

func (Skip) input() {}

// Span is a range of offsets [From, To) to skip.
type Span struct{ From, To record.Offset }

func (s Span) holds(o record.Offset) bool { return s.From <= o && o < s.To }

// MaxSkips is how many spans one input partition remembers.
const MaxSkips = 32

// errSkipped is the reason in the dead letter of a record that a user has skipped.
var errSkipped = errors.New("skipped on request")

// skipNote is the prefix of the spans in the commit metadata.
const skipNote = " skip="

// NoteSkip adds a span to a task's commit metadata. Spans that end at or before next, the committed offset, are dropped. It
// returns false if there is no room for another span.
func NoteSkip(note string, next record.Offset, s Span) (string, bool) {
	next = Finished(note, next)
	spans := openSpans(addSpan(decodeSkips(note), s), next)
	time, _, _ := strings.Cut(note, skipNote)
	return time + encodeSkips(spans, next), len(spans) <= MaxSkips
}

// Skips returns the spans in the commit metadata.
func Skips(note string) []Span { return decodeSkips(note) }

// openSpans returns the spans that are not over at next, nil where there are none.
func openSpans(spans []Span, next record.Offset) (open []Span) {
	for _, s := range spans {
		if s.To > next {
			open = append(open, s)
		}
	}
	return open
}

// encodeSkips writes the spans that are not over at next; "" where there are none.
func encodeSkips(spans []Span, next record.Offset) string {
	var b strings.Builder
	for _, s := range openSpans(spans, next) {
		if b.Len() == 0 {
			b.WriteString(skipNote)
		} else {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%d-%d", s.From, s.To)
	}
	return b.String()
}

func decodeSkips(note string) (spans []Span) {
	_, list, ok := strings.Cut(note, skipNote)
	if !ok {
		return nil
	}
	for text := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(text, "-")
		a, errA := strconv.ParseInt(from, 10, 64)
		b, errB := strconv.ParseInt(to, 10, 64)
		if errA != nil || errB != nil || a >= b {
			return nil // another client has committed the offset
		}
		spans = append(spans, Span{record.Offset(a), record.Offset(b)})
	}
	return spans
}

// addSpan returns spans with s among them.
func addSpan(spans []Span, s Span) []Span {
	if slices.ContainsFunc(spans, func(has Span) bool { return has.From <= s.From && s.To <= has.To }) {
		return spans
	}
	return append(slices.Clone(spans), s)
}

// takeSkip records a span and forces a commit, even if the span is already committed, because the requester waits for a commit of
// this task attempt. Until the offsets are known, there is nothing to commit.
func (c *Core) takeSkip(s Skip) {
	for _, in := range c.inputs {
		if in.source.Topic != s.Topic || s.To <= in.position && c.calls == nil || len(in.skips) >= MaxSkips {
			continue
		}
		in.skips = addSpan(in.skips, s.Span)
		in.noted, in.dirty = skipNote, in.dirty || in.there // no real metadata equals this, so the next one is committed
		if in.hasHead && in.skipped(in.head.Offset) {
			in.again = c.now // its policy may have scheduled a later retry
		}
	}
	c.skipCalls()
}

func (in *inputPartition) skipped(o record.Offset) bool {
	return slices.ContainsFunc(in.skips, func(s Span) bool { return s.holds(o) })
}

// letGo writes the current record to the dead-letter topic instead of processing it.
func (c *Core) letGo(in *inputPartition) error {
	if err := (runtimeOf{c}).DeadLetter(plan.StageDecode, in.source, errSkipped); err != nil || c.mailbox == nil {
		return err
	}
	return c.mailbox.Skipped(c.raw)
}

// leap jumps over an unreadable range, if that is to be skipped. Records fetched beyond it are fetched again.
func (in *inputPartition) leap() bool {
	at := slices.IndexFunc(in.skips, func(s Span) bool { return s.holds(in.position) })
	if at < 0 {
		return false
	}
	in.drop()
	in.passed(in.skips[at].To)
	return true
}

// recordError returns the error for an unreadable record.
func (c *Core) recordError(in *inputPartition, at record.Offset, err error) *plan.RecordError {
	return &plan.RecordError{
		Stage: plan.StageDecode, Node: in.source, Task: c.cfg.ID.String(), Err: err,
		Topic: in.source.Topic, Partition: c.cfg.ID.Partition, Offset: at,
	}
}

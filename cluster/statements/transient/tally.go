package transient

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/task"
)

// tally counts the records and values that a session has skipped, and keeps the first cause of each kind.
type tally struct {
	task.Nobody
	counts   map[kind]*count
	order    []*count
	warnings []string
}

// kind is the subject of one note. There is one per expression of the statement, and a few more.
type kind struct {
	what string
	at   syntax.Pos
}

type count struct {
	n          int64
	unit, tail string // the note is the number, the unit, and the tail
}

func (t *tally) add(k kind, n int64, unit string, tail func() string) {
	c := t.counts[k]
	if c == nil {
		if t.counts == nil {
			t.counts = map[kind]*count{}
		}
		c = &count{unit: unit, tail: tail()}
		t.counts[k], t.order = c, append(t.order, c)
	}
	c.n += n
}

func (t *tally) notes() (all []string) {
	for _, c := range t.order {
		plural := "s"
		if c.n == 1 {
			plural = ""
		}
		all = append(all, fmt.Sprintf("%d %s%s %s", c.n, c.unit, plural, c.tail))
	}
	return append(all, t.warnings...)
}

func (t *tally) warn(text string) {
	if text = "warning: " + text; !slices.Contains(t.warnings, text) {
		t.warnings = append(t.warnings, text)
	}
}

func (t *tally) failed(at syntax.Pos, why string) {
	if at == (syntax.Pos{}) { // of a record's value
		t.warn(why)
		return
	}
	t.add(kind{"failed", at}, 1, "failure", func() string {
		return fmt.Sprintf("of the expression at %d:%d gave NULL; the first: %s", at.Line, at.Column, why)
	})
}

func (t *tally) unread(e topology.RecordError) { t.unreadMany(1, e) }

func (t *tally) unreadMany(n int64, e topology.RecordError) {
	t.add(kind{what: "unread"}, n, "record", func() string {
		return fmt.Sprintf("could not be read; the first is offset %d of %s/%d: %v", e.Offset, e.Topic, e.Partition, e.Err)
	})
}

// Late implements task.Observer.
func (t *tally) Late(task.ID, *plan.Node) {
	t.add(kind{what: "late"}, 1, "record", func() string { return "came too late, after a window and its grace period" })
}

// Skipped implements task.Observer.
func (t *tally) Skipped(_ task.ID, _ *plan.Node, why string) {
	t.add(kind{what: why}, 1, "record", func() string { return "skipped: " + why })
}

// Reset implements task.Observer.
func (t *tally) Reset(id task.ID, topic string, from, to record.Offset) {
	t.add(kind{what: "reset"}, max(int64(to-from), 1), "offset", func() string {
		return fmt.Sprintf("passed over, since records were deleted before they were read; the first is %d of %s/%d", from, topic, id.Partition)
	})
}

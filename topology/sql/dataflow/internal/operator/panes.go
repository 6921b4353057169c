package operator

import (
	"cmp"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Panes lets a Combiner feed a Windowed. A pane is a span of time in which no window starts or ends. Its rows have the same windows, so
// they are all late or all in time.
//
// Holding a row until the commit cannot make it late: the reader's watermark follows the times that its writers have committed, and a
// row is held only while its windows are open at this task's newest time.
type Panes struct {
	// Window assigns windows by the time of the record. nil means that the first column is a bound.
	Window *rel.Window
	OpenMs int64 // see Windowed
	// NewestMs returns the highest event time of the task.
	NewestMs func() int64

	fromMs, toMs int64 // the pane of the last row
	closeMs      int64 // of its first window
}

// addedBounds is how many leading columns the calls expect and the input lacks. p may be nil.
func (p *Panes) addedBounds() int {
	if p == nil || p.Window == nil {
		return 0
	}
	return 2
}

// admit finds the pane of a row, and reports whether the row may be held.
func (p *Panes) admit(t *Task, r row.Row) bool {
	newestMs := p.NewestMs()
	switch {
	case t.TimeMs > newestMs: // it is beyond MaxAhead, so the reader would ignore the time of its whole group
		return false
	case p.Window == nil:
		return newestMs < r[0].Int()+p.OpenMs
	case t.TimeMs < p.fromMs || t.TimeMs >= p.toMs:
		p.locate(t.TimeMs)
	}
	return newestMs < p.closeMs
}

func (p *Panes) locate(ms int64) {
	w := p.Window
	advance := cmp.Or(w.AdvanceMs, w.SizeMs)
	since := func(boundMs int64) int64 { return ((ms%advance-boundMs%advance)%advance + advance) % advance }
	sinceStart, sinceEnd := since(w.OffsetMs), since(w.OffsetMs%advance+w.SizeMs%advance)
	p.fromMs, p.toMs = ms-min(sinceStart, sinceEnd), ms+advance-max(sinceStart, sinceEnd)
	p.closeMs = p.fromMs // for a pane between two windows
	for start := range batch.WindowStarts(w, ms) {
		p.closeMs = start + p.OpenMs
		break
	}
}

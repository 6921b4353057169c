package live

import (
	"cmp"
	"slices"
)

// The size of a History.
const (
	StepMs = 10_000
	Steps  = 60
	// MaxRows bounds the partitions of all groups that are kept; each takes up to a kilobyte.
	MaxRows = 20_000
)

// History is the lags of all groups over the last ten minutes. The zero value is ready; it is for one goroutine at a time.
type History struct {
	logs   logs
	step   int64 // the newest step, counted from the Unix epoch
	groups map[string]*groupHistory
	rows   int

	// Of the last Note: its time, and the groups of its first part.
	nowMs int64
	own   []GroupPart
}

// groupHistory is the history of one group.
type groupHistory struct {
	seen     int64 // the last step in which the group existed
	rows     map[place]*row
	unlisted int
}

type place struct {
	topic     string
	partition int64
}

// row is one partition of a group. The lag of a step is at step % Steps.
type row struct {
	seen int64 // the last step in which the group had the partition
	lags [Steps]int64
	lag  int64 // the last known one
	backlog
}

// Lags is the history of one group. Its JSON keys are stable.
type Lags struct {
	StepMs   int64     `json:"step_ms"`
	UntilMs  int64     `json:"until_ms"` // where the newest step ends
	Rows     []LagsRow `json:"rows"`     // ascending; never null
	Unlisted int       `json:"unlisted"` // partitions for which there was no room
}

// LagsRow is one partition: Steps lags from the oldest on, each the last that was seen in its step, or -1.
type LagsRow struct {
	Topic     string  `json:"topic"`
	Partition int64   `json:"partition"`
	Lags      []int64 `json:"lags"`
}

// Note records the logs and groups that the nodes have reported at one moment.
func (h *History) Note(nowMs int64, topics []Shape, parts []*Part) {
	step := nowMs / StepMs
	if h.groups == nil || step < h.step-1 { // the clock was set back
		h.groups, h.rows, h.step = map[string]*groupHistory{}, 0, step
	}
	h.step, h.nowMs, h.own = max(h.step, step), nowMs, nil
	if len(parts) > 0 {
		h.own = parts[0].Groups
	}
	h.logs.begin(topics)
	for _, p := range parts {
		for _, log := range p.Logs {
			h.logs.take(log)
		}
	}
	h.forget()
	for _, p := range parts {
		for _, g := range p.Groups {
			h.note(g)
		}
	}
}

// forget drops groups and rows not seen for ten minutes, and the rows of deleted topics.
func (h *History) forget() {
	for name, c := range h.groups {
		for at, r := range c.rows {
			if h.step-r.seen >= Steps || h.logs.topics[at.topic] == nil {
				delete(c.rows, at)
				h.rows--
			}
		}
		if len(c.rows) == 0 && h.step-c.seen > 1 {
			delete(h.groups, name)
		}
	}
}

func (h *History) note(g GroupPart) {
	c := h.groups[g.Name]
	if c == nil {
		c = &groupHistory{}
		h.groups[g.Name] = c
	}
	c.seen, c.unlisted = h.step, 0
	for _, t := range g.Topics {
		e := h.logs.topics[t.Topic]
		for _, p := range t.At {
			b := e.at(p[0])
			if b == nil {
				continue
			}
			r := h.row(c, place{t.Topic, p[0]})
			switch {
			case r == nil:
				c.unlisted++
			case p[1] < 0 || b.round != h.logs.round:
				r.put(h.step, -1)
			default:
				r.lag = b.lag(p[1])
				r.put(h.step, r.lag)
				r.track(h.nowMs, b.end, b.heldFrom(p[1]))
			}
		}
	}
}

// row finds or creates a row; nil if there is no room for another.
func (h *History) row(c *groupHistory, at place) *row {
	if r := c.rows[at]; r != nil || h.rows >= MaxRows {
		return r
	}
	if c.rows == nil {
		c.rows = map[place]*row{}
	}
	h.rows++
	c.rows[at] = &row{seen: h.step - Steps}
	return c.rows[at]
}

func (r *row) put(step, lag int64) {
	for s := max(r.seen+1, step-Steps+1); s <= step; s++ {
		r.lags[slot(s)] = -1
	}
	r.seen = step
	if lag >= 0 {
		r.lags[slot(step)] = lag
	}
}

func slot(step int64) int64 { return (step%Steps + Steps) % Steps }

// Of returns the history of a group up to the last Note, or false if there is none.
func (h *History) Of(group string) (Lags, bool) {
	c := h.groups[group]
	if c == nil {
		return Lags{}, false
	}
	all := Lags{StepMs: StepMs, UntilMs: (h.step + 1) * StepMs, Rows: make([]LagsRow, 0, len(c.rows)), Unlisted: c.unlisted}
	for at, r := range c.rows {
		lags := make([]int64, Steps)
		for i := range lags {
			lags[i] = -1
			if s := h.step - Steps + 1 + int64(i); s <= r.seen {
				lags[i] = r.lags[slot(s)]
			}
		}
		all.Rows = append(all.Rows, LagsRow{at.topic, at.partition, lags})
	}
	slices.SortFunc(all.Rows, func(a, b LagsRow) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, true
}

package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// gate holds a stream's records back until the tables that they are looked up in have been read. It compares no clocks: records
// that existed when a survey was requested may pass once each table has all that its sources had when that survey began.
type gate struct {
	tables  []table
	cleared record.Offset // records before it may pass
	asked   record.Offset // the end of the written records when the newest survey was requested
	waiting []clearance   // ascending
	since   time.Time     // when the next record began to wait; zero: it does not
}

// table is an input that fills a table.
type table struct {
	*inputPartition
	first bool // see watermark.Table
}

// clearance lets the records before an offset pass when the tables are as of a round.
type clearance struct {
	before record.Offset
	round  uint64
}

// maxClearances bounds those that wait.
const maxClearances = 32

// open handles the round that serves the newest request.
func (g *gate) open(round uint64) {
	if len(g.tables) == 0 || g.covers(g.asked-1) {
		return
	}
	g.waiting = append(g.waiting[:min(len(g.waiting), maxClearances-1)], clearance{g.asked, round})
}

// covers reports whether a record needs no further request.
func (g *gate) covers(o record.Offset) bool {
	return o < g.cleared || len(g.waiting) > 0 && o < g.waiting[len(g.waiting)-1].before
}

// complete reports whether a table has all that its sources had when a round began.
func (t table) complete(round uint64) bool {
	return !t.there || t.reached() || !t.bounded && t.time.marks.Passed.AsOf >= round
}

// awaitedTable is a table that the next record of an input has to wait for, or nil.
func (c *Core) awaitedTable(in *inputPartition) *inputPartition {
	g := &in.gate
	if len(g.tables) == 0 || !in.hasHead || in.head.Offset < g.cleared {
		return nil
	}
	for len(g.waiting) > 0 && !slices.ContainsFunc(g.tables, func(t table) bool { return !t.complete(g.waiting[0].round) }) {
		g.cleared = g.waiting[0].before
		g.waiting = slices.Delete(g.waiting, 0, 1)
	}
	round := ^uint64(0)
	if i := slices.IndexFunc(g.waiting, func(w clearance) bool { return in.head.Offset < w.before }); i >= 0 {
		round = g.waiting[i].round
	}
	for _, t := range g.tables {
		if in.head.Offset >= g.cleared && !t.complete(round) && (t.first || !c.inTimeOrder(in, t)) {
			if g.since.IsZero() {
				g.since = c.now
			}
			return t.inputPartition
		}
	}
	g.since = time.Time{}
	return nil
}

// inTimeOrder reports whether the order of event time decides if a row or the next record of a stream comes first.
func (c *Core) inTimeOrder(in *inputPartition, t table) bool {
	return !in.time.Derived && !t.time.Derived || t.hasHead && !t.time.unordered || c.timeAhead(t.inputPartition) > in.headMs
}

// behindWaiting reports whether the next row of a table in time order comes after a record that waits for another table.
func (c *Core) behindWaiting(row *inputPartition) bool {
	return !row.time.unordered && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		return in.waiting && !in.time.Cyclic && in.headMs < row.headMs &&
			slices.ContainsFunc(in.gate.tables, func(t table) bool { return t.inputPartition == row && !t.first })
	})
}

// awaitsFirstSurvey reports whether the task does not know yet if a table fed by a topic of the application is in time order.
func (c *Core) awaitsFirstSurvey() bool {
	return c.surveys.round == 0 && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		return slices.ContainsFunc(in.gate.tables, func(t table) bool { return !t.first && t.time.Derived })
	})
}

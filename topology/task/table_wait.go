package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// gate holds a stream's records back until the tables that they are looked up in have been read. It compares no clocks: records
// that existed when a survey was requested may pass once each table has all that its sources had when that survey began.
//
// For example, orders are joined with a table of customers that another task writes:
//
//	the task has the orders 0 to 99, and requests a survey   asked = 100
//	round 7 responds                                         waiting = [{before: 100, round: 7}]
//	it reads customers up to a mark that is as of round 7    cleared = 100: those orders pass
//	order 100 arrives                                        it waits for another survey
//
// So an order does not overtake a customer that was produced before it, however far the table's writer lags.
//
// Special cases:
//   - Unless the table is read first, a record need not wait if the order of event time already decides which of the
//     two comes next; see inTimeOrder.
//   - While a record waits for one table, the later rows of its other tables wait too, or it would see their future;
//     see behindWaiting.
//   - In a bounded run a table is complete only at its bound.
//   - Beyond maxClearances the newest clearance replaces the last one. Its records then wait for a later round, which
//     is safe.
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
	if o < g.cleared {
		return true
	}
	return len(g.waiting) > 0 && o < g.waiting[len(g.waiting)-1].before
}

// complete reports whether a table has all that its sources had when a round began.
func (t table) complete(round uint64) bool {
	switch {
	case !t.there:
		return true
	case t.bounded:
		return t.reached()
	}
	return t.time.marks.Passed.AsOf >= round
}

// allComplete reports whether that holds for each table of the gate.
func (g *gate) allComplete(round uint64) bool {
	return !slices.ContainsFunc(g.tables, func(t table) bool { return !t.complete(round) })
}

// awaitedTable is a table that the next record of an input has to wait for, or nil. It also applies the clearances that
// are complete.
func (c *Core) awaitedTable(in *inputPartition) *inputPartition {
	g := &in.gate
	if len(g.tables) == 0 || !in.hasHead || in.head.Offset < g.cleared {
		return nil
	}
	for len(g.waiting) > 0 && g.allComplete(g.waiting[0].round) {
		g.cleared = g.waiting[0].before
		g.waiting = slices.Delete(g.waiting, 0, 1)
	}
	round := ^uint64(0) // if no clearance covers the record, no round is enough
	if i := slices.IndexFunc(g.waiting, func(w clearance) bool { return in.head.Offset < w.before }); i >= 0 {
		round = g.waiting[i].round
	}
	isCleared := in.head.Offset < g.cleared
	for _, t := range g.tables {
		if isCleared || t.complete(round) {
			continue
		}
		if t.first || !c.inTimeOrder(in, t) {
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
	bothAreSources := !in.time.Derived && !t.time.Derived // no task has records for them in flight
	knowsNextRow := t.hasHead && !t.time.unordered
	return bothAreSources || knowsNextRow || c.timeAhead(t.inputPartition) > in.headMs
}

// behindWaiting reports whether the next row of a table in time order comes after a record that waits for another table.
func (c *Core) behindWaiting(row *inputPartition) bool {
	return !row.time.unordered && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		// If the awaited table depends on this task's output, holding other inputs back could stop both for ever.
		waitsBeforeRow := in.waiting && !in.time.Cyclic && in.headMs < row.headMs
		return waitsBeforeRow && slices.ContainsFunc(in.gate.tables, func(t table) bool { return t.inputPartition == row && !t.first })
	})
}

// awaitsFirstSurvey reports whether the task does not know yet if a table fed by a topic of the application is in time order.
func (c *Core) awaitsFirstSurvey() bool {
	return c.surveys.round == 0 && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		return slices.ContainsFunc(in.gate.tables, func(t table) bool { return !t.first && t.time.Derived })
	})
}

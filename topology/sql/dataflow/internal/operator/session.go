package operator

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// A session is a run of rows with one key, in which no two neighbours in time are more than a gap apart. The gap is
// rel.Window.SizeMs. A row that arrives out of order can join two sessions, so their bounds are never fixed in advance.
// There are two ways to compute them:
//   - Session is for a GROUP BY of each session, over an input without retractions whose time column is its event time.
//     The DSL's session store has one state row for each session, and merges sessions. The rows themselves are not
//     stored, so a session never splits.
//   - SessionBounds is for every other query. An Over stores all rows, and computes the bounds again after each change.
//
// Example: with a gap of 10, rows at the times 0, 8 and 25 form the sessions [0, 18) and [25, 35), whose count(*) are 2
// and 1. A row at 16 joins them into [0, 35). SessionBounds then gives all four rows those bounds. Session merges the two
// counts and adds the row, which gives 4.
//
// This file only computes; dataflow/session.go connects it. What comes out:
//   - With SessionBounds, each row whose bounds have changed is updated. Retracting the row at 16 splits the session
//     again. No row is late and no session closes, because all rows are kept.
//   - With Session, a session that gets a row or merges is retracted, and then its successor is added: above, the counts
//     2 and 1 go, and 4 comes. With EMIT FINAL a session is emitted once, when it closes.
//
// Late rows exist only for Session. A session closes when the task's stream time, which follows the event times of all
// its keys, is greater than the session's last row + gap + the query's grace period. The first rule that fits decides:
//  1. A row at or before the last row of a closed session of its key is late.
//  2. A row within a gap of an open session joins it, however old the row is.
//  3. Any other row starts a session, or is late if that session would be closed already.
//
// So with a gap of 10, no grace and stream time 120, a row at 108 joins an open session that starts at 115, and is late
// without one. A late row changes no result, and goes to the count of late records: Add never sees it.
//
// Special cases:
//   - Rows that are exactly one gap apart are in one session, although the first alone would end at the second.
//   - A session ends a gap after its last row, but in ksqlDB's WINDOW clause at that row. An infinite time is its own
//     end, and so is one to which the gap cannot be added without an overflow.
//   - Two states of a call with DISTINCT or ORDER BY cannot be merged: both may have counted the same value, or their
//     rows may interleave. Such a call, and any other without Merge, keeps a list of its arguments instead.
//   - That list is a part of one stored value. Beyond expr.MaxCollectedBytes it is dropped, and the call's result is NULL
//     from then on, also in every session that this one merges into.

// SessionBounds returns an Over.Compute that gives each row the start and the end of its session. The rows must be sorted by
// time, and no time may be NULL.
func SessionBounds(w *rel.Window) func([]row.Row) ([]row.Row, error) {
	return func(rows []row.Row) ([]row.Row, error) {
		all := make([]row.Row, len(rows))
		for i, r := range rows {
			ms := r[w.Time]
			// The rows are sorted, so the unsigned difference is right even where a signed one would overflow.
			startsSession := i == 0 || ms.Num-rows[i-1][w.Time].Num > uint64(w.SizeMs)
			if startsSession {
				all[i] = row.Row{row.FromInt(ms.Int()), {}}
			} else {
				all[i] = all[i-1] // shared, so that each row moves the end for all earlier ones
			}
			all[i][1] = SessionEnd(w, ms.Int())
		}
		return all, nil
	}
}

// SessionEnd returns the end of a session, given the time of its last row.
func SessionEnd(w *rel.Window, lastMs int64) row.Value {
	if w.EndsAtLastRow || row.IsInfinite(row.Timestamp, row.FromInt(lastMs)) {
		return row.FromInt(lastMs)
	}
	return row.FromInt(max(lastMs, lastMs+w.SizeMs))
}

// Session computes aggregates whose whole state is one row, so that two sessions can merge. That row starts with the values of the
// key, as each input row does. Add and Merge change that row; the Session itself is immutable.
type Session struct {
	Width   int
	keys    int
	calls   []expr.Aggregate
	metered bool
}

// NewSession returns a Session. tooLarge is called when a result is NULL because its call has too many values to keep.
func NewSession(keys int, calls []expr.Aggregate, metered bool, tooLarge func()) *Session {
	s := &Session{Width: keys, keys: keys, metered: metered}
	for _, c := range calls {
		if mergeable := c.Merge != nil && !c.Distinct && len(c.OrderBy) == 0; !mergeable {
			list := argumentList{c, tooLarge}
			c = expr.Aggregate{Width: 1, Add: list.add, Merge: list.merge, Result: list.result}
		}
		s.calls = append(s.calls, c)
		s.Width += c.Width
	}
	return s
}

// each visits the calls with their parts [from, to) of a state.
func (s *Session) each(visit func(c *expr.Aggregate, from, to int)) {
	at := s.keys
	for i := range s.calls {
		visit(&s.calls[i], at, at+s.calls[i].Width)
		at += s.calls[i].Width
	}
}

// Add adds a row to a state, and returns that.
func (s *Session) Add(state, in row.Row) row.Row {
	copy(state[:s.keys], in)
	if s.metered {
		in = expr.Metered(in)
	}
	s.each(func(c *expr.Aggregate, from, to int) { c.Add(state[from:to], in) })
	return state
}

// Merge adds a later session to a state, and returns that.
func (s *Session) Merge(state, later row.Row) row.Row {
	s.each(func(c *expr.Aggregate, from, to int) { c.Merge(state[from:to], later[from:to]) })
	return state
}

// Results appends the values of the key and the result of each call to dst.
func (s *Session) Results(dst, state row.Row) row.Row {
	dst = append(dst, state[:s.keys]...)
	s.each(func(c *expr.Aggregate, from, to int) { dst = append(dst, c.Result(state[from:to])) })
	return dst
}

// argumentList computes a call from a packed list of its arguments. Each element is an entry's key, with its rowAt as Num. The list's
// own Num is 1 once it has overflowed.
type argumentList struct {
	call     expr.Aggregate
	tooLarge func()
}

func (l argumentList) add(state, in row.Row) {
	args, ok := l.call.Inputs(nil, in)
	if !ok {
		return
	}
	e := Order(l.call.OrderBy).entry(nil, in, args)
	element := row.Value{Text: string(e.key), Num: uint64(e.rowAt), Set: true}
	// This only keeps the list short. result removes the duplicates that a merge adds, or that are spelled differently.
	if isDuplicate := l.call.Distinct && slices.Contains(state[0].Parts(), element); !isDuplicate {
		l.merge(state, row.Row{row.Pack(element)})
	}
}

func (argumentList) merge(state, later row.Row) {
	a := state[0]
	b := later[0]
	if overflows := a.True() || b.True() || len(a.Text)+len(b.Text) > expr.MaxCollectedBytes; overflows {
		state[0] = row.FromBool(true)
	} else {
		state[0] = row.FromText(a.Text + b.Text)
	}
}

func (l argumentList) result(state row.Row) row.Value {
	if overflowed := state[0].True(); overflowed {
		l.tooLarge()
		return row.Value{}
	}
	elements := state[0].Parts()
	collector := l.call.NewCollector()
	seen := map[string]bool{}
	// By the sort keys of ORDER BY. Without one they are empty, and the list keeps its order.
	slices.SortStableFunc(elements, func(a, b row.Value) int { return strings.Compare(a.Text[:a.Num], b.Text[:b.Num]) })
	key := argumentsKey(l.call)
	for _, e := range elements {
		args := row.FromText(e.Text[e.Num:]).Parts()
		if l.call.Distinct {
			distinct := string(key.Append(nil, args))
			if seen[distinct] {
				continue
			}
			seen[distinct] = true
		}
		collector.Add(args)
	}
	return collector.Result()
}

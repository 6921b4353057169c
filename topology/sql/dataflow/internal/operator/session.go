package operator

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// SessionBounds returns an Over.Compute that gives each row the start and the end of its session. No time may be NULL.
func SessionBounds(w *rel.Window) func([]row.Row) ([]row.Row, error) {
	return func(rows []row.Row) ([]row.Row, error) {
		all := make([]row.Row, len(rows))
		for i, r := range rows {
			if ms := r[w.Time]; i == 0 || ms.Num-rows[i-1][w.Time].Num > uint64(w.SizeMs) {
				all[i] = row.Row{row.FromInt(ms.Int()), {}}
			} else {
				all[i] = all[i-1]
			}
			all[i][1] = SessionEnd(w, r[w.Time].Int())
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
// key, as each input row does. It is immutable.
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
		if c.Distinct || len(c.OrderBy) > 0 || c.Merge == nil {
			list := argumentList{c, tooLarge}
			c = expr.Aggregate{Width: 1, Add: list.add, Merge: list.merge, Result: list.result}
		}
		s.calls, s.Width = append(s.calls, c), s.Width+c.Width
	}
	return s
}

func (s *Session) each(visit func(c *expr.Aggregate, from, to int)) {
	at := s.keys
	for i := range s.calls {
		visit(&s.calls[i], at, at+s.calls[i].Width)
		at += s.calls[i].Width
	}
}

// Add adds a row to a state, and returns that.
func (s *Session) Add(state, in row.Row) row.Row {
	if copy(state[:s.keys], in); s.metered {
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
	if !l.call.Distinct || !slices.Contains(state[0].Parts(), element) {
		l.merge(state, row.Row{row.Pack(element)})
	}
}

func (argumentList) merge(state, later row.Row) {
	if a, b := state[0], later[0]; a.True() || b.True() || len(a.Text)+len(b.Text) > expr.MaxCollectedBytes {
		state[0] = row.FromBool(true)
	} else {
		state[0] = row.FromText(a.Text + b.Text)
	}
}

func (l argumentList) result(state row.Row) row.Value {
	if state[0].True() {
		l.tooLarge()
		return row.Value{}
	}
	elements, collector, seen := state[0].Parts(), l.call.NewCollector(), map[string]bool{}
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

package operator

import (
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Join describes a join of two inputs that may change. It is immutable. Index 0 is the left side, and 1 the right.
type Join struct {
	Kind      rel.JoinKind
	Keys      [2]Key
	NullEqual []bool // for each column of the keys
	Widths    [2]int
	// Matches tests the two rows side by side. nil means that equal keys suffice.
	Matches func(row.Row) bool
	// Counts stores with each row how many others it matches. Without it, that follows from whether the other side has the key, which
	// is true only if there is no Matches and nothing expires.
	Counts bool
	// Appends stores a side as a log; see appendToLog. Its rows must be neither retracted nor expired.
	Appends [2]bool
}

// pairs reports whether the output has the columns of both sides.
func (j *Join) pairs() bool { return j.Kind != rel.Semi && j.Kind != rel.Anti }

// tracks reports whether the output depends on which rows of a side have a match.
func (j *Join) tracks(side int) bool {
	return j.Kind == rel.Full || j.Kind != rel.Inner && (j.Kind == rel.Right) == (side == 1)
}

// alone returns what a row contributes to the output apart from its pairs, or nil.
func (j *Join) alone(side int, r row.Row, matches int64) row.Row {
	switch {
	case r == nil, !j.tracks(side), (matches > 0) != (j.Kind == rel.Semi):
		return nil
	case !j.pairs():
		return r
	}
	padded := make(row.Row, j.Widths[0]+j.Widths[1])
	copy(padded[side*j.Widths[0]:], r)
	return padded
}

// JoinSide takes the changes of one input of a Join. Both sides share a store, which has a multiset for each key and side.
type JoinSide struct {
	*Join
	Side int

	own, other multiset
	group      []byte
	scratch    entry
	spare      row.Row // of a pair that is no longer needed
	probed     row.Row // of the other side
	deleted    row.Row // held back, to form an update with the next insert
}

// Apply implements Operator.
func (j *JoinSide) Apply(t *Task, c Change) {
	j.Keys[j.Side].Split(t, c, j.apply)
	t.Emit(Change{Old: j.deleted})
	j.deleted = nil
	clear(j.spare)
	clear(j.probed)
}

func (j *JoinSide) emit(t *Task, c Change) {
	if c.Old != nil {
		t.Emit(Change{Old: j.deleted})
		j.deleted = c.Old
	}
	if c.New != nil {
		t.Emit(Change{Old: j.deleted, New: c.New})
		j.deleted = nil
	}
}

func (j *JoinSide) apply(t *Task, c Change) {
	key := &j.Keys[j.Side]
	for i, column := range key.Columns {
		if !c.Row()[column].Set && !j.NullEqual[i] { // it never matches, so it is not stored
			j.emit(t, Change{Old: j.alone(j.Side, c.Old, 0), New: j.alone(j.Side, c.New, 0)})
			return
		}
	}
	j.group = key.Append(j.group[:0], c.Row())
	j.own.open(t, j.group, j.Side)
	j.other.open(t, j.group, 1-j.Side)
	var matches int64
	if c.Old != nil {
		var known bool
		if matches, known = j.own.add(j.entryOf(c.Old), -1); !known {
			t.Skip(WhyUnknown)
			c.Old = nil
		}
	}
	if !j.Counts && j.tracks(j.Side) && !j.other.empty() {
		matches = 1
	}
	j.emit(t, Change{Old: j.alone(j.Side, c.Old, matches)})
	only := !j.Counts && j.tracks(1-j.Side) && (c.Old == nil || c.New == nil) && j.own.empty()
	if j.Counts || j.pairs() || only {
		matches = j.probe(t, c, only)
	}
	if c.New == nil {
		return
	}
	j.emit(t, Change{New: j.alone(j.Side, c.New, matches)})
	e := j.entryOf(c.New)
	if j.Counts && j.tracks(j.Side) {
		e.matches = matches
	}
	if t.Expires {
		e.timeMs = t.NowMs
	}
	if j.Appends[j.Side] {
		j.own.appendToLog(e)
	} else {
		j.own.add(e, 1)
	}
}

func (j *JoinSide) entryOf(r row.Row) entry {
	j.scratch = Order(nil).entry(j.scratch.key, nil, r)
	return j.scratch
}

// probe emits what a change means for the rows of the other side, and returns how many of them the new row matches. only says that
// the changed row is the only one of its side with the key.
func (j *JoinSide) probe(t *Task, c Change, only bool) (matches int64) {
	side := 1 - j.Side
	visit := func(e *entry) bool {
		r := j.probed
		if r == nil {
			r = make(row.Row, j.Widths[side])
		}
		if t.unpackInto(r, e.key[e.rowAt:]); j.pairs() { // then only copies of it are emitted
			j.probed = r
		}
		pair := Change{Old: j.pair(c.Old, r), New: j.pair(c.New, r)}
		lost, gained := oneIf(pair.Old != nil), oneIf(pair.New != nil)
		matches += gained * e.count
		var before, after int64
		if j.Counts && j.tracks(side) {
			before, after = e.matches, max(e.matches-lost, 0)+gained
			e.matches = after
		} else if only {
			before, after = lost, gained
		}
		var alone Change
		if (before > 0) != (after > 0) {
			alone = Change{Old: j.alone(side, r, before), New: j.alone(side, r, after)}
		}
		if !j.pairs() {
			pair = Change{}
		}
		for n := e.count; n > 0 && t.Err == nil && (pair.Row() != nil || alone.Row() != nil); n-- {
			j.emit(t, Change{Old: alone.Old})
			j.emit(t, pair)
			j.emit(t, Change{New: alone.New})
		}
		if t.ReusesRows && pair.New != nil {
			j.spare = pair.New
		}
		return true
	}
	if j.Appends[side] {
		j.other.eachInLog(visit)
	} else {
		j.other.each(visit)
	}
	return matches
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// pair returns the two rows side by side if they match, and otherwise nil.
func (j *JoinSide) pair(own, other row.Row) row.Row {
	if own == nil {
		return nil
	}
	if j.spare == nil {
		j.spare = make(row.Row, len(own)+len(other))
	}
	both := j.spare
	copy(both[j.Side*len(other):], own)
	copy(both[(1-j.Side)*len(own):], other)
	if j.Matches != nil && !j.Matches(both) {
		return nil
	}
	j.spare = nil
	return both
}

// expire removes single rows, since a key that keeps getting new ones is never idle.
func (j *JoinSide) expire(t *Task, group []byte, _ [][]byte, beforeMs int64) {
	j.own.open(t, group, j.Side).each(func(e *entry) bool {
		if e.timeMs < beforeMs {
			e.count = 0
		}
		return true
	})
}

package operator

import (
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// The general join is a symmetric hash join. Each side stores its rows by their join key. A change of one side updates
// that side's rows, and probes the rows that the other side has under the same key. The output has two kinds of rows:
//
//	a pair           a left and a right row that match; every kind of join but Semi and Anti has them
//	an unpaired row  one row by itself. Left, Right and Full: it has no match, and is padded with NULL.
//	                 Anti: a left row that has no match. Semi: a left row that has one.
//
// So a row's unpaired form appears or goes whenever its number of matches moves between 0 and more.
//
// Example: orders LEFT JOIN customers, where all rows have the key 7.
//
//	input                       output
//	insert order a              insert (a, NULL)
//	insert customer Ann         update (a, NULL) to (a, Ann)
//	update customer Ann to Eve  update (a, Ann) to (a, Eve); a keeps one match, so (a, NULL) does not appear in between
//	delete customer Eve         update (a, Eve) to (a, NULL)
//
// Special cases:
//   - An update that changes the join key is a delete under the old key and an insert under the new one.
//   - A row with a NULL in its key never matches, unless that column is NullEqual. It is not stored, and yields only the
//     unpaired row of a row without a match.
//   - The retraction of a row that is not stored is skipped and counted. STATE_TTL has deleted that row, and with it
//     the knowledge of what it has emitted.
//   - Expiry emits nothing, and leaves the match counts of the other side as they are. So earlier results remain.
//   - Equal rows share one entry with a count, and each of them gets its own output rows.

// Join describes a join of two inputs that may change. It is immutable. Index 0 is the left side, and 1 the right.
type Join struct {
	Kind      rel.JoinKind
	Keys      [2]Key
	NullEqual []bool // for each column of the keys
	Widths    [2]int
	// Matches tests the two rows side by side. nil means that equal keys suffice.
	Matches func(row.Row) bool
	// Counts stores with each row how many others it matches. Without it, a row has a match exactly if the other side has a
	// row with its key. That holds only if there is no Matches and nothing expires.
	Counts bool
	// Appends stores a side as a log; see appendToLog. Its rows must be neither retracted nor expired.
	Appends [2]bool
}

// emitsPairs reports whether the output has the columns of both sides.
func (j *Join) emitsPairs() bool { return j.Kind != rel.Semi && j.Kind != rel.Anti }

// emitsUnpaired reports whether the rows of a side can be in the output by themselves, so that it matters which of them
// have a match.
func (j *Join) emitsUnpaired(side int) bool {
	switch j.Kind {
	case rel.Inner:
		return false
	case rel.Full:
		return true
	case rel.Right:
		return side == 1
	default: // Left, Semi and Anti
		return side == 0
	}
}

// unpairedRow returns what a row with that many matches contributes to the output apart from its pairs, or nil.
// r may be nil.
func (j *Join) unpairedRow(side int, r row.Row, matches int64) row.Row {
	if r == nil || !j.emitsUnpaired(side) {
		return nil
	}
	if j.Kind == rel.Semi {
		if matches > 0 {
			return r
		}
		return nil
	}
	if matches > 0 {
		return nil
	}
	if j.Kind == rel.Anti {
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
	spare      row.Row // the memory of a pair that is no longer needed
	probed     row.Row // the memory into which rows of the other side are decoded
	heldDelete row.Row // see emit
}

// Apply implements Operator.
func (j *JoinSide) Apply(t *Task, c Change) {
	j.Keys[j.Side].Split(t, c, j.apply)
	t.Emit(Change{Old: j.heldDelete})
	j.heldDelete = nil
	clear(j.spare) // the texts of both rows may be large
	clear(j.probed)
}

// emit holds each delete back, so that it forms one update with an insert that follows it. Apply emits the last one.
func (j *JoinSide) emit(t *Task, c Change) {
	if c.Old != nil {
		t.Emit(Change{Old: j.heldDelete})
		j.heldDelete = c.Old
	}
	if c.New != nil {
		t.Emit(Change{Old: j.heldDelete, New: c.New})
		j.heldDelete = nil
	}
}

// apply handles a change whose rows have one key. While it probes, its own side has neither the old row nor the new one.
func (j *JoinSide) apply(t *Task, c Change) {
	if !j.CanMatch(j.Side, c.Row()) {
		j.emit(t, Change{Old: j.unpairedRow(j.Side, c.Old, 0), New: j.unpairedRow(j.Side, c.New, 0)})
		return
	}
	j.group = j.Keys[j.Side].Append(j.group[:0], c.Row())
	j.own.open(t, j.group, j.Side)
	j.other.open(t, j.group, 1-j.Side)

	var matches int64 // of the old row, and after a probe of the new one
	if c.Old != nil {
		var stored bool
		if matches, stored = j.own.add(j.entryOf(c.Old), -1); !stored {
			t.Skip(WhyUnknown)
			c.Old = nil
		}
	}
	if matchesByKey := !j.Counts && j.emitsUnpaired(j.Side); matchesByKey && !j.other.empty() {
		matches = 1 // for both rows; only the difference between none and some matters
	}
	j.emit(t, Change{Old: j.unpairedRow(j.Side, c.Old, matches)})

	// Without counts, the other side's rows gain or lose their match only with this side's first or last row of the key.
	// Any other change of a semi or an anti join then needs no probe.
	otherMatchesByKey := !j.Counts && j.emitsUnpaired(1-j.Side)
	isUpdate := c.Old != nil && c.New != nil
	firstOrLast := otherMatchesByKey && !isUpdate && j.own.empty()
	if needsProbe := j.Counts || j.emitsPairs() || firstOrLast; needsProbe {
		matches = j.probe(t, c, firstOrLast)
	}
	if c.New != nil {
		j.emit(t, Change{New: j.unpairedRow(j.Side, c.New, matches)})
		j.store(t, c.New, matches)
	}
}

func (j *JoinSide) store(t *Task, r row.Row, matches int64) {
	e := j.entryOf(r)
	if j.Counts && j.emitsUnpaired(j.Side) {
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

// entryOf returns an entry without a sort key, which is valid until the next call.
func (j *JoinSide) entryOf(r row.Row) entry {
	j.scratch = Order(nil).entry(j.scratch.key, nil, r)
	return j.scratch
}

// probe emits what a change means for the rows of the other side, and returns how many of them the new row matches.
// firstOrLast says that the change adds its side's first row with the key, or removes the last.
func (j *JoinSide) probe(t *Task, c Change, firstOrLast bool) (matches int64) {
	side := 1 - j.Side
	visit := func(e *entry) bool {
		r := j.probed
		if r == nil {
			r = make(row.Row, j.Widths[side])
		}
		t.unpackInto(r, e.key[e.rowAt:])
		if j.emitsPairs() { // then only copies of r are emitted, so the next entry can reuse it
			j.probed = r
		}
		pair := Change{Old: j.pair(c.Old, r), New: j.pair(c.New, r)}
		lost := oneIf(pair.Old != nil)
		gained := oneIf(pair.New != nil)
		matches += gained * e.count

		var before, after int64 // the matches of r; both stay 0 where its unpaired row cannot change
		if j.Counts && j.emitsUnpaired(side) {
			before = e.matches
			after = max(e.matches-lost, 0) + gained
			e.matches = after
		} else if firstOrLast {
			before = lost
			after = gained
		}
		wasMatched := before > 0
		isMatched := after > 0
		var unpaired Change
		if wasMatched != isMatched {
			unpaired = Change{Old: j.unpairedRow(side, r, before), New: j.unpairedRow(side, r, after)}
		}
		if !j.emitsPairs() {
			pair = Change{}
		}

		hasOutput := pair.Row() != nil || unpaired.Row() != nil
		for n := e.count; hasOutput && n > 0 && t.Err == nil; n-- {
			// In this order a padded row and the pair that replaces it, or the reverse, form one update.
			j.emit(t, Change{Old: unpaired.Old})
			j.emit(t, pair)
			j.emit(t, Change{New: unpaired.New})
		}
		if t.ReusesRows && pair.New != nil { // not pair.Old, which may still be held back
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

// pair returns the two rows, left before right, if they match, and otherwise nil. Rows that do not match leave their
// memory to the next call.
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

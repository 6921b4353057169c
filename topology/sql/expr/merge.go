package expr

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// The functions here merge the state of later rows into another state of the same aggregate, as when two sessions join.

// mergeCounts merges states that consist of width counters.
func mergeCounts(width int) func(state, later row.Row) {
	return func(state, later row.Row) {
		for i := range width {
			increase(&state[i], later[i].Int())
		}
	}
}

func mergeSums(k row.Kind) func(state, later row.Row) {
	return func(state, later row.Row) {
		switch increase(&state[0], later[0].Int()); k {
		case row.Double:
			changeDoubleSum(state[1:], later[1], 1)
			changeDoubleSum(state[1:], later[2], 1)
		case row.Decimal:
			changeDecimalSum(state[1:], later[1], 1)
		default:
			changeWholeSum(state[1:], later[1], 1)
			increase(&state[2], later[2].Int())
		}
	}
}

// mergeDeviations is Chan's parallel form of Welford's algorithm.
func mergeDeviations(state, later row.Row) {
	if later[0].Int() == 0 {
		return
	}
	count := float64(state[0].Int())
	increase(&state[0], later[0].Int())
	distance := later[1].Float() - state[1].Float()
	move := float64(distance * (float64(later[0].Int()) / float64(state[0].Int())))
	state[1] = row.FromFloat(state[1].Float() + move)
	state[2] = row.FromFloat(state[2].Float() + later[2].Float() + float64(count*distance*move))
}

func mergeDistinct(state, later row.Row) {
	other := [2]row.Value(later)
	if other[0].Int() > state[0].Int() {
		other, state[0], state[1] = [2]row.Value(state), other[0], other[1]
	}
	if other[0].Int() <= MaxExactDistinct {
		for rest := []byte(other[1].Text); len(rest) >= hashBytes; rest = rest[hashBytes:] {
			addDistinct(state, binary.BigEndian.Uint64(rest))
		}
		return
	}
	sketch := []byte(state[1].Text)
	for i := range min(len(sketch), len(other[1].Text)) {
		sketch[i] = max(sketch[i], other[1].Text[i])
	}
	setSketch(state, sketch)
}

func mergeCollections(add func(collection, row.Value)) func(state, later row.Row) {
	return func(state, later row.Row) {
		for _, v := range parts(later[1].Text) {
			add(collection(state), v)
		}
	}
}

func (o byOrigin) merge(state, later row.Row) {
	for _, p := range unpackOriginEntries(later[0].Text) {
		o.insert(state, p)
	}
}

package expr

import (
	"encoding/binary"
	"math"
	"math/bits"
	"sort"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// MaxExactDistinct is the number of values up to which COUNT_DISTINCT is exact. Larger counts are estimated, with a standard
// error of 1.2%.
const MaxExactDistinct = 1024

const (
	hashBytes    = 8
	registerBits = 13
	registers    = 1 << registerBits
	maxRank      = 64 - registerBits + 1
)

// countDistinct keeps the result and at most 8 KiB of state. Up to MaxExactDistinct values, the state is their hashes, sorted and
// big-endian. Above that it is the registers of a HyperLogLog, one byte each. Neither depends on the order of the rows.
func countDistinct(c *call) accumulator {
	same := canonical(c.args[0].Type)
	a := counting(c)
	a.width, a.remove, a.merge = 2, nil, mergeDistinct
	a.add = func(state row.Row, v row.Value) { addDistinct(state, stableHash(same.on(v))) }
	return a
}

func addDistinct(state row.Row, h uint64) {
	if state[0].Int() <= MaxExactDistinct {
		addHash(state, h)
	} else if i, rank := register(h); len(state[1].Text) == registers && state[1].Text[i] < rank {
		sketch := []byte(state[1].Text)
		sketch[i] = rank
		setSketch(state, sketch)
	}
}

func addHash(state row.Row, h uint64) {
	var key [hashBytes]byte
	binary.BigEndian.PutUint64(key[:], h)
	hashes := state[1].Text
	n := len(hashes) / hashBytes
	at := hashBytes * sort.Search(n, func(i int) bool { return hashes[i*hashBytes:][:hashBytes] >= string(key[:]) })
	if at < n*hashBytes && hashes[at:][:hashBytes] == string(key[:]) {
		return
	}
	hashes = hashes[:at] + string(key[:]) + hashes[at:]
	if n < MaxExactDistinct {
		state[0], state[1] = row.FromInt(int64(n+1)), row.FromText(hashes)
		return
	}
	sketch := make([]byte, registers)
	for rest := []byte(hashes); len(rest) >= hashBytes; rest = rest[hashBytes:] {
		i, rank := register(binary.BigEndian.Uint64(rest))
		sketch[i] = max(sketch[i], rank)
	}
	setSketch(state, sketch)
}

func register(h uint64) (i int, rank byte) {
	return int(h >> (64 - registerBits)), byte(min(bits.LeadingZeros64(h<<registerBits)+1, maxRank))
}

// setSketch estimates as Ertl's "New cardinality estimation algorithms for HyperLogLog sketches" does, which needs no table of
// corrections. Its term for full registers is left out: a hash of 64 bits does not fill them.
func setSketch(state row.Row, sketch []byte) {
	var ofRank [256]int
	for _, rank := range sketch {
		ofRank[rank]++
	}
	sum := 0.0
	for rank := maxRank; rank > 0; rank-- {
		sum = (sum + float64(ofRank[rank])) / 2
	}
	empty := float64(ofRank[0]) / registers
	sigma := empty
	for weight := 1.0; empty > 0 && empty < 1; weight *= 2 {
		empty *= empty
		sigma += empty * weight
	}
	estimate := math.Round(registers * registers / (2 * math.Ln2) / (sum + registers*sigma))
	state[0], state[1] = row.FromInt(int64(min(max(estimate, MaxExactDistinct+1), 1<<62))), row.FromText(string(sketch))
}

// stableHash combines FNV-1a of the text with the number, each mixed as in SplitMix64. It is stored, so it never changes.
func stableHash(v row.Value) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(v.Text) {
		h = (h ^ uint64(v.Text[i])) * 1099511628211
	}
	return stir(stir(h) + v.Num)
}

func stir(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

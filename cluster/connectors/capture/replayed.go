package capture

// A slice holds, for the keys whose hashes lie in one range, the hash of the table's row and the hash of the row that the topic's
// records leave. When it is full it lowers the end of its range, and a later pass takes the rest.
//
//	key   table  topic
//	1     a7     a7     equal
//	2     c3     5e     different
//	3     90     -      missing
//	4     -      1b     surplus
//	5     44     d2     ignored, if a record for the key was written while the table was read
//
// A table without a key is a multiset: the hash of a row is its key, and the two sides count how often they have it.

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// slice is a range of key hashes, from first up to and including last.
type slice struct {
	first, last uint64
	capacity    int
	rows        map[uint64]comparedRow
	large       map[uint64][]hashedField // by key; nil unless updates leave out unchanged values
	largeFields int                      // in large; each counts like a row
	only        map[uint64]bool          // if not nil, the only keys that it takes
}

// comparedRow is what both sides have for one key.
type comparedRow struct {
	table, topic uint64 // 0: no row
	order        uint64 // of the topic's record, among the key's records in other partitions
	partition    record.Partition
	flags        rowFlags
}

type rowFlags uint16

const (
	rowChanged   rowFlags = 1 << iota // it has a record from the time of the comparison
	rowRepeated                       // several rows of the table have the key
	rowMoved                          // it has records in several partitions
	rowCounted                        // it has no key
	rowRecorded                       // the topic has a record; the remaining flags describe the latest one
	rowDisplaced                      // see capturestate.Replayed
	rowPartial                        // it leaves out unchanged values
	rowUnknown                        // the topic does not tell the whole row
	rowOfOther                        // it was captured from another table
	rowOfAnyone                       // it may have another writer

	lastingFlags = rowChanged | rowRepeated | rowMoved | rowCounted
)

func (r comparedRow) is(f rowFlags) bool { return r.flags&f != 0 }

func newSlice(first uint64, capacity int) *slice {
	return &slice{first: first, last: math.MaxUint64, capacity: capacity, rows: map[uint64]comparedRow{}}
}

func (s *slice) takes(key uint64) bool {
	return key >= s.first && key <= s.last && (s.only == nil || s.only[key])
}

// put stores a row whose key the slice takes.
func (s *slice) put(key uint64, r comparedRow) {
	s.rows[key] = r
	for len(s.rows)+s.largeFields > s.capacity && len(s.rows) > 1 {
		s.last -= max(1, (s.last-s.first)/8)
		for key := range s.rows {
			if key > s.last {
				s.setLarge(key, nil)
				delete(s.rows, key)
			}
		}
	}
}

func (s *slice) setLarge(key uint64, fields []hashedField) {
	if s.large == nil {
		return
	}
	s.largeFields += len(fields) - len(s.large[key])
	if s.large[key] = fields; fields == nil {
		delete(s.large, key)
	}
}

// addTableRow takes the record that a snapshot would write for a row.
func (s *slice) addTableRow(r *connect.Record) {
	row, _ := change.Row(r.Value)
	keyless, key := r.Key.Tree == nil, hashValue(r.Key, nil)
	if keyless {
		key = hashValue(row, nil)
	}
	if !s.takes(key) {
		return
	}
	c := s.rows[key]
	switch {
	case keyless:
		c.table++
		c.flags |= rowCounted
	case c.table != 0:
		c.flags |= rowRepeated
	default:
		row, _ = change.Available(row) // as for the topic, in case a value reads like the placeholder
		c.table = hashValue(row, nil) | 1
	}
	s.put(key, c)
}

// replay adds a topic's records to a slice. It takes partition 0 first, which has the truncations and the rows without a key.
type replay struct {
	*slice
	name               Name
	connector, history string
	shared             bool                    // other tables of the connector lead to the topic
	compared           func(field string) bool // is false for a dropped column
	began              []record.Offset         // the topic's ends before the table was read

	truncation *truncation // the latest
	illegible  bool        // a record after it cannot be decoded
	// whole has the partitions that lack no record after it, even if they are trimmed.
	whole map[record.Partition]bool
}

type truncation struct {
	recordOrigin
	ends   []record.Offset // see capturestate.Ends
	recent bool
}

// recordOrigin says who has written a record, and when.
type recordOrigin struct {
	origin.Sequence
	flags rowFlags // rowOfOther, rowOfAnyone or none
	// current means that the Sequence is of this connector's present log. A connector that starts over may read another one.
	current bool
	earlier bool // it is from before that start
}

// originOf takes the table from the record's value, if that is decoded.
func (p *replay) originOf(r *connect.Record) (o recordOrigin) {
	var captured bool
	o.Sequence, captured = origin.Captured(r.Headers)
	ours := captured && string(o.Source) == p.connector
	c, _ := change.Of(r.Value)
	table, named := c.Source.Field("table")
	space, hasSchema := c.Source.Field("schema")
	if !hasSchema {
		space, _ = c.Source.Field("db")
	}
	switch {
	case !captured, ours && !named && p.shared:
		o.flags = rowOfAnyone
	case !ours, named && (table.Tree != p.name.Table || space.Tree != p.name.Space):
		o.flags = rowOfOther
	}
	for _, h := range r.Headers {
		o.earlier = o.earlier || ours && o.flags == 0 && h.Key == origin.HeaderHistory && string(h.Value) != p.history
	}
	o.current = ours && !o.earlier
	return o
}

// order rises along the log. A snapshot precedes the transaction at its position.
func (o recordOrigin) order() uint64 {
	switch {
	case !o.current:
		return 0
	case o.Snapshot:
		return 2 * o.At[0]
	}
	return 2*o.At[0] + 1
}

// removes reports whether a record of another partition than 0 is older than the truncation.
func (t *truncation) removes(place connect.Place, o recordOrigin) bool {
	if n := int(place.Number); n < len(t.ends) && place.Offset < t.ends[n] {
		return true
	}
	return t.current && (o.earlier || o.current && o.At.Compare(t.At) < 0)
}

func (p *replay) apply(r *capturestate.Replayed) {
	n, keyless, key := r.Place.Number, r.Key.Tree == nil, hashValue(r.Key, nil)
	t := p.truncation
	if t != nil && int(n) < len(t.ends) && r.Place.Offset <= t.ends[n] {
		p.whole[n] = true
	}
	if !keyless && !p.takes(key) {
		return
	}
	r.DecodeValue()
	o, recent := p.originOf(&r.Record), int(n) >= len(p.began) || r.Place.Offset >= p.began[n]
	switch c, _ := change.Of(r.Value); {
	case n > 0 && t != nil && t.removes(r.Place, o):
		p.whole[n] = true
	case r.Bad != nil:
		p.illegible = true
	case c.Op == change.OpTruncate:
		p.truncate(&truncation{o, capturestate.Ends(r.Headers), recent})
	case !keyless:
		p.replace(key, r, o, recent)
	case o.flags != rowOfOther:
		if row, deleted := change.Row(r.Value); !deleted {
			p.count(row, 1, o, recent)
		}
		p.count(c.Before, math.MaxUint64, o, recent) // which subtracts one
	}
}

func (p *replay) truncate(t *truncation) {
	p.truncation, p.illegible, p.whole = t, false, map[record.Partition]bool{0: true}
	for key, c := range p.rows {
		p.setLarge(key, nil)
		p.rows[key] = comparedRow{table: c.table, flags: c.flags & lastingFlags}
	}
	maps.DeleteFunc(p.rows, func(_ uint64, c comparedRow) bool { return c.table == 0 })
}

// count changes the number of equal rows without a key.
func (p *replay) count(row data.Value, by uint64, o recordOrigin, recent bool) {
	key := hashValue(row, p.compared)
	if row.Tree == nil || !p.takes(key) {
		return
	}
	c := p.rows[key]
	c.topic += by
	if c.flags |= rowCounted | o.flags; recent {
		c.flags |= rowChanged
	}
	p.put(key, c)
}

// replace makes a record the latest of its key, unless another partition has a later one.
func (p *replay) replace(key uint64, r *capturestate.Replayed, o recordOrigin, recent bool) {
	c := p.rows[key]
	if recent {
		c.flags |= rowChanged
	}
	elsewhere := c.is(rowRecorded) && c.partition != r.Place.Number
	if elsewhere {
		c.flags |= rowMoved
	}
	if elsewhere && c.order > o.order() {
		p.put(key, c)
		return
	}
	row := hashRecord(&r.Record, p.compared, p.large[key])
	c.flags = c.flags&lastingFlags | rowRecorded | o.flags | row.flags
	if elsewhere && c.order == o.order() {
		c.flags |= rowUnknown
	}
	if r.Displaced {
		c.flags |= rowDisplaced
	}
	c.topic, c.order, c.partition = row.hash, o.order(), r.Place.Number
	p.setLarge(key, row.large)
	p.put(key, c)
}

// lacks reports whether a partition has lost records that are later than the last truncation.
func (p *replay) lacks(trimmed []bool, n int) bool {
	return n < len(trimmed) && trimmed[n] && !p.whole[record.Partition(n)]
}

func (p *replay) anyLacks(trimmed []bool) bool {
	for n := range trimmed {
		if p.lacks(trimmed, n) {
			return true
		}
	}
	return false
}

// doubt returns why the two sides of a key may disagree although capture has missed nothing, or "".
func (p *replay) doubt(c comparedRow, trimmed []bool) string {
	// The deleted records may have had a row, a later record of a key that has moved, or a truncation.
	mayBeDeleted := !c.is(rowRecorded) || c.is(rowDisplaced|rowMoved) || c.partition > 0 && c.table == 0 && p.lacks(trimmed, 0)
	truncatedByOther := p.truncation != nil && p.truncation.flags != 0 && !c.is(rowRecorded)
	switch {
	case c.is(rowRepeated):
		return "several of its rows have the same key in the topic"
	case c.is(rowOfOther | rowOfAnyone), truncatedByOther:
		return "it shares its topic with another table or writer"
	case p.illegible:
		return "the converters cannot read some records of its topic"
	case p.anyLacks(trimmed) && mayBeDeleted:
		return "retention or a trim has deleted records of its topic"
	case c.is(rowUnknown), c.is(rowPartial) && c.is(rowMoved):
		return "its topic lacks large values that an update has left out, or the order of a key's records"
	}
	return ""
}

// findings counts the keys of a table that are not equal. It is stored.
type findings struct {
	Missing   int64  `json:"missing,omitempty"`
	Surplus   int64  `json:"surplus,omitempty"`
	Different int64  `json:"different,omitempty"`
	Doubt     string `json:"doubt,omitempty"` // why other keys cannot be compared
	// Sample has the lowest fingerprints of the differences, ascending.
	Sample []uint32 `json:"sample,omitempty"`
	// Incomplete means that an earlier difference may be out of sight: views keep the rows of deleted records, and a recent record need
	// not replace a whole row.
	Incomplete bool `json:"incomplete,omitempty"`
}

// maxSample bounds findings.Sample.
const maxSample = 100

func (f findings) differs() bool { return f.Missing+f.Surplus+f.Different > 0 }

// plus adds the findings for other keys.
func (f findings) plus(g findings) findings {
	return findings{
		Missing: f.Missing + g.Missing, Surplus: f.Surplus + g.Surplus, Different: f.Different + g.Different, Doubt: max(f.Doubt, g.Doubt),
		Sample: lowest(slices.Concat(f.Sample, g.Sample)), Incomplete: f.Incomplete || g.Incomplete,
	}
}

func lowest(fingerprints []uint32) []uint32 {
	slices.Sort(fingerprints)
	return slices.Clone(fingerprints[:min(len(fingerprints), maxSample)])
}

// exceeds reports whether f has a difference that known lacks. Beyond a full sample, only the counts tell.
func (f findings) exceeds(known findings) bool {
	unknown := func(fingerprint uint32) bool {
		place, found := slices.BinarySearch(known.Sample, fingerprint)
		return !found && place < maxSample
	}
	return f.Missing > known.Missing || f.Surplus > known.Surplus || f.Different > known.Different || slices.ContainsFunc(f.Sample, unknown)
}

// judge returns the findings, and the keys that are not equal.
func (p *replay) judge(trimmed []bool) (f findings, suspects map[uint64]bool) {
	suspects, f.Incomplete = map[uint64]bool{}, p.anyLacks(trimmed)
	for key, c := range p.rows {
		equal, unrelated := c.table == c.topic && !c.is(rowRepeated), c.table == 0 && c.is(rowOfOther)
		if equal || unrelated {
			continue
		}
		if c.is(rowChanged) {
			f.Incomplete = f.Incomplete || c.is(rowCounted|rowPartial|rowUnknown)
			continue
		}
		suspects[key] = true
		surplus := int64(c.topic - c.table) // of a table without a key
		switch doubt := p.doubt(c, trimmed); {
		case doubt != "":
			f.Doubt = max(f.Doubt, doubt) // independent of the map's order
			continue
		case c.is(rowCounted):
			f.Missing, f.Surplus = f.Missing+max(0, -surplus), f.Surplus+max(0, surplus)
		case c.topic == 0:
			f.Missing++
		case c.table == 0:
			f.Surplus++
		default:
			f.Different++
		}
		// The hash of a row is a sum over its fields, so those on which both sides agree cancel out.
		f.Sample = append(f.Sample, uint32((key+c.topic-c.table)>>32))
	}
	f.Sample = lowest(f.Sample)
	return f, suspects
}

type hashedRow struct {
	hash  uint64        // 0: deleted
	large []hashedField // that a later update may leave out
	flags rowFlags      // rowPartial and rowUnknown
}

type hashedField struct {
	name string
	hash uint64
}

// largeBytes is well below the size at which PostgreSQL usually stores a value out of line.
const largeBytes = 128

// hashRecord takes the unchanged TOAST values, which an update lacks, from the key's earlier row.
func hashRecord(r *connect.Record, compared func(string) bool, earlier []hashedField) (h hashedRow) {
	whole, deleted := change.Row(r.Value)
	if deleted {
		return h
	}
	row, _ := change.Available(whole)
	exact, _ := change.ExactOf(r.Headers) // without it, a value that was left out counts as null
	leftOut := func(name string) bool { return exact.After[name].Text == change.Unavailable }
	sum := sumFields(row, func(name string) bool { return compared(name) && !leftOut(name) }, func(f hashedField) {
		h.large = append(h.large, hashedField{strings.Clone(f.name), f.hash})
	})
	lacking := map[string]bool{}
	members, _ := whole.Tree.(data.Object)
	for _, m := range members {
		if _, sent := row.Field(m.Name); !sent {
			lacking[m.Name] = true
		}
	}
	for name := range exact.After {
		if leftOut(name) {
			lacking[name] = true
		}
	}
	for _, f := range earlier {
		if lacking[f.name] {
			delete(lacking, f.name)
			sum, h.large, h.flags = sum+f.hash, append(h.large, f), h.flags|rowPartial
		}
	}
	if len(lacking) > 0 {
		h.flags |= rowUnknown
	}
	h.hash = sum | 1
	return h
}

func hashValue(v data.Value, compared func(string) bool) uint64 {
	return sumFields(v, compared, func(hashedField) {})
}

// sumFields ignores the order of fields, and nulls, since earlier records lack a column that was added later. compared may be nil.
func sumFields(v data.Value, compared func(string) bool, large func(hashedField)) (sum uint64) {
	members, isObject := v.Tree.(data.Object)
	if !isObject {
		return hashOf(Row{data.AppendJSON(nil, v)})[0]
	}
	var text []byte
	for i, m := range members {
		if m.Value == nil || compared != nil && !compared(m.Name) {
			continue
		}
		text = data.AppendJSON(text[:0], v.Member(i))
		hash := hashOf(Row{[]byte(m.Name), text})[0]
		if sum += hash; len(text) >= largeBytes {
			large(hashedField{m.Name, hash})
		}
	}
	return sum
}

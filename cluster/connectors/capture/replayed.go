package capture

// A slice holds, for the keys of one spill (see comparison_spill.go), the hash of the table's row and the hash of the row that the
// topic's records leave.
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
	"math"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// slice is as many keys as fit into memory.
type slice struct {
	capacity     int
	truncations  uint64 // in the whole topic
	onlySuspects bool   // it takes no key but those of suspectKey entries, which come first

	rows        map[uint64]comparedRow
	large       map[uint64][]hashedField // by key
	largeFields int                      // in large; each counts like a row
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
	rowIllegible                      // the value of one of its records cannot be decoded
	rowRecorded                       // the topic has a record; the remaining flags describe the latest one
	rowDisplaced                      // see capturestate.Replayed
	rowDeleted                        // it deletes the row
	rowPartial                        // it leaves out unchanged values
	rowUnknown                        // the topic does not tell the whole row
	rowOfOther                        // it was captured from another table
	rowOfAnyone                       // it may have another writer

	lastingFlags = rowChanged | rowRepeated | rowMoved | rowCounted | rowIllegible
)

func (r comparedRow) is(f rowFlags) bool { return r.flags&f != 0 }

func (s *slice) size() int { return len(s.rows) + s.largeFields }

func (s *slice) reset() {
	s.rows, s.large, s.largeFields = map[uint64]comparedRow{}, map[uint64][]hashedField{}, 0
}

// add takes the next entry of a key. Error: errSliceFull.
func (s *slice) add(e entry) error {
	c, known := s.rows[e.key]
	if s.onlySuspects && !known && e.kind != suspectKey {
		return nil
	}
	switch {
	case e.kind == suspectKey:
	case e.kind == countedRow:
		c.table++
		c.flags |= rowCounted
	case e.kind == keyedRow && c.table != 0:
		c.flags |= rowRepeated
	case e.kind == keyedRow:
		c.table = e.hash
	case e.truncations < s.truncations: // a later truncation has removed the record's row
		c.flags |= e.flags & rowChanged
	case e.kind == illegibleRecord:
		c.flags |= rowIllegible
	case e.kind == countedRecord:
		c.topic += e.hash
		c.flags |= rowCounted | e.flags
	default:
		c = s.replace(c, e)
	}
	if s.rows[e.key] = c; s.size() > s.capacity && len(s.rows) > 1 { // one key cannot be split
		return errSliceFull
	}
	return nil
}

// replace makes a record the latest of its key, unless another partition has a later one.
func (s *slice) replace(c comparedRow, e entry) comparedRow {
	c.flags |= e.flags & rowChanged
	elsewhere := c.is(rowRecorded) && c.partition != e.partition
	if elsewhere {
		c.flags |= rowMoved
	}
	if elsewhere && c.order > e.order {
		return c
	}
	row := e.completed(s.large[e.key])
	c.flags = c.flags&lastingFlags | rowRecorded | row.flags
	if elsewhere && c.order == e.order {
		c.flags |= rowUnknown
	}
	c.topic, c.order, c.partition = row.hash, e.order, e.partition
	s.largeFields += len(row.large) - len(s.large[e.key])
	if s.large[e.key] = row.large; row.large == nil {
		delete(s.large, e.key)
	}
	return c
}

// tableEntry takes the record that a snapshot would write for a row.
func tableEntry(r *connect.Record) entry {
	row, _ := change.Row(r.Value)
	if r.Key.Tree == nil {
		return entry{kind: countedRow, key: hashValue(row, nil)}
	}
	row, _ = change.Available(row) // as for the topic, in case a value reads like the placeholder
	return entry{kind: keyedRow, key: hashValue(r.Key, nil), hashedRow: hashedRow{hash: hashValue(row, nil) | 1}}
}

// replay adds a topic's records to a spill. It takes partition 0 first, which has the truncations and the rows without a key.
type replay struct {
	entries            *spill
	partial            bool // updates leave out unchanged large values
	name               Name
	connector, history string
	shared             bool                    // other tables of the connector lead to the topic
	compared           func(field string) bool // is false for a dropped column
	began              []record.Offset         // the topic's ends before the table was read

	truncation  *truncation // the latest
	truncations uint64
	illegible   bool // a record after the latest cannot be decoded, and has no key that can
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

func (p *replay) apply(r *capturestate.Replayed) error {
	n, keyless, t := r.Place.Number, r.Key.Tree == nil, p.truncation
	if t != nil && int(n) < len(t.ends) && r.Place.Offset <= t.ends[n] {
		p.whole[n] = true
	}
	r.DecodeValue()
	o, recent := p.originOf(&r.Record), int(n) >= len(p.began) || r.Place.Offset >= p.began[n]
	e := entry{key: hashValue(r.Key, nil), order: o.order(), partition: n, truncations: p.truncations}
	if e.flags = o.flags; recent {
		e.flags |= rowChanged
	}
	switch c, _ := change.Of(r.Value); {
	case n > 0 && t != nil && t.removes(r.Place, o):
		p.whole[n] = true
	case r.Bad != nil && keyless:
		p.illegible = true
	case r.Bad != nil:
		e.kind = illegibleRecord
		return p.entries.add(e)
	case c.Op == change.OpTruncate:
		p.truncation, p.illegible, p.whole = &truncation{o, capturestate.Ends(r.Headers), recent}, false, map[record.Partition]bool{0: true}
		p.truncations++
	case !keyless:
		return p.addKeyed(e, r)
	case o.flags != rowOfOther:
		if row, deleted := change.Row(r.Value); !deleted {
			if err := p.count(e, row, 1); err != nil {
				return err
			}
		}
		return p.count(e, c.Before, math.MaxUint64) // which subtracts one
	}
	return nil
}

// count changes the number of equal rows without a key.
func (p *replay) count(e entry, row data.Value, by uint64) error {
	if row.Tree == nil {
		return nil
	}
	e.kind, e.key, e.hash = countedRecord, hashValue(row, p.compared), by
	return p.entries.add(e)
}

func (p *replay) addKeyed(e entry, r *capturestate.Replayed) error {
	row := hashRecord(&r.Record, p.compared)
	e.kind, e.hash, e.lacking, e.flags = keyedRecord, row.hash, row.lacking, e.flags|row.flags
	if p.partial {
		e.large = row.large
	}
	if r.Displaced {
		e.flags |= rowDisplaced
	}
	return p.entries.add(e)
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
	case p.illegible, c.is(rowIllegible):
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

// judge returns the findings for a slice, and passes on the keys that are not equal.
func (p *replay) judge(keys *slice, trimmed []bool, suspect func(key uint64) error) (f findings, _ error) {
	f.Incomplete = p.anyLacks(trimmed)
	for key, c := range keys.rows {
		equal, unrelated := c.table == c.topic && !c.is(rowRepeated), c.table == 0 && c.is(rowOfOther)
		if equal || unrelated {
			continue
		}
		if c.is(rowChanged) {
			f.Incomplete = f.Incomplete || c.is(rowCounted|rowPartial|rowUnknown)
			continue
		}
		if err := suspect(key); err != nil {
			return f, err
		}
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
	return f, nil
}

type hashedRow struct {
	hash    uint64        // the sum over its fields
	large   []hashedField // that a later update may leave out
	lacking []uint64      // the names of the fields that the record leaves out
	flags   rowFlags
}

type hashedField struct{ name, hash uint64 }

func hashName(name string) uint64 { return hashOf(Row{[]byte(name)})[0] }

// largeBytes is well below the size at which PostgreSQL usually stores a value out of line.
const largeBytes = 128

func hashRecord(r *connect.Record, compared func(string) bool) (h hashedRow) {
	whole, deleted := change.Row(r.Value)
	if deleted {
		return hashedRow{flags: rowDeleted}
	}
	row, _ := change.Available(whole)
	exact, _ := change.ExactOf(r.Headers) // without it, a value that was left out counts as null
	leftOut := func(name string) bool { return exact.After[name].Text == change.Unavailable }
	h.hash = sumFields(row, func(name string) bool { return compared(name) && !leftOut(name) }, func(f hashedField) {
		h.large = append(h.large, f)
	})
	members, _ := whole.Tree.(data.Object)
	for _, m := range members {
		if _, sent := row.Field(m.Name); !sent && !leftOut(m.Name) {
			h.lacking = append(h.lacking, hashName(m.Name))
		}
	}
	for name := range exact.After {
		if leftOut(name) {
			h.lacking = append(h.lacking, hashName(name))
		}
	}
	return h
}

// completed takes the unchanged TOAST values, which an update lacks, from the key's earlier row. Only a deleted row gets the hash 0.
func (h hashedRow) completed(earlier []hashedField) hashedRow {
	for _, name := range h.lacking {
		if i := slices.IndexFunc(earlier, func(f hashedField) bool { return f.name == name }); i >= 0 {
			h.hash, h.large, h.flags = h.hash+earlier[i].hash, append(h.large, earlier[i]), h.flags|rowPartial
		} else {
			h.flags |= rowUnknown
		}
	}
	if h.flags&rowDeleted == 0 {
		h.hash |= 1
	}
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
			large(hashedField{hashName(m.Name), hash})
		}
	}
	return sum
}

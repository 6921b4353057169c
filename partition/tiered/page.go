package tiered

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// PageEntries is how many entries a page holds. A list keeps about twice as many of each level in memory.
const PageEntries = 32

// A page is its magic, a version, its random id, the entries, and a CRC-32C of all that.
const (
	pageMagic   = "MSPG"
	pageVersion = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewPage encodes adjacent entries of one level as an object, and returns the entry that stands for them. It sets the base and
// the level of the name.
func NewPage(n Name, entries []Segment) (page Segment, object []byte) {
	object = appendSegments(append(appendNumbers([]byte(pageMagic), pageVersion), n.ID[:]...), entries)
	object = binary.BigEndian.AppendUint32(object, crc32.Checksum(object, castagnoli))
	n.Base, n.Level = entries[0].Base, entries[0].Level+1
	page = Segment{Name: n, End: entries[len(entries)-1].End, Size: int64(len(object)), MaxTimestampMs: -1}
	page.bytes, page.count = SizeOf(entries)
	for _, s := range entries {
		page.MaxTimestampMs, page.AppendTimeMs = max(page.MaxTimestampMs, s.MaxTimestampMs), max(page.AppendTimeMs, s.AppendTimeMs)
	}
	return page, object
}

// DecodePage verifies the whole object of a page, and returns its entries. Error: fault.CorruptRecord, which names the object.
func DecodePage(page Segment, object []byte) ([]Segment, error) {
	body := len(object) - crc32.Size
	if body < len(pageMagic) || string(object[:len(pageMagic)]) != pageMagic ||
		binary.BigEndian.Uint32(object[body:]) != crc32.Checksum(object[:body], castagnoli) {
		return nil, fault.New(fault.CorruptRecord, "object %s is damaged: it is no page of remote segments with a valid checksum", page.Key())
	}
	d := decoder{rest: object[len(pageMagic):body]}
	if v := d.number(); v != pageVersion {
		return nil, fault.New(fault.CorruptRecord, "object %s has version %d, this build reads %d", page.Key(), v, pageVersion)
	}
	id, entries := d.id(), d.segments()
	if !d.done() || id != page.ID || len(entries) == 0 || entries[0].Base != page.Base || entries[len(entries)-1].End < page.End ||
		slices.ContainsFunc(entries, func(s Segment) bool { return s.Level >= page.Level }) {
		return nil, fault.New(fault.CorruptRecord, "object %s does not list the segments of offsets [%d, %d)", page.Key(), page.Base, page.End)
	}
	return before(entries, page.End), nil
}

// before returns the entries for the offsets below o, which is where a segment begins. A page that reaches further is shortened.
func before(entries []Segment, o record.Offset) []Segment {
	n := len(entries) - len(After(entries, o))
	if n == len(entries) || entries[n].Base >= o || !entries[n].IsPage() {
		return entries[:n:n]
	}
	page := entries[n]
	page.End = o
	return append(entries[:n:n], page)
}

// Foldable returns perPage entries that should become a page, or none. It spares both ends of the list: retention works on the
// oldest entries, and would unfold their page at once; local retention and most readers use the newest.
func Foldable(entries []Segment, perPage int) []Segment {
	for from, to := 0, 0; from < len(entries); from = to {
		for to < len(entries) && entries[to].Level == entries[from].Level {
			to++
		}
		if from == 0 || entries[from-1].Level < entries[from].Level {
			from += perPage
		}
		if to-from >= perPage+perPage/4 {
			return entries[from : from+perPage]
		}
	}
	return nil
}

// Restored returns the list of a partition that is restored from a backup, whose local log begins where the segments end. They are
// adjacent, with term and revision 0. put stores a page; the same segments give the same pages. Errors: those of put,
// fault.CorruptRecord for segments with a gap or without the offset start.
func Restored(start record.Offset, segments []Segment, put func(key string, object []byte) error) (*List, error) {
	l := &List{Start: start, Segments: After(segments, start), Enabled: true, Revision: 1}
	if l.Local = l.End(); !l.valid() {
		return nil, fault.New(fault.CorruptRecord, "%d remote segments do not cover the offsets from %d on", len(segments), start)
	}
	var folded []Segment
	for _, s := range l.Segments {
		folded = append(folded, s)
		if run := Foldable(folded, PageEntries); run != nil {
			page, object := NewPage(Name{Dir: s.Dir, ID: run[0].ID}, run)
			if err := put(page.Key(), object); err != nil {
				return nil, err
			}
			folded = splice(folded, []Segment{page})
		}
	}
	l.Segments = folded
	return l, nil
}

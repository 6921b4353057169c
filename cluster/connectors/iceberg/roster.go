package iceberg

// Records may name far more tables than a partition has receipts for. So its text ends with a roster: a hash of the name of each table
// that has got its rows. A table that is in a roster and has no rows was dropped; see dropped_tables.go.
//
// A roster that outgrows its room drops the last bit of each hash. It may then mistake a new table for an earlier one, but misses none.

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// rosterSeparator precedes the roster in a partition's text, and the stamps that follow it; see stamps.go.
	rosterSeparator = "."
	maxRosterBytes  = history.MaxReceiptBytes - maxHeadBytes - len(rosterSeparator)
	// maxHashesBytes leaves the stamps room to say that they have none.
	maxHashesBytes = maxRosterBytes - len(rosterSeparator+"AQ")
	hashBits       = 32
	// certainOdds is how many new tables a roster must tell apart for each mistake, so that its finding counts as certain.
	certainOdds = 5000
)

// roster is stored as a byte for the shift, and a varint for the distance of each hash from the one before.
type roster struct {
	shift  uint8    // the bits that each hash has lost
	hashes []uint32 // ascending
}

func parseRoster(text string) (r roster) {
	text, _, _ = strings.Cut(text, rosterSeparator)
	rest, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(rest) == 0 || rest[0] > hashBits {
		return r
	}
	r.shift, rest = rest[0], rest[1:]
	var hash uint64
	for distance, size := binary.Uvarint(rest); size > 0; distance, size = binary.Uvarint(rest) {
		if hash += distance; distance>>hashBits > 0 || hash>>hashBits > 0 {
			break
		}
		r.hashes, rest = append(r.hashes, uint32(hash)), rest[size:]
	}
	return r
}

func (r roster) String() string {
	encoded, last := []byte{r.shift}, uint32(0)
	for _, hash := range r.hashes {
		encoded, last = binary.AppendUvarint(encoded, uint64(hash-last)), hash
	}
	return base64.RawURLEncoding.EncodeToString(encoded)
}

func (r roster) hashOf(name iceberg.Name) uint32 {
	sum := sha256.Sum256([]byte(name.String()))
	return binary.BigEndian.Uint32(sum[:]) >> r.shift
}

func (r roster) has(name iceberg.Name) bool {
	_, found := slices.BinarySearch(r.hashes, r.hashOf(name))
	return found
}

func (r roster) isCertain() bool { return uint64(len(r.hashes))*certainOdds <= 1<<(hashBits-r.shift) }

// withTable adds a table to the text of a roster.
func withTable(text string, name iceberg.Name) string {
	r := parseRoster(text)
	hash := r.hashOf(name)
	at, found := slices.BinarySearch(r.hashes, hash)
	if found {
		return text
	}
	r.hashes = slices.Insert(r.hashes, at, hash)
	stamps := parseStamps(text)
	for text = r.String(); len(text) > maxHashesBytes; text = r.String() {
		for i := range r.hashes {
			r.hashes[i] >>= 1
		}
		r.shift, r.hashes = r.shift+1, slices.Compact(r.hashes)
	}
	return stamps.after(text)
}

const (
	subjectDropped = "dropped"
	// subjectMaybeDropped is shared, since a full roster may suspect every new table.
	subjectMaybeDropped = subjectSharedGap + "dropped"
)

// addToRosters is for a table that exists. It restores what a reset has erased.
func (s *sink) addToRosters(name iceberg.Name, ledger table.Ledger) {
	for p, text := range s.receipts {
		stored := ledger.Offsets[offsetKey(p)]
		if from := s.topics[p.Topic]; from != nil && stored.TopicID == from.ID && max(stored.Next, stored.Former) > 0 {
			head, roster := cutRoster(text)
			if roster = withTable(roster, name); parseStamps(roster).of(name) == 0 {
				roster = withStamp(roster, name, ledger.Stamp())
			}
			s.receipts[p] = joinRoster(head, roster)
		}
	}
}

// hasFed reports whether a topic that still leads to a table is known to have given it rows, or may have.
func (s *sink) hasFed(from *topic, name iceberg.Name) (mayHave, isCertain bool) {
	if _, leads := from.routeTo(name); !leads {
		return false, false
	}
	for _, p := range from.partitions {
		_, encoded := cutRoster(s.receipts[p])
		if r := parseRoster(encoded); r.has(name) {
			mayHave, isCertain = true, isCertain || r.isCertain()
		}
	}
	return mayHave, isCertain
}

// hasShortHashes reports whether a roster has outgrown its room, unless the settings name the tables of its topic.
func (s *sink) hasShortHashes() bool {
	for p, text := range s.receipts {
		_, encoded := cutRoster(text)
		const shiftChars = 4 // the first group of base64, which spares parsing the rest at each call
		if from := s.topics[p.Topic]; parseRoster(encoded[:min(len(encoded), shiftChars)]).shift > 0 && from != nil && from.hasUnnamedTables() {
			return true
		}
	}
	return false
}

// hasSurelyFed is hasFed for any topic. It trusts no shortened hash, since it is asked about other programs' tables too.
func (s *sink) hasSurelyFed(name iceberg.Name) bool {
	for _, from := range s.topics {
		if _, leads := from.routeTo(name); !leads {
			continue
		}
		if s.idle.isOwn[name] {
			return true
		}
		for _, p := range from.partitions {
			_, encoded := cutRoster(s.receipts[p])
			if r := parseRoster(encoded); r.has(name) && (r.shift == 0 || parseStamps(encoded).of(name) != 0) {
				return true
			}
		}
	}
	return false
}

// warnIfDropped is for a table that gets its first rows.
func (t *target) warnIfDropped() {
	isSuspected := false
	for _, from := range t.sink.topics {
		mayHave, isCertain := t.sink.hasFed(from, t.Name)
		if isSuspected = isSuspected || mayHave; isCertain {
			t.Ledger.Warn(subjectDropped, "was dropped and has been created again, so it lacks its earlier rows: "+rebuildWords)
			return
		}
	}
	if isSuspected {
		t.Ledger.Warn(subjectMaybeDropped, "may have been dropped and created again; the sink has written too many tables to be sure. "+
			"If so, it lacks its earlier rows: "+rebuildWords)
	}
}

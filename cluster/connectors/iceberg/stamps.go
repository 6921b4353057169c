package iceberg

// A partition has receipts only for its last few tables, but any table may go back in its catalog. So the room that the roster leaves has
// the stamp of each table's last commit, the newest first. A table with an older stamp than that has gone back, and warns. If the oldest
// stamps have no room, the status says so.

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// stamps are stored as a byte for isPartial, and for each table its hash and a varint for the distance of its stamp from the one before.
type stamps struct {
	tables    []tableStamp // the newest first
	isPartial bool         // older ones had no room
}

type tableStamp struct {
	hash  uint32 // as in a roster that has lost no bit
	stamp int64  // see table.Ledger.Stamp
}

const hashBytes = hashBits / 8

// parseStamps takes the text of a roster.
func parseStamps(text string) (s stamps) {
	_, text, _ = strings.Cut(text, rosterSeparator)
	rest, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(rest) == 0 {
		return s
	}
	s.isPartial, rest = rest[0] != 0, rest[1:]
	for stamp := int64(0); len(rest) > hashBytes; {
		distance, size := binary.Varint(rest[hashBytes:])
		if size <= 0 {
			break
		}
		stamp += distance
		s.tables, rest = append(s.tables, tableStamp{binary.BigEndian.Uint32(rest), stamp}), rest[hashBytes+size:]
	}
	return s
}

// after returns the text of a roster with as many of these stamps as have room, in place of its own.
func (s stamps) after(text string) string {
	text, _, _ = strings.Cut(text, rosterSeparator)
	if s.tables == nil && !s.isPartial {
		return text
	}
	room := base64.RawURLEncoding.DecodedLen(maxRosterBytes - len(text) - len(rosterSeparator))
	encoded, last := []byte{0}, int64(0)
	for _, t := range s.tables {
		longer := binary.AppendVarint(binary.BigEndian.AppendUint32(encoded, t.hash), t.stamp-last)
		if len(longer) > room {
			s.isPartial = true
			break
		}
		encoded, last = longer, t.stamp
	}
	if s.isPartial {
		encoded[0] = 1
	}
	return text + rosterSeparator + base64.RawURLEncoding.EncodeToString(encoded)
}

// of returns 0 for a table without a stamp.
func (s stamps) of(name iceberg.Name) int64 {
	hash := roster{}.hashOf(name)
	if i := slices.IndexFunc(s.tables, func(t tableStamp) bool { return t.hash == hash }); i >= 0 {
		return s.tables[i].stamp
	}
	return 0
}

// withStamp sets a table's stamp in the text of a roster.
func withStamp(text string, name iceberg.Name, stamp int64) string {
	s, hash := parseStamps(text), roster{}.hashOf(name)
	s.tables = slices.DeleteFunc(s.tables, func(t tableStamp) bool { return t.hash == hash })
	at, _ := slices.BinarySearchFunc(s.tables, stamp, func(t tableStamp, stamp int64) int { return cmp.Compare(stamp, t.stamp) })
	s.tables = slices.Insert(s.tables, at, tableStamp{hash, stamp})
	return s.after(text)
}

// lastStamp returns the stamp of the last commit that the sink remembers of a table, or 0.
func (s *sink) lastStamp(name iceberg.Name) (stamp int64) {
	for _, text := range s.receipts {
		_, roster := cutRoster(text)
		stamp = max(stamp, parseStamps(roster).of(name))
	}
	return stamp
}

// hasGoneBack reports whether a table lacks a commit. For one without any, see warnIfDropped.
func (s *sink) hasGoneBack(name iceberg.Name, ledger table.Ledger) bool {
	return ledger.Snapshot != 0 && ledger.Stamp() < s.lastStamp(name)
}

// hasUncheckedTables reports whether a table may go back unnoticed. One of the built-in catalog cannot go back alone.
func (s *sink) hasUncheckedTables() bool {
	for _, text := range s.receipts {
		if _, roster := cutRoster(text); s.env.External && parseStamps(roster).isPartial {
			return true
		}
	}
	return false
}

// uncheckedSubject gives the ID of the warning that stamps had no room.
const uncheckedSubject = "unchecked tables"

func (s *sink) uncheckedWarnings() []string {
	id, isShown := s.warningID(uncheckedSubject)
	if !isShown || !s.hasUncheckedTables() {
		return nil
	}
	return []string{fmt.Sprintf("the sink writes too many tables to notice each one that is restored in its catalog, and "+
		"then lacks rows: build each table again that you restore. To accept this, add %s to %s", id, keyDismissed)}
}

package history

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Digest returns connect.Record.Digest. Targets store it, so it must never change.
func Digest(r *record.Record) string {
	h := sha256.New()
	var buffer [sha256.Size]byte
	number := func(n int64) { h.Write(binary.BigEndian.AppendUint64(buffer[:0], uint64(n))) }
	field := func(b []byte) {
		if b == nil {
			number(-1)
			return
		}
		number(int64(len(b)))
		h.Write(b)
	}
	number(r.TimestampMs)
	field(r.Key)
	field(r.Value)
	for _, header := range r.Headers {
		field([]byte(header.Key))
		field(header.Value)
	}
	return hex.EncodeToString(h.Sum(buffer[:0])[:8])
}

// Identifier is a connect.Bookkeeper whose target drops a record if it knows the record's id.
type Identifier interface {
	// KeepIDs is called before Open with the ends of the records that may have been sent with the ids of 0.3.0.
	KeepIDs(Ends)
}

// IDs makes the sink that embeds it an Identifier.
type IDs struct {
	Branches
	kept Ends
}

// KeepIDs implements Identifier.
func (s *IDs) KeepIDs(ends Ends) { s.kept = ends }

// Kept reports whether a record's id has no digest, so that another record may have had it.
func (s *IDs) Kept(at connect.Place) bool { return at.Offset < s.kept[at.Partition] }

// IDSuffix returns what distinguishes a record's id from that of any other record at its offset.
func (s *IDs) IDSuffix(r *connect.Record) string {
	if r.Digest == "" || s.Kept(r.Place) {
		return s.Suffix(r.Place)
	}
	return s.Suffix(r.Place) + "~" + r.Digest
}

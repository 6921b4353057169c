package history

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/millstream-io/millstream/proto/record"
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

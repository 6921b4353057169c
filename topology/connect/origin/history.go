package origin

import (
	"hash/crc32"

	"github.com/millstream-io/millstream/proto/record"
)

// HeaderHistory is set on change events. It changes when a connector starts over without offsets, since the database's log may then
// have lower positions than before. Tables that release 0.3.0 has begun to capture have none.
const HeaderHistory = "ms-history"

// History returns a number, never 0, that the change events of a table share if their Sequences can be compared. It is stored.
func History(source []byte, headers []record.Header) uint64 {
	sum := crc32.ChecksumIEEE(source)
	for _, h := range headers {
		if h.Key == HeaderHistory {
			sum = crc32.Update(sum, crc32.IEEETable, h.Value)
		}
	}
	return uint64(sum) + 1
}

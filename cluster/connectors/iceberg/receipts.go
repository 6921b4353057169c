package iceberg

// The sink's own offsets pass a record once a table has it. If that table is then dropped while no task runs, or its catalog is restored,
// the table's offsets go with it, and a new table would lack the earlier records. So each partition's committed offset has a receipt of
// the latest commits that had its records.

import (
	"encoding/base64"
	"encoding/json"
	"hash/crc32"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// receipt is stored.
type receipt struct {
	Namespace string `json:"n"`
	Table     string `json:"t"`
	UUID      uint32 `json:"u"` // a checksum
	Sequence  int64  `json:"s"`
}

func receiptOf(name iceberg.Name, m *iceberg.Metadata, sequence int64) receipt {
	return receipt{name.Namespace, name.Table, crc32.ChecksumIEEE([]byte(m.UUID)), sequence}
}

func (r receipt) name() iceberg.Name { return iceberg.Name{Namespace: r.Namespace, Table: r.Table} }

func parseReceipts(text string) (all []receipt) {
	if decoded, err := base64.RawURLEncoding.DecodeString(text); err != nil || json.Unmarshal(decoded, &all) != nil {
		return nil
	}
	return all
}

// withReceipt puts a receipt first, and drops the oldest ones that have no room.
func withReceipt(text string, r receipt) string {
	all := slices.Insert(slices.DeleteFunc(parseReceipts(text), func(other receipt) bool { return other.name() == r.name() }), 0, r)
	for ; ; all = all[:len(all)-1] {
		encoded, _ := json.Marshal(all) // these types cannot fail
		if text = base64.RawURLEncoding.EncodeToString(encoded); len(text) <= history.MaxReceiptBytes {
			return text
		}
	}
}

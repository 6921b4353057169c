package iceberg

// The sink's own offsets pass a record once a table has it. If that table is then dropped while no task runs, or its catalog is restored,
// the table's offsets go with it, and a new table would lack the earlier records. So each partition's committed offset has a receipt of
// the latest commits that had its records. The same text has the partition's passage and its roster; see routes.go,
// roster.go and stamps.go.

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
)

// maxHeadBytes bounds the receipts and the passage, which precede the roster.
const maxHeadBytes = 700

// receipt is stored.
type receipt struct {
	Namespace string `json:"n"`
	Table     string `json:"t"`
	UUID      uint32 `json:"u"` // a checksum
	Stamp     int64  `json:"s"` // see table.Ledger.Stamp
	// IsAccepted means that a user has since set the offset unchanged, so a table that lacks the commit only warns.
	IsAccepted bool `json:"a,omitempty"`
}

func receiptOf(name iceberg.Name, m *iceberg.Metadata, stamp int64) receipt {
	return receipt{Namespace: name.Namespace, Table: name.Table, UUID: crc32.ChecksumIEEE([]byte(m.UUID)), Stamp: stamp}
}

func (r receipt) name() iceberg.Name { return iceberg.Name{Namespace: r.Namespace, Table: r.Table} }

func cutRoster(text string) (before, roster string) {
	before, roster, _ = strings.Cut(text, rosterSeparator)
	return before, roster
}

func joinRoster(before, roster string) string {
	if roster == "" {
		return before
	}
	return before + rosterSeparator + roster
}

// splitReceipt returns the JSON of the receipts, and the passage that follows it after a line break.
func splitReceipt(text string) (receipts, passage []byte) {
	text, _ = cutRoster(text)
	decoded, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, nil
	}
	receipts, passage, _ = bytes.Cut(decoded, []byte{'\n'})
	return receipts, passage
}

func parseReceipts(text string) (all []receipt) {
	if encoded, _ := splitReceipt(text); json.Unmarshal(encoded, &all) != nil {
		return nil
	}
	return all
}

// parsePassage reads varints: the end; for each span its route, its start, and how far before the end it ends; and unless the reading
// has begun at 0, twice that offset, plus 1 if it was late.
func parsePassage(text string) (p passage) {
	_, rest := splitReceipt(text)
	var numbers []int64
	for n, size := binary.Varint(rest); size > 0 && n >= 0; n, size = binary.Varint(rest) {
		numbers, rest = append(numbers, n), rest[size:]
	}
	if numbers == nil {
		return p
	}
	p.end = record.Offset(numbers[0])
	n := numbers[1:]
	for ; len(n) >= 3; n = n[3:] {
		p.spans = append(p.spans, span{uint32(n[0]), record.Offset(n[1]), max(p.end-record.Offset(n[2]), 0)})
	}
	if len(n) == 1 {
		p.start.Offset, p.start.IsLate = record.Offset(n[0]/2), n[0]%2 == 1
	}
	return p
}

func (p passage) appendTo(dst []byte) []byte {
	if p.end == 0 && p.start.Offset == 0 {
		return dst
	}
	dst = binary.AppendVarint(append(dst, '\n'), int64(p.end))
	for _, s := range p.spans {
		for _, n := range []int64{int64(s.route), int64(s.from), int64(p.end - s.to)} {
			dst = binary.AppendVarint(dst, n)
		}
	}
	if p.start.Offset == 0 {
		return dst
	} else if p.start.IsLate {
		return binary.AppendVarint(dst, 2*int64(p.start.Offset)+1)
	}
	return binary.AppendVarint(dst, 2*int64(p.start.Offset))
}

// beginReceipts gives the text of a new reading its start, unless a user has set the offset unchanged. The roster is history.Lasting.
func (s *sink) beginReceipts() {
	unchanged, moved := map[string]bool{}, map[string]bool{}
	for p, text := range s.receipts {
		text, isAccepted := history.CutAccepted(text)
		if head, roster := cutRoster(text); head == "" {
			moved[p.Topic] = true
			s.receipts[p] = joinRoster(receiptText(nil, passage{start: s.starts[p]}), roster)
		} else if isAccepted {
			unchanged[p.Topic] = true
			all := parseReceipts(text)
			for i := range all {
				all[i].IsAccepted = true
			}
			s.receipts[p] = joinRoster(receiptText(all, parsePassage(text)), roster)
		}
	}
	for name, from := range s.topics {
		from.isAccepted = unchanged[name] && !moved[name]
	}
}

// withPassage replaces the passage.
func withPassage(text string, p passage) string {
	_, roster := cutRoster(text)
	return joinRoster(receiptText(parseReceipts(text), p), roster)
}

// withReceipt puts a receipt first, and adds its table to the roster if isListed is set.
func withReceipt(text string, r receipt, isListed bool) string {
	_, roster := cutRoster(text)
	if isListed {
		roster = withStamp(withTable(roster, r.name()), r.name(), r.Stamp)
	}
	others := slices.DeleteFunc(parseReceipts(text), func(other receipt) bool { return other.name() == r.name() })
	return joinRoster(receiptText(slices.Insert(others, 0, r), parsePassage(text)), roster)
}

// receiptText drops what has no room: the spans of all but a few former routes, the older receipts, and then the other spans. The loss of
// a span can only add warnings.
func receiptText(all []receipt, p passage) string {
	const keptFormerSpans = 3
	for {
		former := slices.IndexFunc(p.spans, func(s span) bool { return s.to < p.end })
		hasSpareSpan := former >= 0 && len(p.spans)-former > keptFormerSpans
		encoded, _ := json.Marshal(all) // these types cannot fail
		switch text := base64.RawURLEncoding.EncodeToString(p.appendTo(encoded)); {
		case len(text) <= maxHeadBytes:
			return text
		case len(all) > 1 && !hasSpareSpan || len(p.spans) == 0:
			all = all[:len(all)-1]
		default:
			p.spans = p.spans[:len(p.spans)-1]
		}
	}
}

package topology

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// callRows are one record without an input record, with the same bytes as that, and with others.
func callRows() [][]byte {
	m := Meta{Time: time.UnixMilli(258), Topic: "t", Offset: 3}.WithHeader("h", nil)
	same := record.Record{TimestampMs: 5, Value: []byte("v"), Headers: m.Headers}
	other := record.Record{TimestampMs: 5, Key: []byte{}, Value: []byte("w")}
	var rows [][]byte
	for _, raw := range []*record.Record{nil, &same, &other} {
		rows = append(rows, appendCallRow(nil, &m, 7, nil, []byte("v"), raw))
	}
	return rows
}

// Goal: the rows of unfinished records stay as earlier builds have stored them, and one that is cut short is rejected. Method:
// their bytes.
func TestCallRowBytes(t *testing.T) {
	const front = "0000000000000102" + "0e" + "0274" + "06" + "01" + "0276" + "02" + "0268" + "01"
	for i, want := range []struct{ rest, raw string }{{"00", "v"}, {"020a", "v"}, {"040a" + "00" + "0277" + "00", "w"}} {
		b := callRows()[i]
		row, err := decodeCallRow(b)
		if got := hex.EncodeToString(b); got != front+want.rest || err != nil || string(row.raw.Value) != want.raw || row.holdMs != 7 {
			t.Errorf("row %d is %s: %+v, %v", i, got, row, err)
		}
		for n := range b {
			if _, err := decodeCallRow(b[:n]); err == nil {
				t.Errorf("%d bytes of row %d are taken", n, i)
			}
		}
	}
	if key := hex.EncodeToString(callKey(258)); key != "0000000000000102" {
		t.Errorf("key is %s", key)
	}
}

// Goal: any bytes are rejected, or are a row that means the same when it is written again. Method: fuzzing.
func FuzzCallRow(f *testing.F) {
	for _, row := range callRows() {
		f.Add(row)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		row, err := decodeCallRow(b)
		if err != nil {
			return
		}
		m := row.meta(0)
		again, err := decodeCallRow(appendCallRow(nil, &m, row.holdMs, row.rec.Key, row.rec.Value, &row.raw))
		if err != nil || !sameCallRecord(&row.rec, &again.rec) || !sameCallRecord(&row.raw, &again.raw) || row.offset != again.offset {
			t.Errorf("%+v comes back as %+v, %v", row, again, err)
		}
	})
}

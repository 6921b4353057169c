package index

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func rowsOf(table map[string][]byte) (rows []state.StateRow) {
	for key, value := range table {
		rows = append(rows, state.StateRow{Key: []byte(key), Value: value})
	}
	return rows
}

// sample returns a chunk, a head, a block and a mark with something in every field.
func sample(t testing.TB) [][]byte {
	x := begin(t, Options{Prefix: "p.", Limits: Limits{
		MaxRecords: 9, MaxBytes: 1000, MaxPerSubject: 3, AllowRollup: true, AllowTTL: true, DuplicateWindow: time.Hour,
	}})
	headers := []record.Header{
		{Key: nats.HeaderMsgID, Value: []byte("id")}, {Key: nats.HeaderTTL, Value: []byte("2")},
		{Key: record.HeaderTTL, Value: []byte("3")}, {Key: record.HeaderDelay, Value: []byte("5ms")},
	}
	for i, o := range []record.Offset{1, 2, 3, 6} {
		r := record.Record{Offset: o, TimestampMs: int64(100 - i), Key: []byte{"aaab"[i]}, Headers: headers[:[]int{1, 0, 2, 4}[i]]}
		x.Add(time.UnixMilli(100), &r)
	}
	x.Remove(1)
	rows := x.Changes()
	if len(rows) != 2 || string(rows[0].Key) != "r\x00\x00\x00\x00\x00\x00\x00\x00" || string(rows[1].Key) != "h" {
		t.Fatalf("rows %q", rows)
	}
	return [][]byte{rows[0].Value, rows[1].Value, x.open.encode(nil, 0), mark{record.TopicID{7}, "p.", 0, blockOffsets}.encode()}
}

// Goal: later builds read what this one writes. Method: compare with the bytes, which must never change within a version.
func TestFormatsStay(t *testing.T) {
	t.Parallel()
	for i, b := range sample(t) {
		want := []string{
			"010000020202",
			"0107020109e8070303c201026964",
			"0100000269640203702e6103702e620401001dc80103a56145270ce6b3bebd1dd012b7394867000000010000002a0107" +
				"a56145270ce6b3bebd1dd012b739486700d00f020154010fa56145270ce6b3bebd1dd012b7394867b817d00f0521266769",
			"010700000000000000000000000000000000802002702e",
		}[i]
		if got := hex.EncodeToString(b); got != want {
			t.Errorf("sample %d is %s", i, got)
		}
	}
	var c chunk
	for at := 0; at < chunkOffsets; at += 64 {
		*c.word(at) = 0x5555555555555501
	}
	b := c.encode()
	if back, err := decodeChunk(b); len(b) != 4098 || hex.EncodeToString(b[:5]) != "0101015555" || err != nil || *back != c {
		t.Errorf("a chunk as bits has %d bytes, and begins %x: %v", len(b), b[:5], err)
	}
	if _, err := New(Options{}, []state.StateRow{{Key: []byte("h"), Value: []byte{2}}}); !errors.Is(err, fault.UnsupportedFormat) {
		t.Errorf("a row of a later build: %v", err)
	}
}

// Goal: no bytes make a decoder panic, and what is read is written so that it reads the same. Method: offer them to each.
func FuzzFormats(f *testing.F) {
	for _, b := range sample(f) {
		f.Add(b)
		f.Add(b[:len(b)-crc32.Size])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := decodeHead(b); err == nil {
			if back, _ := decodeHead(h.encode()); back != h {
				t.Errorf("head %+v, then %+v", h, back)
			}
			fill(begin(t, Options{End: 9}, state.StateRow{Key: []byte{headKey}, Value: b}), 9, distinct)
		}
		if c, err := decodeChunk(b); err == nil {
			if back, _ := decodeChunk(c.encode()); *back != *c {
				t.Error("a chunk changes")
			}
		}
		if runs, err := decodeRollups(b); err == nil {
			if back, _ := decodeRollups(encodeRollups(runs)); !reflect.DeepEqual(back, runs) {
				t.Errorf("rollups %v, then %v", runs, back)
			}
		}
		if m, ok := decodeMark(b); ok {
			if back, _ := decodeMark(m.encode()); back != m {
				t.Errorf("mark %+v, then %+v", m, back)
			}
		}
		if c, ok := decodeFacts(0, binary.BigEndian.AppendUint32(b[:len(b):len(b)], crc32.Checksum(b, castagnoli))); ok {
			if back, _ := decodeFacts(0, c.encode(nil, 0)); !reflect.DeepEqual(back, c) {
				t.Errorf("block %+v, then %+v", c, back)
			}
			begin(t, Options{}).replay(0, 0, c)
		}
	})
}

package record

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"
)

// Goal: plain records have the bytes that the format says, and are read and checked as they were written. Method: numbers
// on both sides of every size of a varint, and of what is plain, beside an encoding by the standard library.
func TestPlainRecordsAtTheEdges(t *testing.T) {
	const firstMs = 1 << 40
	rs := []Record{{TimestampMs: firstMs}}
	for _, edge := range []int{1, 1 << 6, 1 << 13, 1 << 19, 1 << 20} {
		for n := edge - 1; n <= edge+1; n++ {
			long := bytes.Repeat([]byte{0xff}, n)
			rs = append(rs, Record{TimestampMs: firstMs + int64(n), Key: []byte{}}, Record{TimestampMs: firstMs - int64(n)},
				Record{TimestampMs: firstMs, Key: long}, Record{TimestampMs: firstMs, Key: []byte("k"), Value: long})
		}
	}
	for len(rs) < 1<<13+2 { // their offsets come to three bytes, their lengths to two
		rs = append(rs, Record{TimestampMs: firstMs, Value: make([]byte, len(rs)%70)})
	}
	var want []byte
	for i, r := range rs {
		body := binary.AppendVarint(binary.AppendVarint([]byte{0}, r.TimestampMs-firstMs), int64(i))
		body = append(appendSized(appendSized(body, r.Key), r.Value), 0)
		want = append(binary.AppendVarint(want, int64(len(body))), body...)
	}
	b := Batch(build(t, CodecNone, 0, rs))
	if !bytes.Equal(b[HeaderSize:], want) {
		t.Fatal("the records have other bytes than the format says")
	}
	n := 0
	for got, err := range b.Records(0) {
		if rs[n].Offset = Offset(n); err != nil || !reflect.DeepEqual(got, rs[n]) {
			t.Fatalf("record %d is read as another one: %v", n, err)
		}
		n++
	}
	seen, err := new(Checker).Check(b, 0)
	if n != len(rs) || err != nil || seen != (Contents{firstMs - 1<<20 - 1, firstMs + 1<<20 + 1, true}) {
		t.Fatalf("%d of %d records are read; checked: %+v, %v", n, len(rs), seen, err)
	}
}

// Goal: what is taken as plain is read the same way by the general reader. Method: every value in every byte of a record.
func TestPlainTakesNoDamage(t *testing.T) {
	sound := build(t, CodecNone, 0, []Record{{Key: []byte("ab"), Value: []byte("cde")}, {Value: []byte("behind")}})[HeaderSize:]
	taken := 0
	for i := range len(sound) << 8 {
		p := bytes.Clone(sound)
		p[i>>8] = byte(i)
		var at plain
		end := at.find(p, 0)
		if end == 0 || at.number < 0 {
			continue
		}
		taken++
		var rec Record
		r := Reader{lastDelta: plainLimit}
		size, rest, ok := varint(p)
		if !ok || len(p)-len(rest)+int(size) != end || !r.body(rest[:size], &rec) || !reflect.DeepEqual(rec, Record{
			Offset: Offset(at.number), TimestampMs: int64(at.timeDelta),
			Key: cutPlain(p, at.key, at.keyLen), Value: cutPlain(p, at.value, at.valueLen),
		}) {
			t.Fatalf("%x is taken as %+v, and read as %+v: %v", p, at, rec, r.Err())
		}
	}
	if taken == 0 {
		t.Fatal("nothing was taken")
	}
}

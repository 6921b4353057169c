package erasure

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: what is stored keeps its bytes, and a list has one order for a record, in order. Method: pinned encodings.
func TestFormats(t *testing.T) {
	if got := hex.EncodeToString(Order{258, true}.Append(nil)); got != "01000000000000010201" {
		t.Errorf("an order is %s", got)
	}
	l := List{}.Add(Order{300, false}).Add(Order{0, true}).Add(Order{1, false}).Add(Order{0, false}).Add(Order{7, true})
	row := l.Without(List{{5, false}, {7, false}}).Append(nil, 9)
	if got := hex.EncodeToString(row); got != "0100000000000000090100d404" {
		t.Errorf("a list is %s", got)
	}
	if back, through, err := DecodeList(row); err != nil || through != 9 || fmt.Sprint(back) != "[{0 true} {1 false} {300 false}]" {
		t.Errorf("it is read as %v through %d, %v", back, through, err)
	}
}

// Goal: no bytes make a decoder panic, or give offsets that are negative or out of order. Method: fuzz, and encode again.
func FuzzDecode(f *testing.F) {
	f.Add(Order{258, true}.Append(nil))
	f.Add(List{{0, true}, {300, false}, {math.MaxInt64, true}}.Append(nil, 9))
	f.Add(append(List{{math.MaxInt64, true}}.Append(nil, 9), 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if o, err := Decode(b); err == nil && (o.Offset < 0 || !bytes.Equal(o.Append(nil), b)) {
			t.Errorf("%x is read as %+v", b, o)
		}
		l, through, err := DecodeList(b)
		for i, o := range l {
			if o.Offset < 0 || l.Below(o.Offset) != i {
				t.Fatalf("%x is read as %v", b, l)
			}
		}
		if again, _, lost := DecodeList(l.Append(nil, through)); err == nil && (lost != nil || !slices.Equal(again, l)) {
			t.Errorf("%v became %v, %v", l, again, lost)
		}
	})
}

// Goal: in an entry of several batches only the records go that are named, a batch that loses all keeps its header, and a record
// without a key leaves no tombstone. Method: three batches of two records.
func TestEraser(t *testing.T) {
	e := state.Entry{Index: 5, Term: 1, Type: state.EntryRecords, Base: 10, Last: 15, Frame: make([]byte, state.FrameRoom)}
	for base := e.Base; base < e.Last; base += 2 {
		var b record.Builder
		for _, key := range [][]byte{[]byte("k"), nil} {
			if err := b.Append(&record.Record{Key: key, Value: []byte("v")}); err != nil {
				t.Fatal(err)
			}
		}
		batch, err := b.Build(0, record.CodecNone)
		if err != nil {
			t.Fatal(err)
		}
		record.Batch(batch).SetBaseOffset(base)
		e.Frame = append(e.Frame, batch...)
	}
	e.Seal()
	x := NewEraser(List{{9, false}, {12, false}, {13, false}, {14, true}, {15, true}, {16, false}})
	kept, some, err := x.Keep(e)
	if _, broken := state.OpenFrame(kept.Frame); err != nil || broken != nil || !some || x.Tombstone() != 5 {
		t.Fatalf("%v, %v, a tombstone in %d", err, broken, x.Tombstone())
	}
	var got string
	for rest := kept.Payload(); len(rest) > 0 && err == nil; {
		var b record.Batch
		b, rest, err = record.Next(rest)
		got += fmt.Sprintf("[%d", b.BaseOffset())
		for r, err := range b.Records(0) {
			if err != nil {
				t.Fatal(err)
			}
			got += fmt.Sprintf(" %s=%s", r.Key, r.Value)
		}
		got += "]"
	}
	if want := "[10 k=v =v][12][14 k=]"; got != want || err != nil {
		t.Errorf("%s, want %s (%v)", got, want, err)
	}
}

package join_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/join"
)

var packed = join.Packed{Key: []byte{}, Headers: []record.Header{{Key: "h", Value: []byte("v")}, {Key: "n"}}}

// Goal: what lies in topics and stores keeps its bytes. Method: one of each, with null and empty parts.
func TestBytesOfMessages(t *testing.T) {
	for want, got := range map[string][]byte{
		"016b":               join.Subscription{Wanted: true, Left: []byte("k")}.Append(nil),
		"026b":               join.Subscription{GoOn: true, Left: []byte("k")}.Append(nil),
		"006b":               join.Subscription{Left: []byte("k")}.Append(nil),
		"01016676":           join.Response{Foreign: []byte("f"), Value: []byte("v")}.Append(nil),
		"010166":             join.Response{Foreign: []byte("f"), Value: []byte{}}.Append(nil),
		"02":                 join.Response{}.Append(nil),
		"000166":             join.Response{Foreign: []byte("f")}.Append(nil),
		"010002680276026e00": packed.Append(nil),
		"0262":               join.AppendBehind(nil, []byte{2, 0x61, 0xff}),
	} {
		if fmt.Sprintf("%x", got) != want {
			t.Errorf("got %x, expected %s", got, want)
		}
	}
	if back, err := join.Unpack(packed.Append(nil)); err != nil || !reflect.DeepEqual(back, packed) {
		t.Errorf("unpacked %+v, %v", back, err)
	}
}

// Goal: bytes that are cut short or of another kind are rejected. Method: one each.
func TestDamagedMessages(t *testing.T) {
	_, empty := join.SplitSubscription(nil)
	_, kind := join.SplitSubscription([]byte{3})
	_, short := join.SplitResponse([]byte{1, 2, 'f'})
	_, long := join.SplitResponse([]byte{0, 1, 'f', 'v'})
	_, header := join.Unpack([]byte{0, 0, 2, 'h'})
	for i, err := range []error{empty, kind, short, long, header} {
		if err == nil {
			t.Errorf("case %d is taken", i)
		}
	}
}

// Goal: no bytes make a decoder panic, and what one takes comes back from its own bytes. Method: all of them on the same.
func FuzzMessages(f *testing.F) {
	f.Add(packed.Append(nil))
	f.Add([]byte{1, 1, 'f', 'v'})
	f.Add([]byte{0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := join.SplitSubscription(b); err == nil && !bytes.Equal(s.Append(nil), b) {
			t.Errorf("subscription %+v", s)
		}
		if r, err := join.SplitResponse(b); err == nil {
			if back, err := join.SplitResponse(r.Append(nil)); err != nil || !reflect.DeepEqual(back, r) {
				t.Errorf("%+v became %+v, %v", r, back, err)
			}
		}
		if p, err := join.Unpack(b); err == nil {
			if back, err := join.Unpack(p.Append(nil)); err != nil || !reflect.DeepEqual(back, p) {
				t.Errorf("%+v became %+v, %v", p, back, err)
			}
		}
	})
}

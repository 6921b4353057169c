package grpc

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// scanned is what the scanners find in some bytes, if they get step bytes at a time.
func scanned(b []byte, step int) (frames []frame, lengths []int64, messages int) {
	var s frameScanner
	var m messageScanner
	for part := range slices.Chunk(b, step) {
		s.scan(part, func(f frame, piece []byte, last bool) {
			if f.kind == frameData {
				messages += m.scan(piece, &lengths)
			}
			if last {
				frames = append(frames, f)
			}
		})
	}
	return frames, lengths, messages
}

// Goal: frames and messages are found wherever the bytes are divided, and padding is not taken for data. Method: frames from the
// standard framer, with a prefix that spans two of them, in steps of every size.
func TestScanners(t *testing.T) {
	var b bytes.Buffer
	f := http2.NewFramer(&b, nil)
	if err := errors.Join(
		f.WriteSettings(), f.WriteData(1, false, []byte{0, 0, 0}), f.WriteDataPadded(1, false, []byte{0, 2, 'a'}, make([]byte, 7)),
		f.WriteWindowUpdate(1, 9), f.WriteData(1, false, []byte{'b', 0, 0, 0, 0, 0, 0, 0, 0, 0, 9}), f.WriteData(1, true, nil),
	); err != nil {
		t.Fatal(err)
	}
	for step := 1; step <= b.Len(); step++ {
		frames, lengths, messages := scanned(b.Bytes(), step)
		if len(frames) != 6 || !frames[5].endsStream() || frames[4].endsStream() || !slices.Equal(lengths, []int64{2, 0, 9}) || messages != 2 {
			t.Fatalf("in steps of %d: frames %v, lengths %v, %d whole messages", step, frames, lengths, messages)
		}
	}
}

// Goal: any bytes give the same frames and messages however they are divided, and counting the elements of any bytes ends, with at most
// one for two bytes. Method: fuzzing.
func FuzzScanners(f *testing.F) {
	f.Add([]byte{0, 0, 7, 0, flagPadded, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0})
	request, err := proto.Marshal(&apiv1.PublishRequest{Topic: "t", Records: []*apiv1.Record{{Headers: []*apiv1.Header{{}}}, {}}})
	if err != nil || elementsOf(request) != 3 {
		f.Fatal(err, elementsOf(request))
	}
	f.Add(request)
	f.Fuzz(func(t *testing.T, b []byte) {
		frames, lengths, messages := scanned(b, len(b)+1)
		if f, l, m := scanned(b, 1); !slices.Equal(frames, f) || !slices.Equal(lengths, l) || messages != m {
			t.Errorf("at once %v %v %d, byte by byte %v %v %d", frames, lengths, messages, f, l, m)
		}
		if n := elementsOf(b); n > int64(len(b)/2) {
			t.Errorf("%d elements in %d bytes", n, len(b))
		}
	})
}

func elementsOf(b []byte) int64 {
	return countElements(mem.BufferSlice{mem.SliceBuffer(b)}.Reader(), 0, new(apiv1.PublishRequest).ProtoReflect().Descriptor(), maxDepth)
}

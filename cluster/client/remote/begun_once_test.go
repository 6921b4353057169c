package remote

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// Goal: gRPC never begins a stream again that a client sends on; it does so with others, which is the control. Method: a server
// that refuses every stream unseen, and counts them.
func TestSendingStreamsAreBegunOnce(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var begun atomic.Int32
	var serving sync.WaitGroup
	defer serving.Wait()
	defer l.Close()
	serving.Go(func() { refuseStreams(l, &begun) })
	tr, err := open(l.Addr().String(), options{})
	if err != nil {
		t.Fatal(err)
	}
	defer tr.conn.Close()
	defer tr.end()
	for sends, want := range map[bool]int32{true: 1, false: 2} {
		desc := &grpc.StreamDesc{ClientStreams: sends, ServerStreams: true}
		s, err := tr.conn.NewStream(t.Context(), desc, apiv1.Records_Produce_FullMethodName)
		if err == nil {
			err = s.RecvMsg(&apiv1.ProduceResponse{})
		}
		if got := begun.Swap(0); err == nil || got != want {
			t.Errorf("the client sends: %t; begun %d times, want %d; it ended with %v", sends, got, want, err)
		}
	}
}

// refuseStreams serves one connection until it ends.
func refuseStreams(l net.Listener, begun *atomic.Int32) {
	c, err := l.Accept()
	if err != nil {
		return
	}
	defer c.Close()
	frames := http2.NewFramer(c, c)
	if _, err = io.CopyN(io.Discard, c, int64(len(http2.ClientPreface))); err == nil {
		err = frames.WriteSettings()
	}
	for err == nil {
		var f http2.Frame
		if f, err = frames.ReadFrame(); err == nil && f.Header().Type == http2.FrameHeaders {
			begun.Add(1)
			err = frames.WriteRSTStream(f.Header().StreamID, http2.ErrCodeRefusedStream)
		}
	}
}

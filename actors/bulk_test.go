package actors

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors/link/mem"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// heavy is a message that travels by the bulk lane.
type heavy string

var heavyCodec = Codec{
	Number: 3, Type: heavy(""), Bulk: true,
	Encode: func(m any) ([]byte, error) { return append(make([]byte, LetterRoom), m.(heavy)...), nil },
	Decode: func(b []byte) (any, error) { return heavy(b), nil },
}

// Goal: large messages get to another node and back like small ones. Method: requests of several sizes, also to an actor whose
// name does not fit the room before the message.
func TestBulk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(1)
		a, b := join(t, n, 1, Options{}), join(t, n, 2, Options{}, echo)
		a.RegisterCodec(heavyCodec)
		b.RegisterCodec(heavyCodec)
		long := strings.Repeat("n", 2*LetterRoom)
		activate(t, b.System, "k", long, 1)
		meet(a, b)
		for _, size := range []int{0, 1, LetterRoom, 3 << 20} {
			m := heavy(strings.Repeat("x", size))
			for _, name := range []string{"one", long} {
				if got := ask(t, a.On(2, "k", name, AnyEpoch), m); got.err != nil || got.m != m {
					t.Errorf("%d bytes to %.9s: got %.9v, %v", size, name, got.m, got.err)
				}
			}
		}
	})
}

// recordingCourier names the methods by which it is given messages.
type recordingCourier chan string

func (c recordingCourier) Post(record.MemberID, []byte, bool) error { c <- "Post"; return nil }
func (c recordingCourier) PostBulk(record.MemberID, []byte) error   { c <- "PostBulk"; return nil }
func (c recordingCourier) PostResponse(record.MemberID, []byte) error {
	c <- "PostResponse"
	return nil
}

// Goal: the transport may reorder the responses of a bulk type, but not its requests. Method: one of each.
func TestBulkResponsesNeedNoOrder(t *testing.T) {
	s, _ := start(t, Options{}, echo)
	s.RegisterCodec(heavyCodec)
	calls := make(recordingCourier, 1)
	s.Attach(calls)
	s.On(2, "k", "one", AnyEpoch).Tell(heavy("request"))
	if got := <-calls; got != "PostBulk" {
		t.Errorf("a request is sent with %s", got)
	}
	s.member(2).reply(1, heavy("response"), nil)
	if got := <-calls; got != "PostResponse" {
		t.Errorf("a response is sent with %s", got)
	}
}

// Goal: a remote message is decoded as protobuf decodes it, wherever its body stands, and a body at its end is not copied.
// Method: messages that protobuf has written, with and without something after the body.
func TestReadLetter(t *testing.T) {
	ends := &letterv1.Letter{Kind: letterv1.Letter_KIND_ASK, Id: 7, Actor: "k/one@1", Type: 3, Body: []byte("body")}
	inside := proto.Clone(ends).(*letterv1.Letter)
	inside.Body = []byte("other")
	for _, want := range []*letterv1.Letter{ends, inside, {}} {
		b, err := proto.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		if want == inside {
			b = append(b, 0x10, 0x07) // the id again
		}
		got, err := readEnvelope(b)
		if err != nil || !proto.Equal(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
		if want == ends {
			b[len(b)-1] = 'Y'
			if !bytes.Equal(got.Body, []byte("bodY")) {
				t.Error("the body was copied")
			}
		}
	}
	if _, err := readEnvelope([]byte{0x32, 0x7f, 1}); err == nil {
		t.Error("a letter that ends too early was read")
	}
}

package dispatch

import (
	"encoding/json"
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The address of the actor, which other nodes know.
const (
	kindName  = "dispatch"
	actorName = "workers"
)

// A node with workers announces them at each change and at this interval. A node without any sends nothing.
const (
	announceInterval = 500 * time.Millisecond
	announcementTTL  = 5 * time.Second
)

// announcement is the capacity of a node's workers. Field names are wire format.
type announcement struct {
	Node     record.MemberID
	Capacity map[uint64]int // by generation
}

// Codecs returns the codecs of the messages between nodes; now is the node's clock.
func Codecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{plain.Message[announcement](90, now), {
		Number: 91, Type: Request{}, Bulk: true,
		Encode: func(m any) ([]byte, error) { return encode(m, m.(Request).Batch) },
		Decode: func(b []byte) (any, error) {
			q := Request{Batch: &apiv1.WorkBatch{}}
			err := decode(b, &q, q.Batch)
			return q, err
		},
	}, {
		Number: 92, Type: Response{}, Bulk: true,
		Encode: func(m any) ([]byte, error) { return encode(m, m.(Response).Result) },
		Decode: func(b []byte) (any, error) {
			r := Response{Result: &apiv1.WorkResult{}}
			err := decode(b, &r, r.Result)
			if len(r.Result.States) == 0 {
				r.Result = nil
			}
			return r, err
		},
	}}
}

// encode writes the length of the header, the header as JSON, and the body.
func encode(header any, body proto.Message) ([]byte, error) {
	text, err := json.Marshal(header)
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{}.MarshalAppend(protowire.AppendBytes(make([]byte, actors.LetterRoom), text), body)
}

func decode(b []byte, header any, body proto.Message) error {
	text, n := protowire.ConsumeBytes(b)
	if n < 0 {
		return protowire.ParseError(n)
	}
	return errors.Join(json.Unmarshal(text, header), proto.Unmarshal(b[n:], body))
}

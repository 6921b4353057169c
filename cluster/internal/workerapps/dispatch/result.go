package dispatch

// A batch numbers its messages across all actors, and a result refers to them by those numbers. It has a state for each actor,
// a stop for each actor that has not handled all its messages, and the effects. CheckResult applies the stops first, because
// they say which messages may have effects.
//
// Example: the batch has Counts [3, 2], so actor 0 has the messages 0 to 2, and actor 1 has 3 and 4. A stop at message 2 with an
// error gives actor 0 Handled 2 and a Failure. Actor 1 has Handled 2. Effects of the messages 3, 0, 4 are valid in that order;
// one of message 2 is not.
//
// Special cases:
//   - A stop without an error is no failure. The actor's remaining messages come again.
//   - Effects ascend only within an actor, since a worker may run its actors concurrently.
//   - A result that neither handles nor fails a message is a violation: its batch would be repeated for ever.

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// MaxResultBytes bounds an encoded result.
const MaxResultBytes = 8 << 20

// A message of a worker may have baseElements list elements, and one more for each bytesPerElement. An empty element takes two bytes,
// and a hundred times as many once it is decoded.
const (
	baseElements    = 1 << 16
	bytesPerElement = 8
)

// decodeRequest decodes a message of a worker, unless it is too large or would take far more memory than any valid one.
func decodeRequest(b []byte) (*apiv1.WorkRequest, error) {
	const envelopeBytes = 8
	if len(b) > MaxResultBytes+envelopeBytes {
		return nil, fmt.Errorf("a message has %d bytes, and the limit is %d", len(b), MaxResultBytes)
	}
	m := &apiv1.WorkRequest{}
	limit := baseElements + len(b)/bytesPerElement
	mayExceed := len(b) > 2*limit // an element takes at least two bytes
	if mayExceed && countElements(b, m.ProtoReflect().Descriptor()) > limit {
		return nil, fmt.Errorf("a message of %d bytes has more than %d list elements", len(b), limit)
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("a message is not a WorkRequest: %w", err)
	}
	return m, nil
}

// countElements counts the nested messages and list elements up to the first malformed field. No type of the protocol is recursive.
func countElements(b []byte, of protoreflect.MessageDescriptor) (n int) {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		switch field := of.Fields().ByNumber(number); {
		case field == nil || kind != protowire.BytesType:
		case field.Message() != nil:
			_, _, tag := protowire.ConsumeTag(b)
			body, _ := protowire.ConsumeBytes(b[tag:])
			n += 1 + countElements(body, field.Message())
		case field.IsList():
			n++
		}
		b = b[size:]
	}
	return n
}

// ActorResult is the part of a result that belongs to one actor.
type ActorResult struct {
	First   int // the number of its first message in the batch
	Handled int
	State   []byte
	Effects []*apiv1.WorkEffect // ascending by message, and only of handled ones
	Failure *apiv1.WorkStop     // of the message after the handled ones, or nil
}

// CheckResult splits a result by actor. An error means that the worker has violated the protocol; it quotes nothing but numbers. What a
// handler can get wrong, such as sizes and names, is not checked here.
func CheckResult(b *apiv1.WorkBatch, r *apiv1.WorkResult) ([]ActorResult, error) {
	if len(r.States) != len(b.Counts) {
		return nil, fmt.Errorf("a result has %d states for %d actors", len(r.States), len(b.Counts))
	}
	actors, owners := make([]ActorResult, len(b.Counts)), make([]*ActorResult, 0, len(b.Values))
	for i, count := range b.Counts {
		actors[i] = ActorResult{First: len(owners), Handled: int(count), State: r.States[i]}
		for range count {
			owners = append(owners, &actors[i])
		}
	}
	if err := applyStops(owners, r.Stops); err != nil {
		return nil, err
	}
	for _, e := range r.Effects {
		if err := addEffect(owners, e); err != nil {
			return nil, err
		}
	}
	for _, a := range actors {
		if a.Handled > 0 || a.Failure != nil {
			return actors, nil
		}
	}
	return nil, errors.New("a result neither handles nor fails any message")
}

// applyStops takes the actor of each message.
func applyStops(owners []*ActorResult, stops []*apiv1.WorkStop) error {
	stopped := map[*ActorResult]bool{}
	for _, s := range stops {
		if uint64(s.Message) >= uint64(len(owners)) {
			return fmt.Errorf("a stop names message %d of %d", s.Message, len(owners))
		}
		a := owners[s.Message]
		if stopped[a] {
			return fmt.Errorf("the actor of message %d has two stops", s.Message)
		}
		stopped[a] = true
		a.Handled = int(s.Message) - a.First
		if s.Error != "" || s.ErrorType != "" {
			a.Failure = s
		}
	}
	return nil
}

func conflict(a, b *apiv1.WorkEffect) bool {
	const refuse = apiv1.WorkEffectKind_WORK_EFFECT_KIND_REFUSE
	return a.Message == b.Message && (a.Kind == refuse || b.Kind == refuse)
}

func addEffect(owners []*ActorResult, e *apiv1.WorkEffect) error {
	if uint64(e.Message) >= uint64(len(owners)) {
		return fmt.Errorf("an effect names message %d of %d", e.Message, len(owners))
	}
	a := owners[e.Message]
	switch {
	case int(e.Message) >= a.First+a.Handled:
		return fmt.Errorf("message %d has an effect, but was not handled", e.Message)
	case len(a.Effects) > 0 && a.Effects[len(a.Effects)-1].Message > e.Message:
		return fmt.Errorf("an effect of message %d follows one of a later message of its actor", e.Message)
	case len(a.Effects) > 0 && conflict(a.Effects[len(a.Effects)-1], e):
		return fmt.Errorf("message %d is refused, and has another effect", e.Message)
	case e.Kind < apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT || e.Kind > apiv1.WorkEffectKind_WORK_EFFECT_KIND_REFUSE:
		return fmt.Errorf("an effect of message %d has the unknown kind %d", e.Message, e.Kind)
	}
	a.Effects = append(a.Effects, e)
	return nil
}

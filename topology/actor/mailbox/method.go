package mailbox

// A message names its method in a header, after its own headers and before the envelope. Release 0.3.0 would ignore that header, and
// give the message to the type's only handler. So the envelope of a message with a method differs in a way that keeps it from there:
//
//	a Call is written as a Read    0.3.0 changes nothing and replies at once; the missing NoteMethod tells the caller of that
//	all others end in methodMark   0.3.0 cannot decode them: a Send becomes a dead letter, and the rest goes to the error policy
//
// A higher Version would let any client stop an application of 0.3.0.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MethodHeader is the key of the header with the name of a message's method, in a mailbox and on an input record.
const MethodHeader = "ms-method"

// MaxMethodBytes is the length limit of a method's name.
const MaxMethodBytes = MaxTypeBytes

const methodMark = 1

// CheckMethod validates the name of a method, which is like that of a type. "" stands for no method. Error: fault.InvalidRequest.
func CheckMethod(name string) error {
	if name != "" && CheckType(name) != nil {
		return fault.New(fault.InvalidRequest, "%.80q is not a valid name for a method", name).
			WithHint("use 1 to %d letters, digits, '_' and '-'", MaxMethodBytes)
	}
	return nil
}

// SerdeTopic is the topic that the serdes of a method are told, for a mailbox or its replies. So each method has subjects of its own in
// a schema registry.
func SerdeTopic(topic, method string) string {
	if method == "" {
		return topic
	}
	return topic + "." + method
}

// CutMethod returns the value of the last MethodHeader, and all other headers. It does not change headers.
func CutMethod(headers []record.Header) (method string, rest []record.Header) {
	isMethod := func(h record.Header) bool { return h.Key == MethodHeader }
	for i, h := range slices.Backward(headers) {
		switch {
		case !isMethod(h):
		case i == len(headers)-1 && !slices.ContainsFunc(headers[:i], isMethod):
			return string(h.Value), headers[:i:i]
		default:
			return string(h.Value), slices.DeleteFunc(slices.Clone(headers), isMethod)
		}
	}
	return "", headers
}

// Methods is the names of an actor type's methods, sorted. It is empty for a type without methods. A type with methods that also takes
// messages without one has the name "".
type Methods []string

// Named returns the methods without "".
func (ms Methods) Named() []string {
	if len(ms) > 0 && ms[0] == "" {
		return ms[1:]
	}
	return ms
}

// Check reports a message that the type does not take, for its method or for the lack of one. Error: fault.InvalidRequest.
func (ms Methods) Check(actorType, method string) error {
	if len(ms) == 0 && method == "" || slices.Contains(ms, method) {
		return nil
	}
	switch names := strings.Join(ms.Named(), ", "); {
	case names == "":
		return fault.New(fault.InvalidRequest, "the message names the method %.80q, and actor type %q has no methods", method, actorType)
	case method == "":
		return fault.New(fault.InvalidRequest, "the message names no method, and actor type %q needs one of: %s", actorType, names)
	default:
		return fault.New(fault.InvalidRequest, "actor type %q has no method %.80q, only: %s", actorType, method, names)
	}
}

// Digest tells different messages with one request id apart.
func (m *Message) Digest() Digest {
	if m.Method == "" {
		return DigestOf(m.Payload)
	}
	return DigestOf(append(appendText([]byte(MethodHeader), m.Method), m.Payload...))
}

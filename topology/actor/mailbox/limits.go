package mailbox

import (
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The limits of actors. A state or message fits into a batch of Kafka's default size, with its key and envelope.
const (
	MaxTypeBytes    = 64
	MaxIDBytes      = 1024
	MaxNameBytes    = 256       // of a timer's name, a tag or a request id
	MaxStateBytes   = 900 << 10 // of one actor
	MaxMessageBytes = 900 << 10 // of a message, reply or emitted record, with its headers
	MaxErrorBytes   = 8 << 10   // the text of an error in a reply is cut there
	MaxTimers       = 1000      // pending for one actor
	MaxFanOut       = 10_000    // sends, emits and timer changes for one message
	MaxEffectBytes  = 16 << 20  // of all those
)

// CheckType validates the name of an actor type. Error: fault.InvalidRequest.
func CheckType(name string) error {
	invalid := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-'
	}
	if name == "" || len(name) > MaxTypeBytes || strings.ContainsFunc(name, invalid) {
		return fault.New(fault.InvalidRequest, "%.80q is not a valid name for an actor type", name).
			WithHint("use 1 to %d letters, digits, '_' and '-'", MaxTypeBytes)
	}
	return nil
}

// CheckID validates the id of an actor. Error: fault.InvalidRequest.
func CheckID(id string) error { return checkText("an actor id", id, MaxIDBytes) }

// CheckName validates a timer's name, a tag or a request id; what says which, as in "a timer name". Error: fault.InvalidRequest.
func CheckName(what, name string) error { return checkText(what, name, MaxNameBytes) }

func checkText(what, text string, most int) error {
	switch {
	case text == "" || len(text) > most:
		return fault.New(fault.InvalidRequest, "%s has %d bytes, and must have 1 to %d", what, len(text), most)
	case !utf8.ValidString(text):
		return fault.New(fault.InvalidRequest, "%s is not UTF-8 text", what).WithHint("encode binary keys, for example in hex")
	}
	return nil
}

// CheckSize validates the size of a message, reply or record; what says which, as in "a reply". Error: fault.RecordTooLarge.
func CheckSize(what string, bytes int) error {
	if bytes > MaxMessageBytes {
		return fault.New(fault.RecordTooLarge, "%s has %d bytes, and the limit for actors is %d", what, bytes, MaxMessageBytes).
			WithHint("store large data elsewhere, and send a reference")
	}
	return nil
}

// headerOverhead is the most that the two lengths of a header take.
const headerOverhead = 6

// Size is what a payload and its headers count against MaxMessageBytes.
func Size(payload []byte, headers []record.Header) int {
	n := len(payload)
	for _, h := range headers {
		n += len(h.Key) + len(h.Value) + headerOverhead
	}
	return n
}

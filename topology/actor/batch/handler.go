package batch

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Handler returns one Result for each actor of a batch, in their order. It runs outside the task, which goes on committing, and must
// return when ctx ends. The batch is read-only, and the results are handed over.
//
// After an error that wraps ErrUnavailable, the task waits and delivers the messages again, without counting an attempt. After any
// other error, it delivers them one by one; the error of a batch with one message is that message's.
type Handler func(ctx context.Context, b *Batch) ([]Result, error)

// InlineHandler handles the one message of an actor within the task's step. The bytes of both sides are valid until the next call.
type InlineHandler func(ctx context.Context, now time.Time, a *Actor) Result

// ErrUnavailable says that a Handler cannot work at the moment, through no fault of the messages.
var ErrUnavailable = errors.New("the handler is unavailable")

// Batch is messages for distinct actors of one type and partition.
type Batch struct {
	Type      string
	Topic     string // the mailbox
	Partition record.Partition
	Now       time.Time // by the median clock of the cluster
	Actors    []Actor
}

// Actor is an actor with its next messages.
type Actor struct {
	ID       string
	State    []byte     // nil: it has none
	Messages []*Message // in order; only the first can be a timer's, so no timer is cancelled in the batch that delivers it
	Attempt  int        // of the first message, from 1
}

// Message is a message for a handler. Its kind is neither Read nor Expire. Its Method is one that the type takes, except that a
// Response has the method that was asked.
type Message struct {
	mailbox.Message
	Offset record.Offset // in the mailbox

	noticed bool // its caller knows that it is being retried
}

// Result is what an actor has made of its first len(Steps) messages. Err, if any, is the failure of the next one, which has not touched
// State. All others are delivered again, without counting an attempt. If several steps exceed a limit, their messages are delivered
// again one by one, to find the one that fails.
type Result struct {
	Steps   []Step
	Changed bool   // State replaces the actor's state
	State   []byte // nil: it is deleted
	Err     error  // is retried unless it is topology.Permanent or Undecodable, and then goes to the error policy

	// Wait, if positive, delays the actor's other messages, for a Handler that retries by itself. Err is then only told to a waiting
	// caller, and is neither logged nor passed to the policy.
	Wait time.Duration

	// Release, if not nil, is called once the task has passed the result on, unless the task ends first. It must not block. It also lets a
	// task without memory drop all results of the batch, and deliver their messages again without counting an attempt.
	Release func()
}

// Step is the effects of one message.
type Step struct {
	Refused bool   // the message has no effect, and Reply is the reason as text
	Reply   []byte // nil: none; ignored if nobody waits for it
	Sends   []Send
	Emits   []Emit
	Timers  []Timer // in order
}

// Send is a message to an actor of the same application.
type Send struct {
	To      mailbox.Address
	Method  string // one that the receiver takes, or the sender's message fails
	Payload []byte
	Ask     bool   // the reply comes back as a mailbox.Response
	Tag     string // is repeated in that
}

// Emit is a record for a topic. It gets the event time of the message.
type Emit struct {
	Topic      string
	Key, Value []byte // nil: null
	Headers    []record.Header
}

// Timer sets, replaces or cancels a named timer.
type Timer struct {
	Name    string
	Cancel  bool
	Due     time.Time // is raised to a millisecond after the task's clock
	Method  string    // as in Send
	Payload []byte
}

// Undecodable marks the error of a payload that the handler cannot read. A client's message then never reaches the error policy: its
// caller gets the error, or it becomes a dead letter.
func Undecodable(err error) error { return undecodableError{err} }

type undecodableError struct{ error }

func (e undecodableError) Unwrap() error { return e.error }

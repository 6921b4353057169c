package call

import (
	"context"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Operator inspects and repairs actors. Its methods block, and have the errors of Caller. fault.UnsupportedVersion means that the
// application runs an earlier build.
//
// Unstable: it serves the command line; programs use the HTTP or gRPC API.
type Operator interface {
	// DescribeActor reads what is committed. brief leaves the lists of messages out.
	DescribeActor(ctx context.Context, a Address, brief bool) (Description, error)
	// ListBlockedActors reads one page, oldest failed message first. It ignores the prefix.
	ListBlockedActors(ctx context.Context, s Scan) (BlockedActors, error)
	// ControlActors returns once the command is committed. Errors: fault.ConditionFailed, fault.InvalidRecord for a state that the type
	// cannot take, fault.RequestIDReused, *UnknownOutcomeError.
	ControlActors(ctx context.Context, c Command) (Outcome, error)
	// ResendDeadLetters delivers one page of dead letters again. Repeating it has no second effect.
	ResendDeadLetters(ctx context.Context, r Resend) (Resent, error)
}

// Description is an actor as an operator sees it.
//
// Unstable: see Operator.
type Description struct {
	SnapshotJSON
	StateVersion string   `json:"state_version"`
	Partition    int      `json:"partition"`         // of the mailbox
	Blocked      *Failure `json:"blocked,omitempty"` // nil: it is not

	// Retrying is the last failure of a message that the error policy tries again. It has no SinceMs, and a brief description may lack it.
	Retrying *Failure `json:"retrying,omitempty"`

	Waiting         int64     `json:"waiting"`          // including a failed message
	WaitingMessages []Excerpt `json:"waiting_messages"` // the first ones
	RecentMessages  []Excerpt `json:"recent_messages"`  // oldest first
	Notes           []string  `json:"notes"`            // what is missing here, and why
}

// Failure says why an actor is blocked, or retried. Error and Traceback are empty if Message is redacted.
//
// Unstable: see Operator.
type Failure struct {
	ID        string  `json:"id"`
	Partition int     `json:"partition"`
	SinceMs   int64   `json:"since_ms"`
	Version   string  `json:"version,omitempty"` // of the worker
	ErrorType string  `json:"error_type,omitempty"`
	Error     string  `json:"error,omitempty"`
	Traceback string  `json:"traceback,omitempty"`
	Message   Excerpt `json:"message"`
}

// Excerpt is a message of a mailbox, with the beginning of its payload.
//
// Unstable: see Operator.
type Excerpt struct {
	Offset   int64  `json:"offset"`
	Kind     string `json:"kind"`
	TimeMs   int64  `json:"time_ms"`
	Bytes    int    `json:"bytes"`
	Source   string `json:"source,omitempty"`   // the input record, as "topic/partition@offset"
	Redacted bool   `json:"redacted,omitempty"` // the user may not read it, so the fields below are empty

	Text      string `json:"text,omitempty"`
	Base64    []byte `json:"base64,omitempty"` // instead of Text, if the payload is not UTF-8
	Truncated bool   `json:"truncated,omitempty"`
	User      string `json:"user,omitempty"`
	FromType  string `json:"from_type,omitempty"`
	FromID    string `json:"from_id,omitempty"`
	Timer     string `json:"timer,omitempty"`
	Method    string `json:"method,omitempty"` // of a response: the one that was asked
}

// BlockedActors is a page of the blocked actors of a type, without tracebacks and payloads.
//
// Unstable: see Operator.
type BlockedActors struct {
	Total  int64     `json:"total"`
	Actors []Failure `json:"actors"`
	Cursor string    `json:"cursor"` // empty after the last page
	AsOf   string    `json:"as_of"`  // stands for the failures that all pages together have now; see Command.AsOf
}

// Command repairs an actor, or all blocked actors of a type.
//
// Unstable: see Operator.
type Command struct {
	To        Address // without an id for All
	Verb      string  // retry, skip, edit or delete
	All       bool
	State     []byte // for edit
	RequestID string // as in Request

	IfStateVersion string // for edit and delete
	IfOffset       *int64 // of the failed message, for retry and skip

	// AsOf is required for a skip of All. That of a list spares all later failures, so a second skip takes no message that nobody has
	// seen, even with another request id. "now" spares none.
	AsOf string
}

// Check validates the command. Errors: fault.InvalidRequest, fault.RecordTooLarge.
func (c Command) Check() error {
	verb := mailbox.Verb(c.Verb)
	unblocks, skipsAll := verb == mailbox.Retry || verb == mailbox.Skip, verb == mailbox.Skip && c.All
	switch {
	case !unblocks && verb != mailbox.Edit && verb != mailbox.Delete:
		return fault.New(fault.InvalidRequest, "the command %.40q is not retry, skip, edit or delete", c.Verb)
	case c.All && (!unblocks || c.To.ID != "" || c.IfOffset != nil):
		return fault.New(fault.InvalidRequest, "only retry and skip apply to all blocked actors, and then take no id and no offset")
	case unblocks && c.IfStateVersion != "", !unblocks && c.IfOffset != nil:
		return fault.New(fault.InvalidRequest, "the condition of retry and skip is an offset, and that of edit and delete a state version")
	case skipsAll && c.AsOf == "":
		return fault.New(fault.InvalidRequest, "a skip for all blocked actors must say which failures it means").
			WithHint(`pass the as_of of their list, or "now" for any`)
	case !skipsAll && c.AsOf != "":
		return fault.New(fault.InvalidRequest, "only a skip for all blocked actors takes as_of")
	case len(c.IfStateVersion) > mailbox.MaxNameBytes:
		return fault.New(fault.InvalidRequest, "the state version %.40q is invalid", c.IfStateVersion)
	case verb != mailbox.Edit && len(c.State) > 0:
		return fault.New(fault.InvalidRequest, "only edit takes a state")
	case len(c.State) > mailbox.MaxStateBytes:
		return fault.New(fault.RecordTooLarge, "the state has %d bytes, and the limit for actors is %d", len(c.State), mailbox.MaxStateBytes)
	}
	if err := CheckRequestID(c.RequestID); err != nil || c.All {
		return err
	}
	return c.To.Check()
}

// Outcome is what a Command has done.
//
// Unstable: see Operator.
type Outcome struct {
	Actors    int64  `json:"actors"`  // how many it has applied to
	Blocked   bool   `json:"blocked"` // after edit and delete: the actor still needs a retry or a skip
	RequestID string `json:"request_id"`
}

// Resend selects dead letters.
//
// Unstable: see Operator.
type Resend struct {
	App       string `json:"-"`
	Type      string `json:"type"`  // empty: any
	ID        string `json:"id"`    // empty: any
	Topic     string `json:"topic"` // empty: APP-dead-letter
	Partition int    `json:"partition"`
	Offset    *int64 `json:"offset"` // with Partition, one dead letter by its place in Topic
	Calls     bool   `json:"calls"`  // also calls and asks, whose senders were told that they have failed
	Cursor    string `json:"cursor"`
}

// Resent accounts for every selected dead letter of a page.
//
// Unstable: see Operator.
type Resent struct {
	Sent       int          `json:"sent"`
	SentBefore int          `json:"sent_before"`
	Left       []LeftLetter `json:"left"`
	Warning    string       `json:"warning,omitempty"` // what the sent ones may have undone
	Cursor     string       `json:"cursor"`            // empty after the last page
}

// LeftLetter is a dead letter that was not sent.
//
// Unstable: see Operator.
type LeftLetter struct {
	Partition int    `json:"partition"`
	Offset    int64  `json:"offset"`
	Reason    string `json:"reason"`
}

var _ Operator = retrying{}

func (c retrying) operator() (Operator, error) {
	if o, ok := c.attempt.(Operator); ok {
		return o, nil
	}
	return nil, fault.New(fault.UnsupportedVersion, "the transport of this client cannot inspect or repair actors")
}

// DescribeActor implements Operator.
func (c retrying) DescribeActor(ctx context.Context, a Address, brief bool) (Description, error) {
	o, err := c.operator()
	if err != nil {
		return Description{}, err
	}
	return read(ctx, c, a, func(ctx context.Context, a Address) (Description, error) { return o.DescribeActor(ctx, a, brief) })
}

// ListBlockedActors implements Operator.
func (c retrying) ListBlockedActors(ctx context.Context, s Scan) (BlockedActors, error) {
	o, err := c.operator()
	if err != nil {
		return BlockedActors{}, err
	}
	return read(ctx, c, s, o.ListBlockedActors)
}

// ControlActors implements Operator.
func (c retrying) ControlActors(ctx context.Context, command Command) (outcome Outcome, _ error) {
	o, err := c.operator()
	if err != nil {
		return outcome, err
	}
	if command.RequestID == "" {
		command.RequestID = NewRequestID()
	}
	if err := command.Check(); err != nil {
		return outcome, err
	}
	err = c.untilKnown(ctx, command.RequestID, func(ctx context.Context) (err error) {
		outcome, err = o.ControlActors(ctx, command)
		return err
	})
	return outcome, err
}

// ResendDeadLetters implements Operator.
func (c retrying) ResendDeadLetters(ctx context.Context, r Resend) (Resent, error) {
	o, err := c.operator()
	if err != nil {
		return Resent{}, err
	}
	return read(ctx, c, r, o.ResendDeadLetters)
}

package txn

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Settings apply to all transactional ids of a node.
type Settings struct {
	// MaxTimeout is the longest transaction timeout that a producer may request.
	MaxTimeout time.Duration
	// Expiry is how long an unused id is kept.
	Expiry time.Duration
	// MaxPartitions is how many partitions one transaction may write to: they are all in its row.
	MaxPartitions int
	// MaxWaiting is how many requests of one id may wait.
	MaxWaiting int
}

// DefaultSettings returns Kafka's defaults where it has one.
func DefaultSettings() Settings {
	return Settings{MaxTimeout: 15 * time.Minute, Expiry: 7 * 24 * time.Hour, MaxPartitions: 10_000, MaxWaiting: 16_384}
}

// Effects is what must happen because of one Step. Each Append, Mark and Allocate must get exactly one result, if only by a
// timeout.
type Effects struct {
	Replies  []Reply
	Appends  []Append // one at most, and none while another is in flight
	Marks    []Mark
	Allocate bool      // get a new producer id; it comes back as Allocated
	Decided  []bool    // for each transaction decided in this Step, whether it commits; for metrics
	TimedOut *Row      // not nil: this transaction was aborted by its timeout; for logging
	Wake     time.Time // deliver Tick at this time; zero: never
	Idle     bool      // no transaction is open, and all state is in the log: the coordinator may be dropped
	Stop     error     // not nil: another coordinator has this id; deliver no more input, and fail waiting requests with this error
}

// Reply is the response to one request. Answer has the type that the request names, or is nil with an error.
type Reply struct {
	Req    ReqID
	Answer any
	Err    error
}

// Append is a frame for the log of the id's partition. The log must accept it only in the term that is the coordinator's epoch.
// Its result comes back as Appended.
type Append struct {
	Token uint64
	Frame []byte
}

// Mark requests a marker in a partition, at its current leader. Its result comes back as Marked.
type Mark struct {
	Token uint64
	TopicPartition
	Marker record.Marker
}

// Coordinator is the transaction coordinator of one transactional id. It is a pure state machine and not safe for concurrent use:
// one actor owns it.
type Coordinator struct {
	set   Settings
	epoch record.Epoch
	row   Row // as decided; the log follows

	// The partitions of the last transaction that had any. A producer mostly writes to the same partitions again, so the first
	// row of the next transaction lists them too, which saves a write for each.
	expected []TopicPartition
	abortAt  time.Time // of the open transaction

	log    writer
	marks  markers
	parked []waiter  // waiting for the previous transaction to end, or for a producer id; in arrival order
	held   []waiter  // decided, and waiting for the log
	nextAt time.Time // no waiter's deadline is earlier

	spare      record.ProducerID // allocated and not assigned yet, or record.NoProducer
	allocating bool

	token uint64
	now   time.Time
	ahead time.Duration
	eff   Effects
}

// NewCoordinator makes the coordinator of the id whose row Load has returned. Its epoch is the term of the leader that served
// Load.
func NewCoordinator(stored Row, epoch record.Epoch, set Settings) *Coordinator {
	if stored.State == Dead {
		stored = absent(stored.ID)
	}
	return &Coordinator{set: set, epoch: epoch, row: stored, spare: record.NoProducer}
}

// SetClock sets how far the time of the next Steps is ahead of the cluster's median clock. Rows use the median clock.
func (c *Coordinator) SetClock(ahead time.Duration) { c.ahead = ahead }

// State returns the current state of the id; the log may not have it yet.
func (c *Coordinator) State() State { return c.row.State }

// OpenSinceMs returns when the transaction began while State is Open, in Unix ms, and -1 else.
func (c *Coordinator) OpenSinceMs() int64 {
	if !c.row.State.Open() {
		return -1
	}
	return c.row.StartMs
}

// Step takes one input and says what must happen. It does no I/O and reads no clock; now must not go back.
func (c *Coordinator) Step(now time.Time, in Input) Effects {
	c.now = now
	c.timeOut()
	c.dropLate()
	switch in := in.(type) {
	case Init:
		c.request(waiter{in: in, req: in.Req, deadline: in.Deadline})
	case Add:
		c.request(waiter{in: in, req: in.Req, deadline: in.Deadline})
	case End:
		c.request(waiter{in: in, req: in.Req, deadline: in.Deadline})
	case Abort:
		c.request(waiter{in: in, req: in.Req, deadline: in.Deadline})
	case Describe:
		c.describe(in.Req)
	case Expire:
		c.expire()
	case Appended:
		c.onAppended(in)
	case Allocated:
		c.onAllocated(in)
	case Marked:
		c.onMarked(in)
	case Tick:
	default:
		must(false, "unknown input %T", in)
	}
	if c.eff.Stop == nil {
		c.mark()
		c.write()
	}
	eff := c.eff
	c.eff = Effects{}
	eff.Wake = earliest(earliest(c.nextAt, c.abortAt), earliest(c.log.wake(), c.marks.retryAt))
	eff.Idle = !c.row.State.Open() && c.log.settled() && len(c.parked) == 0 && !c.allocating
	return eff
}

func (c *Coordinator) wallMs() int64 { return c.now.Add(-c.ahead).UnixMilli() }

// timeOut aborts a transaction that has been open for too long. Its remaining time is read from the row once, so that a clock
// change cannot extend it beyond its timeout.
func (c *Coordinator) timeOut() {
	if c.row.State != Ongoing {
		return
	}
	if c.abortAt.IsZero() {
		ageMs := min(max(c.wallMs()-c.row.StartMs, 0), c.row.Timeout.Milliseconds())
		c.abortAt = c.now.Add(c.row.Timeout - time.Duration(ageMs)*time.Millisecond)
	}
	if !c.now.Before(c.abortAt) {
		was := c.row
		c.eff.TimedOut = &was
		c.abort(true)
	}
}

func (c *Coordinator) describe(req ReqID) {
	if c.row.State == Dead {
		c.reply(req, nil, c.notFound())
		return
	}
	r := c.row
	if c.marks.open != nil {
		r.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), func(p TopicPartition) bool { return c.marks.open[p] == nil })
	}
	c.reply(req, r, nil)
}

func (c *Coordinator) expire() {
	unused := c.row.State != Dead && !c.row.State.Open() && len(c.parked)+len(c.held) == 0
	if unused && c.wallMs()-c.row.UpdatedMs >= c.set.Expiry.Milliseconds() {
		c.row = absent(c.row.ID)
		c.changed()
	}
}

func (c *Coordinator) reply(req ReqID, answer any, err error) {
	c.eff.Replies = append(c.eff.Replies, Reply{req, answer, err})
}

func (c *Coordinator) stop(why error) {
	c.eff.Stop = fault.New(fault.NotCoordinator, "coordinate transactional id %q: %w", c.row.ID, why).
		WithHint("find the coordinator again")
}

func (c *Coordinator) notFound() error {
	return fault.New(fault.TransactionalIDNotFound, "transactional id %q does not exist", c.row.ID).
		WithHint("check the name with a listing of transactions")
}

// earliest returns the earlier time; zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// retryBackoff is the delay before a failed write of a row or a marker is retried. It has no jitter, so the core stays deterministic.
var retryBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 640 * time.Millisecond}

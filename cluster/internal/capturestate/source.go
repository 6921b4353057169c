package capturestate

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Source is a connect.Source that reports the state of its tables. The goroutine that calls Read calls its methods, and none blocks.
type Source interface {
	// Attach is called before Open or Stored. route returns the topic that the transforms give a record, or "" if they drop it.
	Attach(b *Barrier, route func(connect.Record) string, used TopicUsed)
	// Observe reports what the transforms have made of a record: nil if they have dropped it. It omits the cleanup of an outbox.
	Observe(r, out *connect.Record)
	// Placed reports that a record for one topic will be written to another or the same, which has this ID. It may omit repetitions.
	Placed(from, to string, id record.TopicID)
	// DeadLettered reports that a record has become a dead letter.
	DeadLettered(r *connect.Record)
	// TakeOmissions returns source offsets that must be durable before the records that have been reported since the last call.
	TakeOmissions() []connect.Position
	// Checkpoint returns what holds once all records that Read has returned are durable, or nil if nothing has changed. The caller
	// may replace the fields of its tables.
	Checkpoint() *Checkpoint
	// Stored is called in place of Open, and returns the tables that source offsets describe.
	Stored(from connect.Resume) ([]SourceTable, error)
}

// TopicUsed reports whether a topic has ever had a record. It blocks.
type TopicUsed func(ctx context.Context, topic string) (bool, error)

// Checkpoint is the state of a source at one point in its records. It is immutable once it is published.
type Checkpoint struct {
	Tables     []SourceTable `json:"tables,omitempty"`
	ListedAt   time.Time     `json:"listed_at,omitzero"`   // Tables has all tables that were created before
	CompleteAt time.Time     `json:"complete_at,omitzero"` // all earlier commits are read
	Flushed    uint64        `json:"flushed,omitempty"`    // the last request of the Barrier that is fulfilled
}

// MaxRoutes bounds the topics that are remembered for one table, since transforms may derive them from its rows.
const MaxRoutes = 64

// SourceTable is what a source knows of a Table.
type SourceTable struct {
	Schema   string   `json:"schema"`
	Name     string   `json:"name"`
	Topics   []string `json:"topics"`
	Snapshot bool     `json:"snapshot,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Shape    string   `json:"shape,omitempty"`
	Dropped  bool     `json:"dropped,omitempty"`
	Caveat   string   `json:"caveat,omitempty"`
	Unlogged []string `json:"unlogged,omitempty"`

	// TopicIDs identifies the topics that have got the table's rows, by name. A topic with another ID, or none, may lack them.
	TopicIDs map[string]string `json:"topic_ids,omitempty"`

	Compared *Comparison `json:"compared,omitempty"` // nil: the source does not compare it
	Milestones
}

// Milestones show whether a truncation of one table has removed the rows of another from a shared topic. 0 means never.
type Milestones struct {
	ReadMs      int64 `json:"read_ms,omitempty"` // when its last snapshot began, or its warnings were dismissed
	TruncatedMs int64 `json:"truncated_ms,omitempty"`
}

// Barrier numbers the flush requests for a task on one node, across its attempts. A source fulfils all pending requests at once.
// It is safe for concurrent use.
type Barrier struct {
	ID        uint64 // the numbers of different barriers are unrelated
	requested atomic.Uint64
	wake      chan struct{}
}

// NewBarrier returns a barrier without requests.
func NewBarrier() *Barrier { return &Barrier{ID: rand.Uint64() | 1, wake: make(chan struct{}, 1)} }

// Request adds a request.
func (b *Barrier) Request() {
	b.requested.Add(1)
	b.Wake()
}

// Requested returns the number of the latest request.
func (b *Barrier) Requested() uint64 { return b.requested.Load() }

// Wake interrupts a source that waits for its database's log.
func (b *Barrier) Wake() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Woken has a value after Wake.
func (b *Barrier) Woken() <-chan struct{} { return b.wake }

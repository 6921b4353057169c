package site

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// The settings of a mirror that its parts read.
const (
	KeyRefresh        = "refresh.interval.ms"
	KeyBytesPerSecond = "max.bytes.per.second"
	KeyACLs           = "sync.acls.enabled"
	KeyQuotas         = "sync.quotas.enabled"

	KeyGrowthUnchecked = "sync.growth.unchecked.topics"
)

// Env is the environment of a task attempt, or of one request. It is immutable, and safe for concurrent use.
type Env struct {
	Task   connect.Task
	Target mirror.Target

	// Source reaches the other cluster, whose ID is SourceID. It is nil only in a forced promotion that could not connect.
	Source   *kgo.Client
	SourceID string
	// NewSource returns another client of the other cluster, which the caller closes.
	NewSource func(context.Context, ...kgo.Opt) (*kgo.Client, error)

	Listed   []string // the topics that the settings name, if they have no pattern
	HasTopic func(name string) bool
	HasGroup func(name string) bool

	// Stored holds the connector's source offsets at the start, by Where. Each part has a prefix of its own there.
	Stored map[string]connect.Position
	// Store returns when source offsets are durable. Position.At must not decrease. It is nil in a request.
	Store func(context.Context, ...connect.Position) error
}

// Owns reports whether this task copies a partition, in either direction. It does not depend on which other topics there are.
func (e *Env) Owns(topic string, partition int) bool {
	return (messages.Hash(topic)+uint64(partition))%uint64(e.Task.Count) == uint64(e.Task.Number)
}

// Leads reports whether this task does what only one task of a mirror does.
func (e *Env) Leads() bool { return e.Task.Number == 0 }

// Part is one job of a mirror's task. Warnings and Report do no I/O, and may be called while Run runs.
type Part interface {
	// Run blocks until its context ends. An error ends the task attempt, so a fault of one topic or group is a warning instead.
	Run(context.Context) error
	// Warnings is that of connect.Warner.
	Warnings() []string
	// Report adds the part's progress. Progress.Copied is not nil.
	Report(*mirror.Progress)
}

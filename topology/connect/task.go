package connect

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Task is all that one task of a connector has.
type Task struct {
	Connector     string
	Number, Count int    // it is task Number of Count, from 0
	Config        Config // with defaults, and with secrets resolved
	// Preview says that only some records are looked at: nothing on the other side may be made, taken or acknowledged.
	Preview bool
	Logger  *slog.Logger
	Now     func() time.Time

	// Dial connects over TCP, and refuses addresses that connectors may not reach.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Files opens the folder below which connectors have their files. The caller closes it. Error: the member has none.
	Files func() (*os.Root, error)
	// Program looks up a program that the member allows by its name.
	Program func(name string) (Program, error)
	// ClusterID is what the Kafka door of the connector's own cluster calls it. Mirrors know by it what has been here before.
	ClusterID string
	// Cluster is nil in Check and in a preview.
	Cluster Cluster
	// Topic describes a topic of the connector's own cluster; false: there is none. It does not block. It may be nil in tests.
	Topic func(name string) (TopicInfo, bool)

	// Written reports whether the user has set a setting, which Config does not tell from its default. It may be nil in tests.
	Written func(key string) bool
	// Legacy says that the settings were stored by release 0.2.0, so what is refused since must only be warned of.
	Legacy bool
	// Snapshots has the last request for each table that was ever named, by SCHEMA.TABLE.
	Snapshots map[string]Snapshot
}

// Has reports whether the user has set a setting.
func (t Task) Has(key string) bool { return t.Written != nil && t.Written(key) }

// TopicInfo is what a plugin may know of a topic.
type TopicInfo struct {
	ID         string // another one when the topic is made again
	Partitions int
	Compacted  bool
	Stream     bool // SQL writes a stream to it, so a key does not name a row
}

// Snapshot asks a source to read a table again.
type Snapshot struct {
	ID       uint64 `json:"id"`                 // another one for each request; not 0
	Truncate bool   `json:"truncate,omitempty"` // a truncation comes first, also where no row is known to be gone
	Dismiss  bool   `json:"dismiss,omitempty"`  // nothing is read: only the table's warning is cleared
}

// Program is how to start another program. Env is all of its environment.
type Program struct {
	Command []string
	Env     []string
	Dir     string
}

// Cluster is the cluster that a connector belongs to, with the rights of the connector's owner. Its calls block.
type Cluster interface {
	// Emit writes records of a sink to topics, through the sink's converters, and returns when they are durable.
	Emit(ctx context.Context, records []Record) error
	// Shape makes a topic, or brings it to at least as many partitions and to these settings. Unknown settings are left out.
	Shape(ctx context.Context, topic string, partitions int, settings map[string]string) error
	// Advance moves positions of a group forward, never back. It leaves a group that has members as it is.
	Advance(ctx context.Context, group string, next map[Partition]record.Offset) error
}

package connect

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Task holds the settings and resources of one task of a connector.
type Task struct {
	Connector     string
	Number, Count int    // the task's index, from 0, and the number of tasks
	Config        Config // with defaults, and with secrets resolved
	// Preview means that a few records are only being inspected. The task must not create, consume or acknowledge anything in the
	// external system.
	Preview bool
	Logger  *slog.Logger
	Now     func() time.Time

	// Dial connects over TCP, and rejects addresses that connectors may not reach.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Files opens the directory that holds connectors' files. The caller closes it. It fails if the node has no such directory.
	Files func() (*os.Root, error)
	// Program looks up, by name, a program that the node allows.
	Program func(name string) (Program, error)
	// ClusterID is the ID that the Kafka listener of the connector's own cluster reports. Mirrors use it to detect records that
	// have been in this cluster before.
	ClusterID string
	// Cluster is nil in Check and in a preview.
	Cluster Cluster
	// Topic describes a topic of the connector's own cluster, or returns false if there is none. It does not block. It may be nil
	// in tests.
	Topic func(name string) (TopicInfo, bool)

	// Hold reports how many bytes the plugin buffers now, and returns the most that it should: all connectors of a node share its
	// memory. It does not block. It may be nil in tests, in Check and in a preview.
	Hold func(bytes int64) (most int64)

	// Written reports whether the user has set a setting; Config does not distinguish that from a default. It may be nil in
	// tests.
	Written func(key string) bool
	// Legacy means that release 0.2.0 stored the settings, so settings that later releases reject must only cause a warning.
	Legacy bool
	// Snapshots holds the latest snapshot request for each table that ever had one, by SCHEMA.TABLE.
	Snapshots map[string]Snapshot
	// Services holds what the node lends to one of its own plugins. It may be nil.
	//
	// Unstable: it is for the engine.
	Services any
}

// Has reports whether the user has set a setting.
func (t Task) Has(key string) bool { return t.Written != nil && t.Written(key) }

// TopicInfo describes a topic to a plugin.
type TopicInfo struct {
	ID         string // changes when the topic is recreated
	Partitions int
	Compacted  bool
	Stream     bool // SQL writes a stream to the topic, so a key does not identify a row
}

// Snapshot is a request to a source to read a table again.
type Snapshot struct {
	ID       uint64 `json:"id"`                 // differs for each request; not 0
	Truncate bool   `json:"truncate,omitempty"` // write a truncation first, even if no row is known to be deleted
	Dismiss  bool   `json:"dismiss,omitempty"`  // read nothing, and only clear the table's warning
}

// Program describes how to start an external program. Env is its entire environment.
type Program struct {
	Command []string
	Env     []string
	Dir     string
}

// Cluster gives access to the connector's own cluster, with the permissions of the connector's owner. Its methods block.
type Cluster interface {
	// Emit writes records of a sink to topics, through the sink's converters, and returns when they are durable.
	Emit(ctx context.Context, records []Record) error
	// Shape creates a topic, or gives an existing topic at least this many partitions and these settings. Unknown settings are
	// ignored.
	Shape(ctx context.Context, topic string, partitions int, settings map[string]string) error
	// Advance moves the committed offsets of a consumer group forward, never back. It does not change a group that has members.
	Advance(ctx context.Context, group string, next map[Partition]record.Offset) error
}

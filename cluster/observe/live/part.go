package live

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app"

	"github.com/millstream-io/millstream/cluster/observe/traffic"
)

// Part is one node's local report. It is sent as JSON, also between builds, so keys are only ever added.
type Part struct {
	Uptime     time.Duration   `json:"uptime"` // by a monotonic clock
	FreeBytes  int64           `json:"free_bytes"`
	Reasons    []string        `json:"reasons,omitempty"`
	Notes      []string        `json:"notes,omitempty"`
	Damaged    int64           `json:"damaged,omitempty"`
	Troubled   int64           `json:"troubled,omitempty"` // among the partitions that it leads
	Logs       []Log           `json:"logs,omitempty"`     // ascending by topic
	Groups     []GroupPart     `json:"groups,omitempty"`   // that it coordinates, ascending by name
	Apps       []AppPart       `json:"apps,omitempty"`
	Connectors []ConnectorPart `json:"connectors,omitempty"`
	Flows      []traffic.Flow  `json:"flows,omitempty"`

	// Of the whole process. Older builds send neither.
	CPUSeconds  float64 `json:"cpu_seconds,omitempty"`
	MemoryBytes int64   `json:"memory_bytes,omitempty"`

	Workers []app.NodeWorkers `json:"workers,omitempty"`
}

// Log lists the partitions of a topic that a node leads, ascending: partition, log start offset and high watermark.
type Log struct {
	Topic  string     `json:"topic"`
	Life   uint64     `json:"life"` // distinguishes topics that have had the same name
	Bounds [][3]int64 `json:"bounds"`

	Bytes       *int64 `json:"bytes,omitempty"`        // on its disk; nil if not known
	RemoteBytes int64  `json:"remote_bytes,omitempty"` // in the object store
}

// GroupPart is a group as its coordinator reports it.
type GroupPart struct {
	Name    string      `json:"name"`           // valid UTF-8
	Kind    string      `json:"kind,omitempty"` // empty from a build that has only classic groups
	State   string      `json:"state"`
	Members int64       `json:"members,omitempty"`
	Topics  []Positions `json:"topics,omitempty"` // ascending
}

// Positions lists the committed offsets of a group in a topic, ascending: partition, offset or -1, and commit time in Unix ms.
type Positions struct {
	Topic string     `json:"topic"`
	At    [][3]int64 `json:"at"`
}

// AppPart is the state and counters of an application's tasks on one node.
type AppPart struct {
	Name        string         `json:"name"`
	Paused      bool           `json:"paused,omitempty"`
	Tasks       int64          `json:"tasks"`
	Running     int64          `json:"running"`
	Failed      int64          `json:"failed,omitempty"`
	CPUSeconds  float64        `json:"cpu_seconds"`
	MemoryBytes int64          `json:"memory_bytes"`
	DiskBytes   int64          `json:"disk_bytes"`
	Inputs      []TopicPart    `json:"inputs,omitempty"` // ascending
	Outputs     []TopicPart    `json:"outputs,omitempty"`
	Operators   []OperatorPart `json:"operators,omitempty"`
	Job         *JobPart       `json:"job,omitempty"`
	Degraded    app.Degraded   `json:"degraded,omitzero"`

	BlockedActors int64 `json:"blocked_actors,omitempty"`
}

// TopicPart is how many records tasks have read from a topic, or written to it.
type TopicPart struct {
	Topic    string `json:"topic"`
	Records  int64  `json:"records"`
	Internal bool   `json:"internal,omitempty"`
}

// OperatorPart counts the records into and out of an operator.
type OperatorPart struct {
	Node string `json:"node"`
	In   int64  `json:"in"`
	Out  int64  `json:"out"`
}

// ConnectorPart is a connector, with the state and counters of its tasks on one node.
type ConnectorPart struct {
	Name    string           `json:"name"`
	Type    string           `json:"type"`
	Class   string           `json:"class"`
	Group   string           `json:"group,omitempty"` // of a sink
	Wish    string           `json:"wish"`
	Tasks   int64            `json:"tasks"` // on all nodes
	Failed  int64            `json:"failed,omitempty"`
	Held    int64            `json:"held,omitempty"` // tasks held back by a missing ACL, or after crashes of the node
	Error   string           `json:"error,omitempty"`
	Records map[string]int64 `json:"records,omitempty"` // by topic, from 0 on

	Degraded app.Degraded `json:"degraded,omitzero"`
}

// Shape is a topic as recorded in the metadata.
type Shape struct {
	Name                 string
	Life                 uint64
	Partitions, Replicas int
	Internal             bool
	Mirror               string
	Retention
}

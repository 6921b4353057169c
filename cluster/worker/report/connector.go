package report

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/connect"
)

// State is one of the six states that clients of Kafka Connect know.
type State string

// The states of a connector and of a task.
const (
	Running    State = "RUNNING"
	Paused     State = "PAUSED"
	Stopped    State = "STOPPED"
	Failed     State = "FAILED"
	Restarting State = "RESTARTING"
	Unassigned State = "UNASSIGNED"
)

// The types of connectors and plugins.
const (
	Source         = "source"
	Sink           = "sink"
	Converter      = "converter"
	Transformation = "transformation"
	Unknown        = "unknown" // the responding node does not have the plugin
)

// Hidden replaces a secret in settings that are shown. In a request it means "keep the stored value".
const Hidden = "[hidden]"

// Create is the request to create a connector.
type Create struct {
	Name         string            `json:"name"`
	Config       map[string]string `json:"config"`
	InitialState State             `json:"initial_state,omitempty"` // Running (the default), Paused or Stopped
}

// Info is the definition of a connector.
type Info struct {
	Name   string            `json:"name"`
	Config map[string]string `json:"config"`
	Tasks  []TaskID          `json:"tasks"`
	Type   string            `json:"type"`

	Owner string `json:"owner,omitempty"`

	// Only the response to new settings has these; see Validation.
	Warnings []string `json:"warnings,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// TaskID names a task.
type TaskID struct {
	Connector string `json:"connector"`
	Task      int    `json:"task"`
}

// Task is a task with its settings.
type Task struct {
	ID     TaskID            `json:"id"`
	Config map[string]string `json:"config"`
}

// Listed is a connector in a listing, with the requested expansions.
type Listed struct {
	Name   string  `json:"-"`
	Status *Status `json:"status,omitempty"`
	Info   *Info   `json:"info,omitempty"`
}

// Status is the status of a connector and its tasks.
type Status struct {
	Name      string         `json:"name"`
	Connector ConnectorState `json:"connector"`
	Tasks     []TaskState    `json:"tasks"`
	Type      string         `json:"type"`

	Plugin    string `json:"plugin,omitempty"`
	Guarantee string `json:"guarantee,omitempty"`
	Snapshots bool   `json:"snapshots,omitempty"` // it can read a table again

	Degraded app.Degraded `json:"degraded,omitzero"`  // of all tasks
	Warnings []string     `json:"warnings,omitempty"` // about the settings, which do not make it degraded, or a copied cluster

	Comparisons []Comparison `json:"comparisons,omitempty"` // of each captured table; not in a listing
}

// ConnectorState is the state of a connector as a whole.
type ConnectorState struct {
	State    State  `json:"state"`
	WorkerID string `json:"worker_id"`
	Trace    string `json:"trace,omitempty"`

	Reason string `json:"reason,omitempty"` // why it does not run although no user has paused it
}

// TaskState is the status of a task. Its counters restart from zero when the task moves to another node.
type TaskState struct {
	ID       int    `json:"id"`
	State    State  `json:"state"`
	WorkerID string `json:"worker_id"`
	Trace    string `json:"trace,omitempty"` // why it is Failed

	Reason       string           `json:"reason,omitempty"`  // why it is Unassigned or Paused
	Opening      bool             `json:"opening,omitempty"` // it is Running, and has not connected to the external system yet
	Finished     bool             `json:"finished,omitempty"`
	Records      int64            `json:"records"`
	DeadLetters  int64            `json:"dead_letters"`
	Rate         float64          `json:"records_per_second"`
	LastRecord   time.Time        `json:"last_record,omitzero"`
	LagRecords   *int64           `json:"lag_records,omitempty"` // nil: not known
	LagBytes     *int64           `json:"lag_bytes,omitempty"`
	FailingSince time.Time        `json:"failing_since,omitzero"` // it has been retried since then, because of LastError
	Retries      int64            `json:"retries,omitempty"`
	LastError    string           `json:"last_error,omitempty"`
	LastErrorAt  time.Time        `json:"last_error_at,omitzero"`
	Figures      map[string]int64 `json:"figures,omitempty"` // the plugin's own metrics
	Degraded     app.Degraded     `json:"degraded,omitzero"`
	Warnings     []string         `json:"warnings,omitempty"` // what the task is skipping, and what to do

	Snapshot []connect.TableProgress `json:"snapshot,omitempty"` // the latest one since the task has started
}

// Snapshot asks a source to read a table again.
type Snapshot struct {
	Table    string `json:"table"`              // SCHEMA.TABLE
	Truncate bool   `json:"truncate,omitempty"` // emit a truncation first, even if no row is known to be deleted
	Dismiss  bool   `json:"dismiss,omitempty"`  // nothing is read: only the table's warning is cleared
}

// Compare asks a source to compare tables with their topics.
type Compare struct {
	Tables []string `json:"tables,omitempty"` // each as SCHEMA.TABLE; none stands for all
}

// Comparison is the last comparison of a captured table with its topic.
type Comparison struct {
	Table  string    `json:"table"`
	Result string    `json:"result,omitempty"` // "equal", "differs" or "cannot be compared"; "" if there was none
	Detail string    `json:"detail,omitempty"`
	Time   time.Time `json:"time,omitzero"` // when it ended
	// Pending means that a request for another one has not been answered yet.
	Pending bool `json:"pending,omitempty"`
}

// Skip names a record that a sink is to dead-letter instead of writing it.
type Skip struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Restart says what to restart (KIP-745). The tasks restart even without IncludeTasks, because a connector here consists only of
// its tasks.
type Restart struct {
	IncludeTasks bool
	OnlyFailed   bool
}

// Deleted is the response to the deletion of a connector.
type Deleted struct {
	Warnings []string `json:"warnings,omitempty"` // what could not be cleaned up
}

// Topics lists the topics that a connector has read or written (KIP-558).
type Topics struct {
	Topics []string `json:"topics"`
}

// Offsets holds a connector's source offsets or committed offsets (KIP-875).
type Offsets struct {
	Offsets []Offset `json:"offsets"`
}

// Offset is one offset. That of a sink is {"kafka_topic", "kafka_partition"} → {"kafka_offset"}, that of a source {"where"} →
// {"at": "1.2.3", "note"}. Numbers may be float64, json.Number, integers or strings. A nil Offset deletes the stored offset.
type Offset struct {
	Partition map[string]any `json:"partition"`
	Offset    map[string]any `json:"offset"`
}

// Level is the level of a logger.
type Level struct {
	Level        string `json:"level"`
	LastModified *int64 `json:"last_modified"` // in milliseconds since 1970
}

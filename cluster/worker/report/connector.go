package report

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app"
)

// State is one of the six that clients of Kafka Connect know.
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
	Unknown        = "unknown" // the member that answers has not the plugin
)

// Hidden stands for a secret in settings that are shown. In settings that are given it means "as it was".
const Hidden = "[hidden]"

// Create asks for a connector.
type Create struct {
	Name         string            `json:"name"`
	Config       map[string]string `json:"config"`
	InitialState State             `json:"initial_state,omitempty"` // Running, which "" is too, Paused or Stopped
}

// Info is how a connector is defined.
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

// Listed is a connector with what was asked for.
type Listed struct {
	Name   string  `json:"-"`
	Status *Status `json:"status,omitempty"`
	Info   *Info   `json:"info,omitempty"`
}

// Status is how a connector is doing.
type Status struct {
	Name      string         `json:"name"`
	Connector ConnectorState `json:"connector"`
	Tasks     []TaskState    `json:"tasks"`
	Type      string         `json:"type"`

	Plugin    string `json:"plugin,omitempty"`
	Guarantee string `json:"guarantee,omitempty"`

	Degraded app.Degraded `json:"degraded,omitzero"`  // of all tasks
	Warnings []string     `json:"warnings,omitempty"` // about the settings; they do not make it degraded
}

// ConnectorState is the state of a connector as a whole.
type ConnectorState struct {
	State    State  `json:"state"`
	WorkerID string `json:"worker_id"`
	Trace    string `json:"trace,omitempty"`

	Reason string `json:"reason,omitempty"` // why it does not run although nobody has paused it
}

// TaskState is the state of a task. Its counts begin anew when it comes to another member.
type TaskState struct {
	ID       int    `json:"id"`
	State    State  `json:"state"`
	WorkerID string `json:"worker_id"`
	Trace    string `json:"trace,omitempty"` // why it is Failed

	Reason       string           `json:"reason,omitempty"`  // why it is Unassigned or Paused
	Opening      bool             `json:"opening,omitempty"` // it is Running, and has not reached the other side yet
	Finished     bool             `json:"finished,omitempty"`
	Records      int64            `json:"records"`
	DeadLetters  int64            `json:"dead_letters"`
	Rate         float64          `json:"records_per_second"`
	LastRecord   time.Time        `json:"last_record,omitzero"`
	LagRecords   *int64           `json:"lag_records,omitempty"` // nil: not known
	LagBytes     *int64           `json:"lag_bytes,omitempty"`
	FailingSince time.Time        `json:"failing_since,omitzero"` // it is tried again and again, for LastError
	Retries      int64            `json:"retries,omitempty"`
	LastError    string           `json:"last_error,omitempty"`
	LastErrorAt  time.Time        `json:"last_error_at,omitzero"`
	Figures      map[string]int64 `json:"figures,omitempty"` // the plugin's own
	Degraded     app.Degraded     `json:"degraded,omitzero"`
	Warnings     []string         `json:"warnings,omitempty"` // what the task goes on without, and what to do
}

// Snapshot asks a source to read a table again.
type Snapshot struct {
	Table    string `json:"table"`              // SCHEMA.TABLE
	Truncate bool   `json:"truncate,omitempty"` // a truncation comes first, also where no row is known to be gone
	Dismiss  bool   `json:"dismiss,omitempty"`  // nothing is read: only the table's warning is cleared
}

// Restart says what is to begin anew. Without IncludeTasks all tasks do that too, since a connector is nothing but its tasks here.
type Restart struct {
	IncludeTasks bool
	OnlyFailed   bool
}

// Deleted is what is left to say of a connector that is gone.
type Deleted struct {
	Warnings []string `json:"warnings,omitempty"` // what could not be cleared away
}

// Topics are those that a connector has read or written.
type Topics struct {
	Topics []string `json:"topics"`
}

// Offsets are the positions of a connector.
type Offsets struct {
	Offsets []Offset `json:"offsets"`
}

// Offset is one position. That of a sink is {"kafka_topic", "kafka_partition"} → {"kafka_offset"}, that of a source {"where"} →
// {"at": "1.2.3", "note"}. Numbers may be float64, json.Number, whole or text. A nil Offset has the position forgotten.
type Offset struct {
	Partition map[string]any `json:"partition"`
	Offset    map[string]any `json:"offset"`
}

// Level is that of a logger.
type Level struct {
	Level        string `json:"level"`
	LastModified *int64 `json:"last_modified"` // in milliseconds since 1970
}

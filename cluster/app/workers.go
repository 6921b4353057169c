package app

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// Waiting is the state of an application of workers while no worker of its version is connected, its tasks have not started, or
// messages wait for the schema registry. It is Failed while an actor is blocked at a message, or its tasks cannot run.
const Waiting = "waiting"

// Workers is the status of an application whose handlers run in workers: processes that connect to the cluster.
type Workers struct {
	Version   string          `json:"version"` // that gets the batches
	Owner     string          `json:"owner,omitempty"`
	Problem   string          `json:"problem,omitempty"` // why it does not process everything; it never quotes a record
	Error     string          `json:"error,omitempty"`   // why a node cannot run its tasks
	Connected []Worker        `json:"connected"`         // by name; never null
	Failures  []WorkerFailure `json:"failures"`          // blocking ones first, then the newest; empty in a Listing; never null
}

// Worker is a connected worker. It reports its own CPU time and memory.
type Worker struct {
	Name        string          `json:"name"`
	Version     string          `json:"version"`
	Runtime     string          `json:"runtime"`
	Node        record.MemberID `json:"node"`
	Draining    bool            `json:"draining"`
	ConnectedMs int64           `json:"connected_ms"` // since 1970
	CPUSeconds  float64         `json:"cpu_seconds"`
	CPUCores    float64         `json:"cpu_cores"`    // between its last heartbeats
	MemoryBytes int64           `json:"memory_bytes"` // resident
	Messages    int64           `json:"messages"`     // handled since it connected
	InFlight    int             `json:"in_flight"`    // batches
}

// WorkerFailure is a message that a worker could not handle.
type WorkerFailure struct {
	ActorType string           `json:"actor_type"`
	Version   string           `json:"version"`
	ErrorType string           `json:"error_type"`
	AtMs      int64            `json:"at_ms"`
	Blocking  bool             `json:"blocking"` // its actor waits at this message
	Topic     string           `json:"topic"`    // the mailbox
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
	Source    string           `json:"source,omitempty"` // the input record, as "topic/partition@offset"

	Redacted  bool   `json:"redacted,omitempty"` // the caller may not read the record, and the fields below are empty
	ActorID   string `json:"actor_id,omitempty"`
	Timer     string `json:"timer,omitempty"`
	Value     string `json:"value,omitempty"` // the beginning of the message
	Error     string `json:"error,omitempty"`
	Traceback string `json:"traceback,omitempty"`
}

// Public returns f without what may quote its record.
func (f WorkerFailure) Public() WorkerFailure {
	f.Redacted, f.ActorID, f.Timer, f.Value, f.Error, f.Traceback = true, "", "", "", "", ""
	return f
}

// Place names the record as `millstream app skip` takes it.
func (f WorkerFailure) Place() string {
	return fmt.Sprintf("%s/%d@%d", f.Topic, f.Partition, f.Offset)
}

// NodeWorkers is what one node knows of an application of workers. It travels between nodes, so keys are only ever added.
type NodeWorkers struct {
	App       string          `json:"app"`
	Connected []Worker        `json:"connected,omitempty"` // to this node
	Served    bool            `json:"served,omitempty"`    // some node has a worker of the current version
	Paused    bool            `json:"paused,omitempty"`
	Blocked   int             `json:"blocked,omitempty"` // actors of this node's tasks
	Failed    int64           `json:"failed,omitempty"`  // messages, since the node started
	Error     string          `json:"error,omitempty"`   // why this node cannot run its tasks
	Failures  []WorkerFailure `json:"failures,omitempty"`

	// WaitsForRegistry says that messages wait, because the schema registry is unavailable.
	//
	// Unstable: only the engine sets and reads it.
	WaitsForRegistry bool `json:"waits_for_registry,omitempty"`
}

// Plus adds the report of another node.
func (n NodeWorkers) Plus(other NodeWorkers) NodeWorkers {
	return NodeWorkers{
		App: other.App, Connected: slices.Concat(n.Connected, other.Connected), Served: n.Served || other.Served,
		Paused: n.Paused || other.Paused, Blocked: n.Blocked + other.Blocked, Failed: n.Failed + other.Failed,
		Error: cmp.Or(n.Error, other.Error), Failures: slices.Concat(n.Failures, other.Failures),
		WaitsForRegistry: n.WaitsForRegistry || other.WaitsForRegistry,
	}
}

// State returns the state of the application, given that of its tasks, which is empty if there are none.
func (n NodeWorkers) State(ofTasks string) string {
	switch {
	case n.Error != "" || n.Blocked > 0 && !n.Paused:
		return Failed
	case n.Paused || ofTasks == Paused:
		return Paused
	case !n.Served || n.WaitsForRegistry || ofTasks == "":
		return Waiting
	}
	return ofTasks
}

// Problem says why the application does not process everything, or is empty. It quotes no record and names no topic.
func (n NodeWorkers) Problem() string {
	var all []string
	if n.Error != "" {
		all = append(all, "its tasks cannot run")
	}
	if n.Blocked > 0 {
		all = append(all, BlockedText(int64(n.Blocked)))
	}
	if !n.Served {
		all = append(all, "no worker is connected")
	}
	if n.WaitsForRegistry {
		all = append(all, "messages wait for the schema registry, which is unavailable")
	}
	return strings.Join(all, "; ")
}

// BlockedText says how many actors are blocked, as every status does.
//
// Unstable: it may move to an internal package.
func BlockedText(actors int64) string {
	if actors == 1 {
		return "1 actor is blocked by a failed message"
	}
	return fmt.Sprintf("%d actors are blocked by failed messages", actors)
}

package app

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
)

// The states that only an application of workers has.
const (
	Waiting = "waiting" // no worker of its version is connected
	Failed  = "failed"  // an actor is blocked at a message, or its tasks cannot run
)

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
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"` // -1 for a timer

	Redacted  bool   `json:"redacted,omitempty"` // the caller may not read Topic, and the fields below are empty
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

// Place names the record as `millstream app skip` takes it, or says that the message is a timer.
func (f WorkerFailure) Place() string {
	if f.Offset < 0 {
		return "a timer"
	}
	return fmt.Sprintf("%s/%d@%d", f.Topic, f.Partition, f.Offset)
}

// NodeWorkers is what one node knows of an application of workers. It travels between nodes, so keys are only ever added.
type NodeWorkers struct {
	App       string          `json:"app"`
	Connected []Worker        `json:"connected,omitempty"` // to this node
	Served    bool            `json:"served,omitempty"`    // some node has a worker of the current version
	Blocked   int             `json:"blocked,omitempty"`   // actors of this node's tasks
	Failed    int64           `json:"failed,omitempty"`    // attempts, since the node started
	Error     string          `json:"error,omitempty"`     // why this node cannot run its tasks
	Failures  []WorkerFailure `json:"failures,omitempty"`
}

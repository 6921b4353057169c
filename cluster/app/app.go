package app

import (
	"github.com/millstream-io/millstream/proto/record"

	"fmt"
)

// TaskState says what a task is doing.
type TaskState string

// The states of a task.
const (
	TaskStarting   TaskState = "starting"   // it takes over from its former life
	TaskRestoring  TaskState = "restoring"  // its stores come back from their changelogs
	TaskRunning    TaskState = "running"    // it processes records
	TaskPaused     TaskState = "paused"     // it takes no records; its stores can be read
	TaskRestarting TaskState = "restarting" // it has crashed, and begins again in a while
	TaskMoving     TaskState = "moving"     // it has ended on one member, and is about to begin on another
	TaskFailed     TaskState = "failed"     // it has crashed too often, or met an error that does not pass
	TaskStopped    TaskState = "stopped"    // it was told to
)

// The states of an application.
const (
	Running = "running"
	Paused  = "paused"
	Failed  = "failed"  // of a job: its last instance has ended with an error, or has died
	Unknown = "unknown" // of a job: its instances have not reached their new coordinator yet
)

// Report is what is told of an application that runs.
type Report struct {
	Name   string `json:"name"`
	Paused bool   `json:"paused"`
	Tasks  []Task `json:"tasks"` // by name; never null

	PauseReason string `json:"pause_reason,omitempty"` // see Listing

	Degraded Degraded `json:"degraded,omitzero"`
	Job      *Job     `json:"job,omitempty"` // nil: it runs on the nodes

	// What its tasks have counted since it began to run on their members: the figures fall when a member leaves.
	Usage     Usage      `json:"usage"`
	Operators []Operator `json:"operators"` // in the order of the plan; never null
	Inputs    []Traffic  `json:"inputs"`    // by topic; never null
	Outputs   []Traffic  `json:"outputs"`   // likewise; changelogs are left out, and the dead-letter topic until it has a record
}

// Job is what is reported of an application that runs in processes of its own. The members of its tasks and hosts are ids of instances.
type Job struct {
	State     string `json:"state"`               // Running, Paused, Failed or Unknown
	Instances int    `json:"instances"`           // that are reporting
	Error     string `json:"error,omitempty"`     // why it is Failed or Unknown
	FailedMs  int64  `json:"failed_ms,omitempty"` // when it failed, in milliseconds since 1970
}

// Task is one task. Topic, Partition and Offset name the record at which its last life ended with an error, where
// there was one.
type Task struct {
	Task      string           `json:"task"` // "<sub>_<partition>"
	State     TaskState        `json:"state"`
	Epoch     uint64           `json:"epoch"` // of its newest life
	Restarts  int              `json:"restarts"`
	Restoring []Restoring      `json:"restoring,omitempty"` // the stores that are not restored yet, by name
	Error     string           `json:"error,omitempty"`
	Topic     string           `json:"topic,omitempty"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`

	// Records that operators have let pass since the application began to run here: those that came too late for
	// their windows, all others, and both by operator and reason.
	Late    int64    `json:"late"`
	Skipped int64    `json:"skipped"`
	Passed  []Passed `json:"passed,omitempty"`
	Clock   *Clock   `json:"clock,omitempty"` // nil: no record has come yet

	// Records for which a join found no row, and rows of joined tables that are not in the partition of their key.
	Unmatched int64 `json:"unmatched,omitempty"`
	Misplaced int64 `json:"misplaced,omitempty"`

	// Actors that are blocked by a failed message, and the messages that wait in the store for them or for actors that are catching up.
	BlockedActors   int64 `json:"blocked_actors,omitempty"`
	WaitingMessages int64 `json:"waiting_messages,omitempty"`

	Load       Load        `json:"load,omitzero"`
	LastErrors []TaskError `json:"last_errors,omitempty"` // on its current host, newest first

	// Where it lives, where it is about to move, and who follows its changelogs. All are zero on a member that nobody can join.
	Member   record.MemberID   `json:"member,omitempty"`
	MovesTo  record.MemberID   `json:"moves_to,omitempty"`
	Standbys []record.MemberID `json:"standbys,omitempty"`
}

// Passed is how many records an operator has let pass for one reason.
type Passed struct {
	Node    string `json:"node"`
	Place   string `json:"place"` // file.go:line of the program
	Why     string `json:"why"`   // Late, "null key", "decode error, skip", …
	Records int64  `json:"records"`
}

// Late is the Why of records that came when their window and its grace were over.
const Late = "late"

// Clock is the stream time of a task, which is its watermark, and why it is there.
type Clock struct {
	StreamTimeMs int64        `json:"stream_time_ms"`       // 0: it has none yet
	MovedBy      *TimedRecord `json:"moved_by,omitempty"`   // the record that moved it there; nil: not known
	Ahead        int64        `json:"ahead,omitempty"`      // records of the newest life that were too far ahead to move it
	LastAhead    *TimedRecord `json:"last_ahead,omitempty"` // the last of them
	NewestMs     int64        `json:"newest_ms,omitempty"`  // the highest event time that it has read
	HeldBy       *Hold        `json:"held_by,omitempty"`
}

// Hold is an input partition that holds a watermark back, or that records wait for. It may be the input of a task further upstream.
type Hold struct {
	App       string           `json:"app"`   // that reads it
	Topic     string           `json:"topic"` // empty where that is another application, whose own tasks tell
	Partition record.Partition `json:"partition"`
	Reason    string           `json:"reason"` // oldest input, pending results, table or alignment
}

// String names the input and the reason. It is empty for nil.
func (h *Hold) String() string {
	switch {
	case h == nil:
		return ""
	case h.Topic == "":
		return fmt.Sprintf("application %s (%s)", h.App, h.Reason)
	}
	return fmt.Sprintf("%s/%d (%s)", h.Topic, h.Partition, h.Reason)
}

// TimedRecord is a record by its place, with its event time in milliseconds since 1970.
type TimedRecord struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
	TimeMs    int64            `json:"time_ms"`
}

// Restoring is how far a store is restored: up to Next of what ends at End.
type Restoring struct {
	Store   string        `json:"store"`
	Next    record.Offset `json:"next"`
	End     record.Offset `json:"end"`
	Records int           `json:"records"`
}

// Listing is one application of a list.
type Listing struct {
	Name    string `json:"name"`
	State   string `json:"state"` // Running or Paused; see also Job
	Tasks   int    `json:"tasks"`
	Running int    `json:"running"` // tasks that are running or paused
	Failed  int    `json:"failed"`
	Usage   Usage  `json:"usage"`

	BlockedActors int64 `json:"blocked_actors,omitempty"` // State is Failed then, unless it is Paused

	// PauseReason says why it has paused by itself. It is empty for a pause that a user has requested.
	PauseReason string `json:"pause_reason,omitempty"`

	Degraded Degraded `json:"degraded,omitzero"`
	Job      *Job     `json:"job,omitempty"`
	Workers  *Workers `json:"workers,omitempty"` // nil: its code does not run in workers
}

// Description is all that is told of an application that runs.
type Description struct {
	Name        string       `json:"name"`
	State       string       `json:"state"`       // Running or Paused; see also Job
	LagRecords  int64        `json:"lag_records"` // of all tasks
	Subs        []Sub        `json:"subtopologies"`
	Stores      []Store      `json:"stores"`
	Tasks       []TaskDetail `json:"tasks"`
	RowsCounted bool         `json:"rows_counted"`
	Hosts       []Host       `json:"hosts,omitempty"` // by member; none on a member that nobody can join
	Degraded    Degraded     `json:"degraded,omitzero"`
	Job         *Job         `json:"job,omitempty"`
	Findings    []Finding    `json:"findings,omitempty"` // why it is slow
	Workers     *Workers     `json:"workers,omitempty"`  // nil: its code does not run in workers
}

// Host is a member that runs an application.
type Host struct {
	Member      record.MemberID `json:"member"`
	Workers     int             `json:"workers"`
	Fingerprint string          `json:"fingerprint"`         // of its topology: they differ while a new one is rolled out
	CaughtUp    []string        `json:"caught_up,omitempty"` // tasks that it stands by for and has caught up with
	Error       string          `json:"error,omitempty"`     // why it has told nothing
	Address     string          `json:"address,omitempty"`   // that a job instance connects from
}

// Sub is one sub-topology. Its lists are sorted and never null.
type Sub struct {
	ID      int      `json:"id"`
	Inputs  []string `json:"inputs"`  // topics
	Outputs []string `json:"outputs"` // topics that are known before a record comes
	Stores  []string `json:"stores"`
	Tasks   int      `json:"tasks"`
}

// Store is one store over all its tasks. Rows and Bytes, of keys and values, are those of running tasks, -1 where
// they were not counted.
type Store struct {
	Name        string `json:"name"`
	Kind        string `json:"kind"` // key-value, window, session, suppress, or global: one copy on every host, in sub-topology -1
	Sub         int    `json:"subtopology"`
	KeyFormat   string `json:"key_format"` // as serde.Format names it; "": not known
	ValueFormat string `json:"value_format"`
	InMemory    bool   `json:"in_memory"`
	Changelog   string `json:"changelog"`          // topic; "": none; of a global table the one that it is a copy of
	WindowMs    int64  `json:"window_ms"`          // size of its windows, 0: none
	Calendar    string `json:"calendar,omitempty"` // "days in Europe/Berlin": its windows differ in size
	Sliding     bool   `json:"sliding,omitempty"`  // its windows slide, and hold records that are at most WindowMs-1 apart
	GapMs       int64  `json:"gap_ms,omitempty"`   // of its sessions
	RetentionMs int64  `json:"retention_ms"`       // 0: for ever
	Rows        int64  `json:"rows"`
	Bytes       int64  `json:"bytes"`
}

// TaskDetail is a task with its positions.
type TaskDetail struct {
	Task
	LagRecords int64   `json:"lag_records"`
	StateBytes int64   `json:"state_bytes"` // that its stores take on the disk
	Inputs     []Input `json:"inputs"`      // by topic; never null

	// Skew is the task's recent records plus its lag, divided by the mean of its sub-topology's tasks: 1 is an even share.
	Skew float64 `json:"skew,omitempty"`

	// CacheHits and CacheMisses count the reads of single rows from its stores on disk, since it last started.
	CacheHits   int64 `json:"cache_hits,omitempty"`
	CacheMisses int64 `json:"cache_misses,omitempty"`
}

// Input is the position of a task in one topic.
type Input struct {
	Topic      string           `json:"topic"`
	Partition  record.Partition `json:"partition"`
	Committed  record.Offset    `json:"committed"` // -1: none yet
	End        record.Offset    `json:"end"`       // -1: not known
	LagRecords int64            `json:"lag_records"`
}

// Reset is what a reset of an application gives up. All lists are sorted and never null.
type Reset struct {
	App     string   `json:"app"`
	Done    bool     `json:"done"`    // false: it was only asked what would be given up
	Topics  []string `json:"topics"`  // repartition topics and changelogs
	States  []string `json:"states"`  // tasks whose rows are on the disk
	Offsets []Offset `json:"offsets"` // committed positions
}

// Offset is a committed position.
type Offset struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
}

// Skip is a record that an application is to pass, or was told to: offsets [From, To) of a partition, more than one only
// where the log or its batch cannot be read there.
type Skip struct {
	App        string           `json:"app"`
	Topic      string           `json:"topic"`
	Partition  record.Partition `json:"partition"`
	From       record.Offset    `json:"from"`
	To         record.Offset    `json:"to"`
	Damage     string           `json:"damage,omitempty"` // why the records cannot be kept; else they go to DeadLetter
	DeadLetter string           `json:"dead_letter_topic"`
	Committed  record.Offset    `json:"committed"` // where the application stands; -1: it has committed nothing
	Running    bool             `json:"running"`   // false: the next run passes it
	Done       bool             `json:"done"`      // false: it was only asked what would be passed
}

package mirror

import "time"

// The states that only a node reports, because no task runs in them.
const (
	StatePaused  State = "paused"
	StateRemoved State = "removed" // the mirror is gone, and its topics are still read-only
)

// Status is what users see of a mirror: the sum of its tasks' Progress, completed from the metadata and the stored source offsets.
type Status struct {
	Name string `json:"name"`
	// State is the first of ByGravity that the connector, a task or a topic has.
	State State `json:"state"`
	// Healthy means that there are no Problems.
	Healthy bool `json:"healthy"`
	// CaughtUp means that the first refresh is over, and every topic is following, promoted, or reversed without a lag.
	CaughtUp bool      `json:"caught_up"`
	Problems []Problem `json:"problems"` // the gravest first
	// GroupsPending means that some mirrored topics may not have got their groups' offsets yet, even if they are following.
	GroupsPending bool `json:"groups_pending,omitempty"`
	// WithoutID counts the mirrored topics for which the source gives no ID. A quick recreation of one may go unnoticed.
	WithoutID int `json:"without_id,omitempty"`
	// Time is when the node made the status. What the originals of promoted topics have got since Looked may be missing from it.
	Time   time.Time `json:"time,omitzero"`
	Looked time.Time `json:"looked,omitzero"`

	Source        string `json:"source,omitempty"` // bootstrap.servers, or url
	SourceCluster string `json:"source_cluster,omitempty"`
	Owner         string `json:"owner,omitempty"`

	Figures
	// LagUnknown counts the topics without a known lag. The lag of the mirror is that of the others, unless it would be zero.
	LagUnknown int `json:"lag_unknown,omitempty"`

	States map[State]int    `json:"states"`           // how many topics are in each
	Copied map[string]int64 `json:"copied,omitempty"` // see Progress

	// Topics ascends by name. A listing has none. The sums include the HiddenTopics, which the caller may not describe.
	Topics       []TopicStatus `json:"topics,omitempty"`
	HiddenTopics int           `json:"hidden_topics,omitempty"`
}

// Figures measure one topic, or all that are being copied in either direction. A nil figure is unknown.
type Figures struct {
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"` // see TopicProgress
	LagRecords *int64 `json:"lag_records"`
	LagMs      *int64 `json:"lag_ms"`
	// Stale means that the lag is the last known one, and may have grown. It is as old as Checked.
	Stale   bool      `json:"stale,omitempty"`
	Checked time.Time `json:"checked,omitzero"`
	// Percent is the part of Offsets that is copied, rounded down.
	Percent *int `json:"percent"`

	OffsetsPerSecond float64 `json:"offsets_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	// LeftMs is the time until the lag is gone, at the rate at which it has lately shrunk. It is nil if it does not shrink.
	LeftMs *int64 `json:"left_ms"`

	Missed    int64 `json:"missed"`
	BeyondCut int64 `json:"beyond_cut"`

	GroupsBehind int64 `json:"groups_behind,omitempty"` // see TopicProgress
}

// TopicStatus is the status of one topic.
type TopicStatus struct {
	Name   string `json:"name"`
	State  State  `json:"state"`
	Reason string `json:"reason,omitempty"` // why it is stopped or waiting
	Figures
	MayLack int64 `json:"may_lack,omitempty"` // see TopicProgress; the promotion ends it

	// Only a promoted topic has these. They are those of its Promotion.
	Promoted time.Time `json:"promoted,omitzero"`
	Cut      []int64   `json:"cut,omitempty"`
	Forced   bool      `json:"forced,omitempty"`
	Shifted  bool      `json:"shifted,omitempty"` // see TopicProgress
}

// CaughtUp reports whether the topic is following, promoted, or reversed without a lag.
func (t TopicStatus) CaughtUp() bool {
	if t.State == StateReversed {
		return !t.Stale && t.LagRecords != nil && *t.LagRecords == 0 && t.GroupsBehind == 0
	}
	return t.State == StateFollowing || t.State == StatePromoted
}

// ByGravity lists the states, with those first that need attention most.
var ByGravity = []State{StateRemoved, StatePaused, StateStopped, StateWaiting, StateCopying, StateFollowing, StateReversed, StatePromoted}

// ProblemKind classifies a Problem for programs.
type ProblemKind string

// The kinds of problems, the gravest first.
const (
	ProblemRemoved   ProblemKind = "removed"
	ProblemPaused    ProblemKind = "paused"
	ProblemSource    ProblemKind = "source" // a task cannot connect to it
	ProblemTask      ProblemKind = "task"   // it has failed, retries, or does not run
	ProblemStopped   ProblemKind = "stopped"
	ProblemMissed    ProblemKind = "missed"
	ProblemBeyondCut ProblemKind = "beyond cut"
	ProblemWaiting   ProblemKind = "waiting"
	ProblemWarning   ProblemKind = "warning"
)

// Problem is something that needs a user's attention.
type Problem struct {
	Kind   ProblemKind `json:"kind"`
	What   string      `json:"what"`
	Remedy string      `json:"remedy,omitempty"` // "" if What has it
}

// Result is the last line of the response to a request that may take long. A promotion that fails may have Promoted too.
type Result struct {
	Plan         *Plan         `json:"plan,omitempty"`
	Verification *Verification `json:"verification,omitempty"`
	Promoted     *Promoted     `json:"promoted,omitempty"`
}

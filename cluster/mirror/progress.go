package mirror

import "time"

// Progress is what one task knows. The node adds up the tasks.
type Progress struct {
	Topics []TopicProgress `json:"topics,omitempty"` // a name may repeat, with other partitions
	// Copied counts what else is kept in step, by kind: "groups", "share groups", "acls", "quotas" and "schemas".
	Copied map[string]int64 `json:"copied,omitempty"`
	// FirstRefresh means that the task has not been through the other cluster's topics and groups yet, so some may be lacking. That
	// includes the originals of promoted topics.
	FirstRefresh bool `json:"first_refresh,omitempty"`
	// Looked is when the last finished look at the originals of promoted topics began, even if it has failed.
	Looked time.Time `json:"looked,omitzero"`
	// Doubts has, by topic, one warning that the records here may be stale or wrong. Only those reach the topic's readers.
	Doubts map[string]string `json:"doubts,omitempty"`
}

// AddDoubts copies those of one part of a task. A topic keeps its first.
func (p *Progress) AddDoubts(doubts map[string]string) {
	for topic, warning := range doubts {
		if p.Doubts == nil {
			p.Doubts = map[string]string{}
		}
		if p.Doubts[topic] == "" {
			p.Doubts[topic] = warning
		}
	}
}

// State is the state of some partitions of a topic.
type State string

// The states of a topic. When its partitions differ, the one that is first here counts.
const (
	StateStopped   State = "stopped"   // until a user acts; Reason says how
	StateWaiting   State = "waiting"   // for the other cluster or this one; Reason says why
	StateCopying   State = "copying"   // it has not caught up since the task began, or has fallen behind
	StateFollowing State = "following" // it has caught up, and gets new records as they come
	StateReversed  State = "reversed"  // it is promoted, and new records are copied to the other cluster
	StatePromoted  State = "promoted"
)

// TopicProgress sums up some partitions of a topic that are in one state. For a reversed topic, the figures are those of the way back.
type TopicProgress struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	State      State  `json:"state"`
	Reason     string `json:"reason,omitempty"` // with its remedy

	// Offsets is how many offsets there are to copy, from the log start on. LagRecords of them are not copied yet. Both count the
	// gaps of compaction and transactions.
	Offsets    int64 `json:"offsets"`
	LagRecords int64 `json:"lag_records"`
	// LagMs is for how long the oldest record that is not copied has been there, in the slowest partition.
	LagMs int64 `json:"lag_ms"`
	// Checked is the oldest time at which a partition's end was seen. The lag may have grown since. Zero: the lag is unknown.
	Checked time.Time `json:"checked,omitzero"`

	OffsetsPerSecond float64 `json:"offsets_per_second"` // recently
	BytesPerSecond   float64 `json:"bytes_per_second"`
	CopiedRecords    int64   `json:"copied_records"` // since the task attempt began
	CopiedBytes      int64   `json:"copied_bytes"`

	Missed    int64 `json:"missed,omitempty"`     // offsets that were deleted before they were copied, ever
	BeyondCut int64 `json:"beyond_cut,omitempty"` // offsets that others have written in the other cluster after the cut
	Shifted   bool  `json:"shifted,omitempty"`    // reversed records have other offsets there, and groups are translated
	// GroupsBehind counts the committed offsets of a reversed topic, one for each group and partition, that are not copied back yet.
	GroupsBehind int64 `json:"groups_behind,omitempty"`
	MayLack      int64 `json:"may_lack,omitempty"` // Drops.AtMost of a stream of NATS
}

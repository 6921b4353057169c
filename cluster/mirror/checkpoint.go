package mirror

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// CheckpointPrefix begins the name of each source partition that has a Checkpoint.
const CheckpointPrefix = "copy/"

// Checkpoint is what a task knew about a partition when it last stored it: the Note of the source offset copy/TOPIC/PARTITION. It is
// not the mirror's position. Times are milliseconds since 1970, and 0 if unknown.
type Checkpoint struct {
	TopicID string        `json:"topic_id"` // of the local topic
	End     record.Offset `json:"end"`      // of the local partition

	// The offsets in the other cluster at CheckedMs.
	SourceStart  record.Offset `json:"source_start,omitempty"`
	SourceStable record.Offset `json:"source_stable,omitempty"`
	SourceEnd    record.Offset `json:"source_end,omitempty"`
	CheckedMs    int64         `json:"checked_ms,omitempty"`
	// BeganMs is the first CheckedMs, and CompleteMs the last time up to which everything is copied. OldestMs is when the oldest record
	// that is not copied arrived.
	BeganMs    int64 `json:"began_ms,omitempty"`
	CompleteMs int64 `json:"complete_ms,omitempty"`
	OldestMs   int64 `json:"oldest_ms,omitempty"`

	// In the other cluster, the offset before EpochEnd had the leader epoch Epoch. An EpochEnd of 0 means that none is known.
	Epoch    record.Epoch  `json:"epoch,omitempty"`
	EpochEnd record.Offset `json:"epoch_end,omitempty"`

	// Missed counts the offsets below SkippedTo that were deleted before they were copied, the last of them at MissedMs.
	Missed    int64         `json:"missed,omitempty"`
	MissedMs  int64         `json:"missed_ms,omitempty"`
	SkippedTo record.Offset `json:"skipped_to,omitempty"`
	// Drops is what a stream of NATS may lack beyond that, where a gap can also have a harmless cause.
	Drops Drops `json:"drops,omitzero"`
	// Tombstones means that compaction may have removed some before they were copied.
	Tombstones bool `json:"tombstones,omitempty"`
	// UnprovenTo is where the copy ended at UnprovenMs, when it went on without proof that the other cluster still had the same log.
	// UnprovenMs becomes 0 again when the copy no longer has those records, and the status no longer warns of them.
	UnprovenTo record.Offset `json:"unproven_to,omitempty"`
	UnprovenMs int64         `json:"unproven_ms,omitempty"`

	Stop Stop `json:"stop,omitzero"`
}

// Drops are messages that left the source before they were copied, and perhaps before they were acknowledged.
type Drops struct {
	AtMost int64  `json:"at_most"`
	Cause  string `json:"cause"` // what may have removed the last of them
}

// Stop says why a partition is not copied any more. It is zero while it is.
type Stop struct {
	Cause  string        `json:"cause"`
	Offset record.Offset `json:"offset,omitempty"`
	Reason string        `json:"reason"` // with its remedy
}

// CheckpointName returns the source partition of a partition's Checkpoint.
func CheckpointName(p Partition) string {
	return fmt.Sprintf("%s%s/%d", CheckpointPrefix, p.Topic, p.Number)
}

// Note encodes the checkpoint.
func (c Checkpoint) Note() string {
	note, _ := json.Marshal(c) // numbers and text cannot fail
	return string(note)
}

// StoredCheckpoint finds a partition's checkpoint. It ignores one of an earlier topic of that name, and one that cannot be read.
func StoredCheckpoint(stored map[string]connect.Position, p Partition) (Checkpoint, bool) {
	var c Checkpoint
	err := json.Unmarshal([]byte(stored[CheckpointName(p)].Note), &c)
	negative := min(c.End, c.SourceStart, c.SourceStable, c.SourceEnd, c.EpochEnd, c.SkippedTo, c.UnprovenTo) < 0 || c.Missed < 0
	if err != nil || c.TopicID != p.ID.String() || negative {
		return Checkpoint{TopicID: p.ID.String()}, false
	}
	return c, true
}

// LastKnown returns the progress of mirrored topics whose tasks do not run, from the connector's source offsets. A partition that has not
// stopped is in StateWaiting, without a Reason. Partitions that have no checkpoint are left out. LagMs counts up to now from the oldest
// record that is known not to be copied, or else from Checked.
//
// A mirror of NATS stores no checkpoint while its copy is stuck, so a stored lag of zero proves nothing, and counts as unknown.
func LastKnown(stored map[string]connect.Position, topics []Topic, now time.Time) (all []TopicProgress) {
	for _, t := range topics {
		first := len(all)
		for n := 0; n < t.Partitions && t.Mirrored(); n++ {
			c, ok := StoredCheckpoint(stored, t.Partition(n))
			if !ok {
				continue
			}
			if t.Origin.Cluster == FromJetStream && c.SourceEnd <= max(c.End, c.SourceStart) {
				c.CheckedMs = 0
			}
			one := c.progress(t.Name, now)
			if i := slices.IndexFunc(all[first:], func(p TopicProgress) bool { return p.State == one.State }); i >= 0 {
				all[first+i].Include(one)
			} else {
				all = append(all, one)
			}
		}
	}
	return all
}

func (c Checkpoint) progress(topic string, now time.Time) TopicProgress {
	p := TopicProgress{Name: topic, Partitions: 1, State: StateWaiting, Missed: c.Missed, MayLack: c.Drops.AtMost}
	if c.Stop != (Stop{}) {
		p.State, p.Reason = StateStopped, c.Stop.Reason
	}
	if c.CheckedMs == 0 {
		return p
	}
	p.Checked = time.UnixMilli(c.CheckedMs)
	p.Offsets, p.LagRecords = int64(max(0, c.SourceEnd-c.SourceStart)), int64(max(0, c.SourceEnd-max(c.End, c.SourceStart)))
	if p.LagMs = max(0, now.UnixMilli()-c.CheckedMs); c.OldestMs != 0 {
		p.LagMs = max(0, now.UnixMilli()-c.OldestMs)
	}
	return p
}

// Include adds other partitions of the same topic and state. The first Reason stays.
func (p *TopicProgress) Include(o TopicProgress) {
	if p.Reason == "" {
		p.Reason = o.Reason
	}
	if o.Checked.Before(p.Checked) {
		p.Checked = o.Checked
	}
	p.Partitions += o.Partitions
	p.Offsets += o.Offsets
	p.LagRecords += o.LagRecords
	p.LagMs = max(p.LagMs, o.LagMs)
	p.OffsetsPerSecond += o.OffsetsPerSecond
	p.BytesPerSecond += o.BytesPerSecond
	p.CopiedRecords += o.CopiedRecords
	p.CopiedBytes += o.CopiedBytes
	p.Missed += o.Missed
	p.MayLack += o.MayLack
	p.BeyondCut += o.BeyondCut
	p.Shifted = p.Shifted || o.Shifted
}

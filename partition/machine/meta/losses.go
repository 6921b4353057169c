package meta

// The metadata records what recoveries and restores have given up, so that health warns until an operator acknowledges it.
//
// Each topic with losses has one definition, named by the topic's id. One more holds the last number; every change rewrites it, so that
// concurrent changes conflict. A topic's losses end with the topic, except for an unacknowledged LostWithheld.
//
// A topic's definition is bounded by merging: first the losses of each partition, then all. If loss 3 has offsets 10 to 19 and loss 7
// has 50 to 59, the result is loss 7 with 10 to 59. So a merged loss covers more than was lost, and never less.

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	lossKind     = "loss"
	lastLossName = "last"

	lossBytes     = 2 << 20 // shared evenly by the topics; each keeps at least one loss
	maxLostRanges = 32      // of one loss
	maxDropped    = 1024
	lossGap       = 1000 // numbers that a recovery or restore skips, since lost metadata may have assigned them
)

// LossCause is what gave records up. The values are a stored format.
type LossCause string

// The causes of losses.
const (
	LostByRecover      LossCause = "recover"
	LostByTopicRecover LossCause = "topic recover"
	LostByAcceptLoss   LossCause = "--storage-accept-loss"
	LostByRestore      LossCause = "backup restore"
	// LostByPowerCut is only possible: nothing shows whether a node had unsynced records when it stopped.
	LostByPowerCut LossCause = "power cut"
	// LostByAbort concerns only one transaction among the records of its ranges.
	LostByAbort LossCause = "aborted by recover"
	// LostWithheld is recorded when a restore withholds a changelog or a repartition topic. It counts once that is deleted, by any API.
	LostWithheld LossCause = "deleted while withheld"
)

// AllPartitions is the Partition of a loss that may concern each partition of its topic.
const AllPartitions record.Partition = -1

// MetadataName is the Name of a loss of metadata changes. Such a loss has no Topic.
const MetadataName = "__cluster_metadata"

// OpenEnd is the To of a range whose end is unknown. New records may have taken its offsets.
const OpenEnd record.Offset = -1

// LostRange is the offsets [From, To).
type LostRange struct {
	From record.Offset `json:"from"`
	To   record.Offset `json:"to"`
}

// String returns "10 to 19" or "from 10 on".
func (r LostRange) String() string {
	if r.To == OpenEnd {
		return fmt.Sprintf("from %d on", r.From)
	}
	return fmt.Sprintf("%d to %d", r.From, r.To-1)
}

// Loss is records of a partition that were given up, or may have been. Its keys are a stored format.
type Loss struct {
	Topic     record.TopicID   `json:"-"`
	Partition record.Partition `json:"partition"`
	Ranges    []LostRange      `json:"ranges"` // recording none means from offset 0 on
	Cause     LossCause        `json:"cause"`
	TimeMs    int64            `json:"time_ms"`

	Detail  string             `json:"detail,omitempty"`  // for the operator; cut at 300 characters
	Term    uint64             `json:"term,omitempty"`    // in which the partition continued; merging keeps the highest
	Dropped []record.ReplicaID `json:"dropped,omitempty"` // replicas that may have the records; merging keeps the last 1,024

	// In names an internal topic, if the restore of Topic alone has missed its offsets or queues. Partition and Ranges are then of that one.
	In string `json:"in,omitempty"`

	// The following are set when the loss is recorded. One that needs no topic brings its Name.
	Number       uint64 `json:"number"` // higher than that of every earlier loss of the cluster
	Name         string `json:"topic"`
	Merged       bool   `json:"merged,omitempty"` // it covers several losses or ranges, and what lies between them
	Acknowledged bool   `json:"acknowledged,omitempty"`
}

// OfMetadata reports whether changes of the metadata were lost, rather than records.
func (l Loss) OfMetadata() bool { return l.Topic.IsZero() && l.Name == MetadataName }

// Counts reports whether a loss is in effect: while its topic exists, or once a withheld one is deleted.
func (l Loss) Counts(t *placement.Table) bool {
	return l.OfMetadata() || (t.ByID[l.Topic] == nil) == (l.Cause == LostWithheld)
}

// KnowLosses rejects recording a loss while a node has a build that would not report it. Error: fault.UnsupportedVersion.
func KnowLosses(t *placement.Table) error {
	return know(t, versionOfProtection, "losses are recorded when every node has a build that reports them")
}

// LossesOf lists the losses of a topic's own records by number, including acknowledged ones but no LostByAbort. It decodes them at
// each call.
func LossesOf(t *placement.Table, topic record.TopicID) []Loss {
	d, _ := t.Definition(lossKind, topic.String())
	return slices.DeleteFunc(keptLosses(t, d), func(l Loss) bool { return l.Cause == LostWithheld || l.Cause == LostByAbort || l.In != "" })
}

// Losses lists all losses that count, by number.
func Losses(t *placement.Table) (all []Loss) {
	for _, d := range t.Definitions[lossKind] {
		all = append(all, keptLosses(t, d)...)
	}
	slices.SortFunc(all, byNumber)
	return slices.DeleteFunc(all, func(l Loss) bool { return !l.Counts(t) })
}

// Define commits changes of definitions. After fault.ConditionFailed, the node's table must have the conflicting change.
type Define = func(context.Context, []definition.Change) error

// RecordLosses records losses in a running cluster, and blocks until the table has them. It skips those that have ended, and those
// that are recorded with the same time. Errors: those of KnowLosses and define.
func RecordLosses(ctx context.Context, table func() *placement.Table, define Define, losses []Loss) error {
	for {
		t := table()
		changes := AddLosses(t, losses)
		if len(changes) == 0 {
			return nil
		}
		if err := KnowLosses(t); err != nil {
			return err
		}
		if err := define(ctx, changes); !errors.Is(err, fault.ConditionFailed) || ctx.Err() != nil {
			return err
		}
	}
}

// AcknowledgeLosses returns the changes that acknowledge the matching losses, including a LostWithheld that does not count yet.
func AcknowledgeLosses(t *placement.Table, match func(Loss) bool) []definition.Change {
	changed := map[record.TopicID][]Loss{}
	for _, d := range t.Definitions[lossKind] {
		losses := keptLosses(t, d)
		for i, l := range losses {
			if !l.Acknowledged && match(l) {
				losses[i].Acknowledged, changed[l.Topic] = true, losses
			}
		}
	}
	return storeLosses(t, changed, lastLoss(t))
}

// RecordLosses records losses outside of any log, after Recover. Error: that of KnowLosses, which leaves the state as it was.
func (m *Machine) RecordLosses(losses []Loss) error {
	if err := KnowLosses(m.table); err != nil && len(losses) > 0 {
		return err
	}
	return m.recordLosses(losses)
}

func (m *Machine) recordLosses(losses []Loss) error {
	c := &diskv1.ChangeDefinitions{Request: 2}
	for slices.Contains(m.requests, c.Request) {
		c.Request += 2 // the requests of running nodes are odd
	}
	for _, change := range addLosses(m.table, losses, lastLoss(m.table)+lossGap) {
		stored := storedDefinition(written(change))
		c.Changes = append(c.Changes, &diskv1.DefinitionChange{Definition: stored, Drop: change.Drop, Expect: change.Expect})
	}
	if len(c.Changes) == 0 {
		return nil
	}
	return m.changeDefinitions(c)
}

// AddLosses returns the changes of one attempt of RecordLosses.
func AddLosses(t *placement.Table, losses []Loss) []definition.Change {
	return addLosses(t, losses, lastLoss(t))
}

func addLosses(t *placement.Table, losses []Loss, last uint64) []definition.Change {
	changed := map[record.TopicID][]Loss{}
	for _, l := range losses {
		if topic := t.ByID[l.Topic]; topic != nil {
			l.Name = topic.Name
		} else if !l.Counts(t) {
			continue
		}
		have, ok := changed[l.Topic]
		if !ok {
			d, _ := t.Definition(lossKind, l.Topic.String())
			have = keptLosses(t, d)
		}
		if len(l.Ranges) == 0 {
			l.Ranges = []LostRange{{0, OpenEnd}}
		} else if len(l.Ranges) > maxLostRanges {
			l.Ranges, l.Merged = spanOf(l.Ranges), true
		}
		if !slices.ContainsFunc(have, l.repeats) {
			if last++; l.OfMetadata() {
				last += lossGap
			}
			l.Number, l.Detail = last, fmt.Sprintf("%.300s", l.Detail)
			changed[l.Topic] = append(have, l)
		}
	}
	limit := min(lossBytes/max(1, len(t.Topics)), definition.MaxBytes/2) // the other half leaves room for acknowledgements
	for topic, all := range changed {
		for _, acrossPartitions := range []bool{false, true} {
			if len(encodeLosses(all)) > limit {
				all = mergeLosses(all, acrossPartitions)
			}
		}
		changed[topic] = all
	}
	return storeLosses(t, changed, last)
}

func (l Loss) repeats(o Loss) bool {
	return l.In == o.In && l.Partition == o.Partition && l.Cause == o.Cause && l.TimeMs == o.TimeMs && l.Term == o.Term &&
		slices.Equal(l.Ranges, o.Ranges)
}

// mergeLosses leaves one loss of each kind per partition, or in all, with the number, cause and time of the newest that it covers.
func mergeLosses(losses []Loss, acrossPartitions bool) []Loss {
	type key struct {
		partition    record.Partition
		in           string
		withheld     bool // it counts at other times than the rest
		aborted      bool
		powerCut     bool // it stops no source
		acknowledged bool // with a new number, it would stop sources again
	}
	merged := map[key]Loss{}
	for _, l := range losses {
		k := key{l.Partition, l.In, l.Cause == LostWithheld, l.Cause == LostByAbort, l.Cause == LostByPowerCut, l.Acknowledged}
		if acrossPartitions {
			k.partition = AllPartitions
		}
		if was, ok := merged[k]; ok {
			l.Partition, l.Ranges = k.partition, spanOf(slices.Concat(was.Ranges, l.Ranges))
			l.Merged = true
			dropped := slices.Concat(was.Dropped, l.Dropped)
			l.Term, l.Dropped = max(l.Term, was.Term), dropped[max(0, len(dropped)-maxDropped):]
		}
		merged[k] = l
	}
	return slices.SortedFunc(maps.Values(merged), byNumber)
}

// spanOf covers ranges with one that has an end and one that has none, as far as needed. They stay apart because readers treat a hole in
// a log differently from a lost end.
func spanOf(ranges []LostRange) (spans []LostRange) {
	for _, r := range ranges {
		if i := slices.IndexFunc(spans, func(s LostRange) bool { return (s.To == OpenEnd) == (r.To == OpenEnd) }); i >= 0 {
			spans[i] = LostRange{min(spans[i].From, r.From), max(spans[i].To, r.To)}
		} else {
			spans = append(spans, r)
		}
	}
	return spans
}

// storeLosses writes the changed topics and the last number, and drops the definitions of which nothing is kept.
func storeLosses(t *placement.Table, changed map[record.TopicID][]Loss, last uint64) (changes []definition.Change) {
	if len(changed) == 0 {
		return nil
	}
	bodies := map[string][]byte{lastLossName: strconv.AppendUint(nil, last, 10)}
	for _, d := range t.Definitions[lossKind] {
		if _, ok := topicOfLosses(d); ok && len(keptLosses(t, d)) == 0 {
			bodies[d.Name] = nil
		}
	}
	for topic, losses := range changed {
		bodies[topic.String()] = encodeLosses(losses)
	}
	for _, name := range slices.Sorted(maps.Keys(bodies)) {
		was, _ := t.Definition(lossKind, name)
		d := definition.Definition{Kind: lossKind, Name: name, Body: bodies[name]}
		changes = append(changes, definition.Change{Definition: d, Drop: d.Body == nil, Expect: was.Version})
	}
	return changes
}

// keptLosses decodes a definition, without the losses that have ended. An unreadable one counts as the loss of everything.
func keptLosses(t *placement.Table, d definition.Definition) (losses []Loss) {
	id, ok := topicOfLosses(d)
	if !ok {
		return nil
	}
	topic := t.ByID[id]
	if json.Unmarshal(d.Body, &losses) != nil && topic != nil {
		losses = []Loss{{Number: lastLoss(t), Name: topic.Name, Partition: AllPartitions, Ranges: []LostRange{{0, OpenEnd}}, Cause: "unknown"}}
	}
	for i := range losses {
		losses[i].Topic = id
	}
	return slices.DeleteFunc(losses, func(l Loss) bool {
		if l.Cause == LostWithheld {
			return l.Acknowledged
		}
		return !l.Counts(t)
	})
}

func topicOfLosses(d definition.Definition) (id record.TopicID, ok bool) {
	b, err := hex.DecodeString(d.Name)
	copy(id[:], b)
	return id, err == nil && len(b) == len(id)
}

func lastLoss(t *placement.Table) uint64 {
	d, _ := t.Definition(lossKind, lastLossName)
	n, _ := strconv.ParseUint(string(d.Body), 10, 64) // 0 before the first loss
	return n
}

func encodeLosses(losses []Loss) []byte {
	b, err := json.Marshal(losses)
	must(err == nil, "encode losses: %v", err)
	return b
}

func byNumber(a, b Loss) int { return cmp.Compare(a.Number, b.Number) }

func changesLosses(c definition.Change) bool { return c.Kind == lossKind }

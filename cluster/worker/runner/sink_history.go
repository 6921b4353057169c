package runner

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// A sink commits, with each offset, the leader epoch up to which it has followed the log. When it opens, it looks for a fork after that
// epoch. With one at offset 100, a sink that has committed 200 goes back to 100, and one that has committed 90 stays there. Both give
// their plugin a new history.Branch, in which the target's offsets count only up to 100.
//
// A reset, a Kafka tool and a task of 0.3.0 all erase that lineage, while the target keeps the ids of the branch. So the lineage of a
// partition that may have forked has a copy in a second group, which has no offsets. A sink with neither infers a branch, and warns.
// A partition with a history.Lasting receipt has a copy too, which keeps that.
//
// Invariant: a plugin gets no record from after a fork until the fork's branch is committed. A fetch that meets one reopens the sink.

// historySuffix follows a sink's group in the name of that second group. Like the target, the group outlasts the connector.
const historySuffix = "~history"

// HistoryGroup returns the name of that group for a connector.
func HistoryGroup(connector string) string { return Group(connector) + historySuffix }

// IsHistoryGroup reports whether a group only has the copies of a sink's lineages, and reads nothing.
func IsHistoryGroup(name string) bool {
	return strings.HasPrefix(name, Group("")) && strings.HasSuffix(name, historySuffix)
}

// lineage says which history a committed offset belongs to. It is zero in the commits of 0.3.0.
type lineage struct {
	leaderEpoch record.Epoch
	cluster     uint32 // a checksum of its id
	forkedAt    int64  // when a task last found a fork, in Unix seconds
	inferred    bool   // it had no lineage then, so the target may have either side of the fork
	branch      history.Branch
	fetched     record.Offset // how far the target may have records that a power cut can take; see commitFetched
	sentBound
	growthNote
	tombstoneNote
	dayFirstAt int64         // when a RowReader last met such a date, in Unix seconds
	incidents  string        // see keepIncident
	receipt    string        // see history.ReceiptKeeper
	missed     record.Offset // earlier records were deleted before the sink read them; see checkGaps
	overtaken  bool          // that happened after it had begun, and its target must have every record; see overtake
	drops      task.Drops    // before the offset, without a cause; see keepDrops
	filtered   bool          // a transform has dropped an update or a deletion; see noteFiltered
	rekeyed    bool          // a transform has changed what identifies a row; see sink.transform
}

// lastNote returns the note of p.stored, with the copy of the lineage if it has none. ours is as in noteOf.
func (p *part) lastNote() (n note, ours bool) {
	if n, ours = noteOf(p.stored); n.leaderEpoch == 0 && (!ours || n.topic == p.copied.topic) {
		n.topic, n.lineage = p.copied.topic, p.copied.lineage
	}
	return n, ours
}

// locate sets the offset, the reading and the lineage with which a partition continues from p.stored and p.copied.
func (p *part) locate(l history.Log, clusterID string, now time.Time) error {
	cluster := crc32.ChecksumIEEE([]byte(clusterID))
	fork, forked, err := p.findFork(l, cluster)
	if err != nil {
		return err
	}
	n, ours := p.lastNote()
	p.next, p.end = p.stored.Offset, l.End
	if !forked && n.topic != p.topic.ID.String() {
		if ours { // the topic was recreated
			p.next = -1
		}
		n, ours = note{lineage: lineage{drops: n.drops}}, false
	}
	if !ours {
		n.reading = rand.Uint64()
		switch isUnchanged := n.receipt == history.Accepted(n.receipt, p.stored.Offset); {
		case isUnchanged:
		case p.next > l.Start && p.next <= l.End:
			n.receipt = history.Lasting(n.receipt)
		default: // the target gets all that the partition has, as after a reset
			n.receipt = ""
		}
	}
	p.reading, p.lineage = n.reading, n.lineage
	p.leaderEpoch, p.cluster, p.hasForked = l.Epoch, cluster, forked
	if forked {
		p.forkAt(fork, now)
		p.cleaned, p.expired = 0, min(p.expired, fork) // the new history has its own compactions
		// The new history's first records may be gone. A log whose epochs have expired gives its start for any earlier fork. In a
		// topic with another ID, no fork lies before the offset.
		mayBeEarlier := fork == l.Start && fork > 0 && n.topic == p.topic.ID.String()
		if (fork < l.Start || mayBeEarlier && p.receipt != "") && p.next >= l.Start {
			p.overtake(l.Start)
		}
		p.next = min(p.next, max(fork, l.Start))
	} else if n.leaderEpoch == 0 {
		err = p.inferLineage(l, clusterID, ours, now)
	}
	if p.next < 0 || p.next > l.End {
		p.next = l.Start
		p.miss(l.Start)
	}
	p.done, p.durable, p.atStart = p.next, p.next, p.next <= l.Start
	return err
}

// findFork finds where the log has left the history of the last note.
func (p *part) findFork(l history.Log, cluster uint32) (at record.Offset, found bool, err error) {
	n, ours := p.lastNote()
	switch {
	case !ours && n.leaderEpoch == 0:
		return 0, false, nil
	case n.topic != p.topic.ID.String(): // restored with its groups' offsets, or else recreated
		return l.FirstFork(n.leaderEpoch, p.stored.Offset)
	case n.leaderEpoch == 0: // a fork before the offset may be one that the sink has long passed
		at, found, err = l.FirstFork(0, n.offset)
		return at, found || n.offset > l.End, err
	case !ours: // a tool's offset does not show that the log ever reached it
		n.offset = 0
	}
	reached := max(n.offset, n.fetched)
	if at, found, err = l.ForkSince(n.leaderEpoch, reached); found { // a power cut may have come before that fork
		reached = min(reached, at)
	}
	if own, _ := noteOf(p.stored); err == nil && own.leaderEpoch > 0 { // the copy's epoch may be older than the offset
		if end, cut, err := l.Truncation(n.leaderEpoch, reached); cut || err != nil {
			return end, cut, err
		}
	}
	return at, found || n.cluster != cluster, err // without a gap, nothing of another cluster's log has been kept
}

// copyLineages must follow the commit of the lineages.
func (k *sink) copyLineages(ctx context.Context) error {
	var offsets []broker.CommitOffset
	due := map[*part]note{}
	for _, p := range k.parts {
		_, there := k.Port.Table().TopicByID(p.topic.ID)
		n := p.lineageNote()
		n.fetched, n.sentBound, n.incidents, n.drops, n.dayFirstAt = 0, sentBound{}, "", task.Drops{}, 0 // they would double the commits
		n.receipt = history.Lasting(p.receipt)
		mayHaveForked, hasCopy := p.leaderEpoch >= history.Gap || p.branch.ID != "" || p.inferred, p.copied.topic == n.topic
		isLocated := p.leaderEpoch > 0
		if there && n != p.copied && (mayHaveForked || isLocated && (n.receipt != "" || hasCopy)) {
			o := offsetOf(p.name(), -1)
			o.Metadata = n.String()
			offsets, due[p] = append(offsets, o), n
		}
	}
	if err := k.store(ctx, HistoryGroup(k.name), offsets, k.Task.Now().Add(keepTime).UnixMilli()); err != nil {
		return err
	}
	for p, n := range due {
		p.copied = n
	}
	return nil
}

// lineageNote returns a note that claims no offset, so an offset that is committed with it counts as a tool's. Such an offset
// accepts the records that the sink has missed.
func (p *part) lineageNote() note {
	n := note{topic: p.topic.ID.String(), offset: -1, lineage: p.lineage}
	n.accept()
	n.receipt = ""
	return n
}

// accept ends the warnings that a user accepts by setting the offset.
func (l *lineage) accept() {
	l.missed, l.overtaken, l.lacksDeletes, l.hasReturned, l.growthNote = 0, false, false, false, growthNote{}
	l.filtered, l.rekeyed = false, false
}

// followIdle learns the leader epochs that no batch shows. Many elections without a record would otherwise look like a fork.
func (k *sink) followIdle(ctx context.Context) error {
	for i, epoch := range k.leaderEpochs(ctx, probeTimeout) {
		if err := k.followEpoch(ctx, k.parts[i], epoch); err != nil {
			return err
		}
	}
	return nil
}

func (k *sink) leaderEpochs(ctx context.Context, timeout time.Duration) []record.Epoch {
	queries := make([]broker.OffsetQuery, len(k.parts))
	for i, p := range k.parts {
		queries[i] = latestOf(p.topic, p.number)
	}
	return k.probeLeaders(ctx, queries, timeout)
}

// followEpoch notes a leader epoch of the log. It returns errReopen if a fork may lie before that epoch.
func (s *taskEnv) followEpoch(ctx context.Context, p *part, epoch record.Epoch) error {
	switch {
	case p.leaderEpoch == 0 || epoch <= p.leaderEpoch: // a preview has no epoch
		return nil
	case epoch-p.leaderEpoch > history.MinGap:
		return errReopen
	}
	// The new leader may lack records that the sink has read (KIP-320). The next open decides that, and reports a lasting error.
	reached := max(p.next, p.fetched)
	if was, err := s.epochEnd(ctx, p.topic, p.number, p.leaderEpoch, reached); err != nil || was.End < reached {
		return errReopen
	}
	p.leaderEpoch, p.newEpoch = epoch, true
	return nil
}

// maxForksNamed limits the partitions in one warning. The node's log has all.
const maxForksNamed = 10

// forkWarnings has a warning for each topic that has recently forked, one for each that probably has, and earlier incidents.
func (k *sink) forkWarnings() (warnings []string) {
	forks, inferred := map[string][]string{}, map[string]bool{}
	warnings = k.earlierIncidents()
	for _, p := range k.parts {
		if k.isRecent(p.exceeded) {
			warnings = append(warnings, p.exceededWarning())
		}
		if k.isRecent(p.doubted) {
			warnings = append(warnings, p.doubtedWarning())
		}
		switch name := p.topic.Name; {
		case !k.isRecent(p.forkedAt):
		case p.inferred:
			inferred[name] = true
		default:
			forks[name] = append(forks[name], fmt.Sprintf("partition %d from %d on", p.number, p.branch.Start))
		}
	}
	for name := range inferred {
		if forks[name] == nil {
			warnings = append(warnings, fmt.Sprintf("topic %s or its cluster was probably once restored or recovered, so it may use offsets "+
				"again, but the sink has no record of that: unless the target is new, check it for lost, missing and repeated records", name))
		}
	}
	for name, at := range forks {
		if more := len(at) - maxForksNamed; more > 0 {
			at = append(at[:maxForksNamed], fmt.Sprintf("and %d more", more))
		}
		warnings = append(warnings, fmt.Sprintf("topic %s continues after a restore, a recovery or a power cut (%s): check the target, "+
			"which keeps what it got of lost records, and rows whose tombstones had expired unread. Only a partition that has lost its end "+
			"uses offsets again; there, new records replace lost ones if a transform makes keys of offsets. If the topics still have all "+
			"that the target needs, you can rebuild it: "+
			"stop the sink, empty the target, run `millstream connect offsets %s --reset --yes`, and resume the sink",
			name, strings.Join(at, ", "), k.name))
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// keepPowerCuts must precede the deletion of offsets, since only they show a power cut. It stores the branches of those that it finds.
func (s *taskEnv) keepPowerCuts(ctx context.Context) error {
	stored, err := s.committed(ctx, Group(s.name), nil)
	k := &sink{taskEnv: s, table: s.Port.Table()}
	for _, o := range stored {
		if t, ok := k.table.Topic(o.Topic); ok && !t.Restoring && t.Config.FlushMs > 0 && int(o.Partition) < len(t.Partitions) {
			k.parts = append(k.parts, &part{topic: t, number: int(o.Partition)})
		}
	}
	if err != nil || len(k.parts) == 0 {
		return unless(fault.GroupIDNotFound, err)
	}
	if err := k.addLineages(ctx, make([]broker.CommitOffset, len(k.parts))); err != nil {
		return err
	}
	return k.copyLineages(ctx)
}

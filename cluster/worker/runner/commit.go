package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/task"
)

// A sink's tasks commit to a group without joining it, so the coordinator fences nobody. Instead each commit carries a
// note with the epoch of its attempt, and a task reads the group before it commits. Say the attempt with epoch 5 has
// committed offset 100, and 150 is durable now:
//
//	the group has                    who has written it      the task
//	100, with its own note           the task itself         commits 150
//	120, with a note of epoch 4      an earlier attempt      commits 150
//	180, with a note of epoch 6      a later attempt         ends with ErrFenced
//	0, without a note of offset 0    a user's tool           reopens the sink, which continues at 0
//	no offset                        a deletion              commits 150, unless this is its last commit
//
// Reading and committing are not atomic. That loses no record: every attempt commits only what is durable, so a late
// commit at most moves the offset back and repeats records.
//
// The last commit spares a deletion because a user deletes the offsets after stopping the connector, and a slow task
// must not bring them back. The note also carries the partition's lineage; see sink_history.go.

const (
	// keepTime is the retention of a sink's offsets. It overrides the time after which a group without members loses them.
	keepTime = 100 * 365 * 24 * time.Hour
	// commitParts keeps a commit of short notes far below group.MaxCommitBytes.
	commitParts = 2000
)

// note is the metadata of a sink's committed offset. A sink commits without a generation, because a generation would keep tools
// from resetting its group.
type note struct {
	epoch   uint64 // of the attempt that has committed
	topic   string // the topic's id
	reading uint64
	offset  record.Offset // a tool may keep the metadata when it moves the offset
	lineage
}

// Release 0.3.0 reads noteForm, and ignores what follows.
const (
	noteForm     = "connect epoch=%d topic=%s reading=%x offset=%d"
	lineageForm  = " leader=%d cluster=%x forked=%d inferred=%t fetched=%d"
	boundForm    = " sent=%d scope=%d exceeded=%d in=%d assumed=%d doubted=%d"
	growthForm   = " partitions=%d reordered=%d"
	expiryForm   = " began=%d cleaned=%d expired=%d stale=%t returned=%t empty=%t start=%d"
	dayFirstKey  = " dayfirst="
	filteredKey  = " filtered=true"
	rekeyedKey   = " rekeyed=true"
	overtakenKey = " overtaken=true"
	missedKey    = " missed="
	receiptKey   = " receipt="
	incidentKey  = " incidents="
)

func (n note) String() string {
	if n.incidents != "" {
		n.incidents = incidentKey + n.incidents
	}
	optional := ""
	if n.missed > 0 {
		optional = fmt.Sprintf("%s%d", missedKey, n.missed)
	}
	if n.partitions > 0 {
		optional += fmt.Sprintf(growthForm, n.partitions, n.reordered)
	}
	if n.tombstoneNote != (tombstoneNote{}) {
		optional += fmt.Sprintf(expiryForm, n.beganWith, n.cleaned, n.expired, n.lacksDeletes, n.hasReturned, n.assumesEmpty, n.start)
	}
	if n.dayFirstAt > 0 {
		optional += fmt.Sprintf("%s%d", dayFirstKey, n.dayFirstAt)
	}
	if n.filtered {
		optional += filteredKey
	}
	if n.rekeyed {
		optional += rekeyedKey
	}
	if n.overtaken {
		optional += overtakenKey
	}
	if n.receipt != "" {
		optional += receiptKey + n.receipt
	}
	return fmt.Sprintf(noteForm+lineageForm+boundForm+"%s%s%s%s",
		n.epoch, n.topic, n.reading, n.offset, n.leaderEpoch, n.cluster, n.forkedAt, n.inferred, n.fetched,
		n.sent, n.scope, n.exceeded, n.sentEpoch, n.assumed, n.doubted, n.drops.Note(), optional, n.incidents, n.branch)
}

// noteOf parses the metadata of a committed offset. ours is false if no sink has committed that offset.
func noteOf(o broker.CommitOffset) (n note, ours bool) {
	_, err := fmt.Sscanf(o.Metadata, noteForm, &n.epoch, &n.topic, &n.reading, &n.offset)
	if text, branch := history.Split(o.Metadata); err == nil && strings.Contains(text, " leader=") {
		n.branch = branch
		n.drops = task.ReadDrops(text)
		n.filtered, n.overtaken = strings.Contains(text, filteredKey), strings.Contains(text, overtakenKey)
		n.rekeyed = strings.Contains(text, rekeyedKey)
		_, n.incidents, _ = strings.Cut(text, incidentKey)
		_, n.receipt, _ = strings.Cut(text, receiptKey)
		n.receipt, _, _ = strings.Cut(n.receipt, " ")
		_, err = fmt.Sscanf(text[strings.Index(text, " leader="):], lineageForm,
			&n.leaderEpoch, &n.cluster, &n.forkedAt, &n.inferred, &n.fetched)
		if i := strings.Index(text, " sent="); i >= 0 && err == nil {
			_, err = fmt.Sscanf(text[i:], boundForm, &n.sent, &n.scope, &n.exceeded, &n.sentEpoch, &n.assumed, &n.doubted)
		}
		if i := strings.Index(text, " partitions="); i >= 0 && err == nil {
			_, err = fmt.Sscanf(text[i:], growthForm, &n.partitions, &n.reordered)
		}
		if i := strings.Index(text, " began="); i >= 0 && err == nil {
			_, err = fmt.Sscanf(text[i:], expiryForm,
				&n.beganWith, &n.cleaned, &n.expired, &n.lacksDeletes, &n.hasReturned, &n.assumesEmpty, &n.start)
		}
		if _, at, ok := strings.Cut(text, dayFirstKey); ok && err == nil {
			_, err = fmt.Sscanf(at, "%d", &n.dayFirstAt)
		}
		if _, missed, ok := strings.Cut(text, missedKey); ok && err == nil {
			_, err = fmt.Sscanf(missed, "%d", &n.missed)
		}
	}
	return n, err == nil && n.offset == o.Offset
}

// committed reads a group's committed offsets, in the order of parts; nil means all.
func (s *taskEnv) committed(ctx context.Context, name string, parts []broker.CommitOffset) ([]broker.CommitOffset, error) {
	offsets, err := request(ctx, s, func(deadline time.Time, done func([]broker.CommitOffset, error)) {
		q := broker.CommittedQuery{Who: s.who, Group: name, Partitions: parts, Deadline: deadline}
		s.Port.Committed(q, func(c broker.Committed) { done(c.Offsets, c.Err) })
	})
	if err != nil {
		return nil, fmt.Errorf("read the offsets of group %s: %w", name, err)
	}
	return offsets, nil
}

// store commits as an admin tool does. It omits offsets of partitions that do not exist. expiresMs is as in broker.CommitGroup.
func (s *taskEnv) store(ctx context.Context, name string, offsets []broker.CommitOffset, expiresMs int64) error {
	for len(offsets) > 0 {
		some := offsets[:min(fitInCommit(name, offsets), commitParts)]
		offsets = offsets[len(some):]
		if err := requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
			c := broker.CommitGroup{Who: s.who, Group: name, Generation: group.NoGeneration, Offsets: some, ExpiresMs: expiresMs, Deadline: deadline}
			s.Port.CommitGroup(c, func(errs []error) {
				done(cmp.Or(slices.DeleteFunc(errs, func(err error) bool { return fault.CodeOf(err) == fault.UnknownTopicOrPartition })...))
			})
		}); err != nil {
			return fmt.Errorf("commit to group %s: %w", name, err)
		}
	}
	return nil
}

func (s *taskEnv) storeOwn(ctx context.Context, offsets []broker.CommitOffset) error {
	return s.store(ctx, Group(s.name), offsets, s.Task.Now().Add(keepTime).UnixMilli())
}

func offsetOf(p connect.Partition, next record.Offset) broker.CommitOffset {
	return broker.CommitOffset{Topic: p.Topic, Partition: p.Number, Offset: next, LeaderEpoch: record.NoEpoch}
}

// lookAtGroup returns a group's offset for each of the task's partitions, in their order.
func (k *sink) lookAtGroup(ctx context.Context, name string) ([]broker.CommitOffset, error) {
	parts := make([]broker.CommitOffset, len(k.parts))
	for i, p := range k.parts {
		parts[i] = offsetOf(p.name(), -1)
	}
	return k.committed(ctx, name, parts)
}

// resume finds where each partition continues.
func (k *sink) resume(ctx context.Context) error {
	if err := k.readStored(ctx); err != nil {
		return err
	}
	return each(len(k.parts), func(i int) error { return k.resumePart(ctx, k.parts[i]) })
}

// readStored reads the committed offsets and the copies of their lineages.
func (k *sink) readStored(ctx context.Context) error {
	for _, p := range k.parts {
		if p.topic.Restoring { // its committed offsets may be still to come
			return fmt.Errorf("topic %s is not restored yet: `millstream cluster health` says what it waits for", p.topic.Name)
		}
	}
	stored, err := k.lookAtGroup(ctx, Group(k.name))
	if err != nil {
		return err
	}
	copies, err := k.lookAtGroup(ctx, HistoryGroup(k.name))
	if err != nil {
		return err
	}
	for i, p := range k.parts {
		p.stored = stored[i]
		p.copied, _ = noteOf(copies[i])
	}
	return nil
}

// resumePart compares a partition's log with its last note, and sets where it continues.
func (k *sink) resumePart(ctx context.Context, p *part) error {
	n, _ := p.lastNote()
	// The epoch and the offsets of another topic say nothing about how far this log must reach.
	if n.topic != p.topic.ID.String() {
		n.leaderEpoch = 0
		n.fetched = 0
	}
	l, err := k.logSince(ctx, p.topic, p.number, n.leaderEpoch, max(p.stored.Offset, n.fetched))
	if err == nil && n.leaderEpoch == 0 {
		p.ancestry, err = k.ancestryOf(ctx, p, l)
	}
	if err == nil {
		err = p.locate(l, k.table.ClusterID, k.Task.Now())
	}
	if p.forkedAt != 0 && p.forkedAt != n.forkedAt {
		k.log.Warn("partition continues after a restore, a recovery or a power cut",
			"topic", p.topic.Name, "partition", p.number, "offset", p.branch.Start)
	}
	return err
}

// publishReadings gives a connect.Bookkeeper the ids of its readings. They and the lineages are committed first, or the next attempt
// would generate other ids.
func (k *sink) publishReadings(ctx context.Context) error {
	b, ok := k.plugin.(connect.Bookkeeper)
	if err := k.commit(ctx, false); err != nil || !ok {
		return err
	}
	names := map[connect.Partition]string{}
	for _, p := range k.parts {
		names[p.name()] = strconv.FormatUint(p.reading, 16) + p.branch.String()
	}
	b.Readings(names)
	if keeper, ok := b.(history.ReceiptKeeper); ok {
		k.receipts = map[connect.Partition]string{}
		for _, p := range k.parts {
			k.receipts[p.name()] = p.receipt
		}
		keeper.Receipts(k.receipts)
	}
	if starter, ok := b.(history.LateStarter); ok {
		starts := map[connect.Partition]history.Start{}
		for _, p := range k.parts {
			starts[p.name()] = history.Start{Offset: p.next, IsLate: !p.atStart}
		}
		starter.Starts(starts)
	}
	return nil
}

func (k *sink) noteFor(p *part) note {
	return note{k.Epoch, p.topic.ID.String(), p.reading, p.durable, p.lineage}
}

// commit stores the durable offsets. It first reads what others have committed since: it overwrites an earlier attempt, ends for
// a newer attempt, and follows a tool.
func (k *sink) commit(ctx context.Context, last bool) error {
	stored, err := k.lookAtGroup(ctx, Group(k.name))
	if err != nil {
		return err
	}
	var (
		offsets []broker.CommitOffset
		parts   []*part
		moved   error
	)
	_, isBookkeeper := k.plugin.(connect.Bookkeeper)
	for i, p := range k.parts {
		now := stored[i]
		if _, there := k.Port.Table().TopicByID(p.topic.ID); !there {
			continue
		}
		if changedByOthers := now.Offset != p.stored.Offset || now.Metadata != p.stored.Metadata; changedByOthers {
			switch n, ours := noteOf(now); {
			case ours && n.epoch > k.Epoch:
				return fmt.Errorf("%w: it has committed in %s/%d", ErrFenced, p.topic.Name, p.number)
			case now.Offset < 0 && last: // deleted since the connector was stopped
				continue
			case now.Offset >= 0 && !ours:
				moved = errReopen // the other partitions are committed first
				continue
			case ours:
				p.inherit(n)
			}
		}
		p.stored = now
		if k.receipts != nil {
			p.receipt = k.receipts[p.name()]
		}
		k.fitIncidents(p)
		n, ours := noteOf(now)
		offsetDiffers := max(now.Offset, 0) != p.durable
		noteDiffers := !ours || n.reading != p.reading || n.lineage != p.lineage
		// A partition at offset 0 gets no commit just for its note, unless the plugin needs the same reading in the next attempt,
		// or gets rows of a compacted topic.
		needsNote := now.Offset >= 0 || isBookkeeper || p.beganWith > 0
		if offsetDiffers || noteDiffers && needsNote {
			o := offsetOf(p.name(), p.durable)
			o.Metadata = k.noteFor(p).String()
			offsets = append(offsets, o)
			parts = append(parts, p)
		}
	}
	if err := k.storeOwn(ctx, offsets); err != nil {
		return err
	}
	for i, p := range parts {
		p.stored = offsets[i]
	}
	if err := k.copyLineages(ctx); err != nil {
		return err
	}
	return moved
}

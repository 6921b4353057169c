package runner

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// keepTime is the retention of a sink's offsets. It overrides the time after which a group without members loses them.
	keepTime = 100 * 365 * 24 * time.Hour
	// truncationCheckDelay is how long a sink waits before it believes that its offset is beyond the log end, and rereads the
	// partition.
	truncationCheckDelay = 3 * time.Second
	// commitParts keeps a commit far below group.MaxCommitBytes.
	commitParts = 2000
)

// note is the metadata of a sink's committed offset. A sink commits without a generation, because a generation would keep tools
// from resetting its group.
type note struct {
	epoch   uint64 // of the attempt that has committed
	topic   string // the topic's id
	reading uint64
	offset  record.Offset // a tool may keep the metadata when it moves the offset
}

const noteForm = "connect epoch=%d topic=%s reading=%x offset=%d"

func (n note) String() string { return fmt.Sprintf(noteForm, n.epoch, n.topic, n.reading, n.offset) }

// noteOf parses the metadata of a committed offset. ours is false if no sink has committed that offset.
func noteOf(o broker.CommitOffset) (n note, ours bool) {
	_, err := fmt.Sscanf(o.Metadata, noteForm, &n.epoch, &n.topic, &n.reading, &n.offset)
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
	for some := range slices.Chunk(offsets, commitParts) {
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

func (k *sink) lookAtGroup(ctx context.Context) ([]broker.CommitOffset, error) {
	parts := make([]broker.CommitOffset, len(k.parts))
	for i, p := range k.parts {
		parts[i] = offsetOf(p.name(), -1)
	}
	return k.committed(ctx, Group(k.name), parts)
}

// resume starts each partition at its committed offset, or at its log start if that offset is missing or out of range.
func (k *sink) resume(ctx context.Context) error {
	stored, err := k.lookAtGroup(ctx)
	if err != nil {
		return err
	}
	return each(len(k.parts), func(i int) error {
		p := k.parts[i]
		bounds, err := k.look(ctx, p.topic, p.number)
		if err == nil && stored[i].Offset > bounds.End { // perhaps a deposed leader has responded
			if err = backoff.Sleep(ctx, truncationCheckDelay); err == nil {
				bounds, err = k.look(ctx, p.topic, p.number)
			}
		}
		p.stored, p.next, p.end = stored[i], stored[i].Offset, bounds.End
		switch n, ours := noteOf(p.stored); {
		case p.next < 0 || p.next > bounds.End || ours && n.topic != p.topic.ID.String():
			p.next, p.reading = bounds.Start, rand.Uint64()
		case ours:
			p.reading = n.reading
		default:
			p.reading = rand.Uint64()
		}
		p.done, p.durable = p.next, p.next
		return err
	})
}

// publishReadings gives a connect.Bookkeeper the ids of its readings. They are committed first, or the next attempt would
// generate other ids.
func (k *sink) publishReadings(ctx context.Context) error {
	b, ok := k.plugin.(connect.Bookkeeper)
	if !ok {
		return nil
	}
	if err := k.commit(ctx, false); err != nil {
		return err
	}
	names := map[connect.Partition]string{}
	for _, p := range k.parts {
		names[p.name()] = strconv.FormatUint(p.reading, 16)
	}
	b.Readings(names)
	return nil
}

// commit stores the durable offsets. It first reads what others have committed since: it overwrites an earlier attempt, ends for
// a newer attempt, and follows a tool.
func (k *sink) commit(ctx context.Context, last bool) error {
	stored, err := k.lookAtGroup(ctx)
	if err != nil {
		return err
	}
	var (
		offsets []broker.CommitOffset
		parts   []*part
		moved   error
	)
	_, books := k.plugin.(connect.Bookkeeper)
	for i, p := range k.parts {
		now := stored[i]
		if _, there := k.Port.Table().TopicByID(p.topic.ID); !there {
			continue
		}
		if now.Offset != p.stored.Offset || now.Metadata != p.stored.Metadata {
			switch n, ours := noteOf(now); {
			case ours && n.epoch > k.Epoch:
				return fmt.Errorf("%w: it has committed in %s/%d", ErrFenced, p.topic.Name, p.number)
			case now.Offset < 0 && last: // deleted since the connector was stopped
				continue
			case now.Offset >= 0 && !ours:
				moved = errReopen
				continue
			}
		}
		p.stored = now
		if n, ours := noteOf(now); max(now.Offset, 0) != p.durable || books && (!ours || n.reading != p.reading) {
			o := offsetOf(p.name(), p.durable)
			o.Metadata = note{k.Epoch, p.topic.ID.String(), p.reading, p.durable}.String()
			offsets, parts = append(offsets, o), append(parts, p)
		}
	}
	if err := k.storeOwn(ctx, offsets); err != nil {
		return err
	}
	for i, p := range parts {
		p.stored = offsets[i]
	}
	return moved
}

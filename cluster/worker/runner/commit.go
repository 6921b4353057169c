package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// A sink commits without a generation: one would keep every tool from resetting its group. The note beside a position says instead
	// which life has committed it, and in which topic of that name.
	noteForm = "connect epoch=%d topic=%s"
	// keepTime outlasts the time after which a group without members loses its positions.
	keepTime = 100 * 365 * 24 * time.Hour
	// doubtTime passes before a sink believes that its position lies behind the end, and reads all again.
	doubtTime = 3 * time.Second
	// commitParts keeps a commit far below group.MaxCommitBytes.
	commitParts = 2000
)

func parseNote(note string) (epoch uint64, topic string, ok bool) {
	_, err := fmt.Sscanf(note, noteForm, &epoch, &topic)
	return epoch, topic, err == nil
}

// committed reads positions of a group, in the order asked; nil asks for all.
func (s *site) committed(ctx context.Context, name string, parts []broker.CommitOffset) ([]broker.CommitOffset, error) {
	offsets, err := ask(ctx, s, func(deadline time.Time, done func([]broker.CommitOffset, error)) {
		q := broker.CommittedQuery{Who: s.who, Group: name, Partitions: parts, Deadline: deadline}
		s.Port.Committed(q, func(c broker.Committed) { done(c.Offsets, c.Err) })
	})
	if err != nil {
		return nil, fmt.Errorf("read the positions of group %s: %w", name, err)
	}
	return offsets, nil
}

// store commits as a tool does. Positions in partitions that are not there are left out. expiresMs is that of broker.CommitGroup.
func (s *site) store(ctx context.Context, name string, offsets []broker.CommitOffset, expiresMs int64) error {
	for some := range slices.Chunk(offsets, commitParts) {
		if err := order(ctx, s, func(deadline time.Time, done func(error)) {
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

func (s *site) storeOwn(ctx context.Context, offsets []broker.CommitOffset) error {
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

// resume begins each partition at its position, or at its start where it has none that is in it.
func (k *sink) resume(ctx context.Context) error {
	stored, err := k.lookAtGroup(ctx)
	if err != nil {
		return err
	}
	return each(len(k.parts), func(i int) error {
		p := k.parts[i]
		bounds, err := k.look(ctx, p.topic, p.number)
		if err == nil && stored[i].Offset > bounds.End { // perhaps a leader that has not heard yet that it is none any more
			if err = pause(ctx, doubtTime); err == nil {
				bounds, err = k.look(ctx, p.topic, p.number)
			}
		}
		p.stored, p.next, p.end = stored[i], stored[i].Offset, bounds.End
		if _, id, ours := parseNote(p.stored.Metadata); p.next < 0 || p.next > bounds.End || ours && id != p.topic.ID.String() {
			p.next = bounds.Start
		}
		p.done, p.durable = p.next, p.next
		return err
	})
}

// commit stores what is durable. It looks first at what others have stored since: a former life is overwritten, a newer one ends
// this one, and a tool is followed.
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
	for i, p := range k.parts {
		now := stored[i]
		if _, there := k.Port.Table().TopicByID(p.topic.ID); !there {
			continue
		}
		if now.Offset != p.stored.Offset || now.Metadata != p.stored.Metadata {
			switch epoch, _, ours := parseNote(now.Metadata); {
			case ours && epoch > k.Epoch:
				return fmt.Errorf("%w: it has committed in %s/%d", ErrFenced, p.topic.Name, p.number)
			case now.Offset < 0 && last: // deleted since the connector was stopped
				continue
			case now.Offset >= 0 && (!ours || epoch == k.Epoch):
				moved = errAnew
				continue
			}
		}
		if p.stored = now; now.Offset != p.durable && (now.Offset >= 0 || p.durable > 0) {
			o := offsetOf(p.name(), p.durable)
			o.Metadata = fmt.Sprintf(noteForm, k.Epoch, p.topic.ID)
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

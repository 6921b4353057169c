package runner

// The steps of a promotion, which package meta describes: fence every partition, and store the ends that the fences return.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// promotionTries bounds how often a promotion begins again because the mirror has given it up, or has added a partition.
	promotionTries = 3
	// resumeTime is how long a promotion that has failed tries to let the copies go on.
	resumeTime = 2 * time.Second
)

// Promote implements mirror.Logs.
func (l mirrorLogs) Promote(ctx context.Context, topic mirror.Topic, p mirror.Promotion) error {
	if p.Time.IsZero() {
		p.Time = l.Task.Now()
	}
	// Another call may begin the way back meanwhile. Only a caller that has seen it can mean to end it.
	setsReverse := p.Reverse || topic.Promotion != nil && topic.Promotion.Reverse
	for try := 1; ; try++ {
		t, ok := l.Port.Table().TopicByID(topic.ID)
		if !ok || !l.owns(t) {
			return notMirrored(topic.Name)
		}
		if err := l.Allow(AlterTopic, t.Name); err != nil {
			return err
		}
		if !t.Mirrored() && !setsReverse {
			return nil
		}
		err := l.promote(ctx, t, p)
		if err == nil {
			return l.awaitPromotion(ctx, t, func(is *placement.Promotion) bool { return !setsReverse || is.Reverse == p.Reverse })
		}
		code := fault.CodeOf(err)
		isOutdated := code == fault.ConditionFailed || code == fault.ProducerFenced || code == fault.InvalidTopic
		if !isOutdated || try == promotionTries {
			return fmt.Errorf("promote topic %s: %w", t.Name, err)
		}
		_ = l.alter(ctx, meta.TopicChange{Topic: t.Name, AsMirror: t.ID}) // only to bring the table up to date
	}
}

func (l mirrorLogs) promote(ctx context.Context, t *placement.Topic, p mirror.Promotion) error {
	stored := &placement.Promotion{TimeMs: p.Time.UnixMilli(), Forced: p.Forced, Reverse: p.Reverse}
	change := meta.TopicChange{Topic: t.Name, AsMirror: t.ID, Mirror: &meta.MirrorChange{Epoch: t.Mirror.Epoch, Promote: stored}}
	if !t.Mirrored() {
		return l.alter(ctx, change)
	}
	cut, err := l.fenceCopies(ctx, t)
	if err == nil && !p.Forced {
		err = checkCut(t.Name, cut, p.Cut)
	}
	if err != nil {
		resuming, cancel := context.WithTimeout(context.WithoutCancel(ctx), resumeTime)
		defer cancel()
		// If this fails, the next copy does it.
		if resumeErr := l.alter(resuming, resumption(t)); errors.Is(resumeErr, fault.InvalidTopic) {
			return resumeErr // another call has promoted the topic, so the ends may include local records
		}
		return err
	}
	stored.Cut = cut
	return l.alter(ctx, change)
}

// fenceCopies returns the end of each partition, after which no copy of the topic's epoch can follow.
func (l mirrorLogs) fenceCopies(ctx context.Context, t *placement.Topic) ([]record.Offset, error) {
	cut := make([]record.Offset, len(t.Partitions))
	err := each(len(cut), func(p int) error {
		a, err := request(ctx, l.taskEnv, func(deadline time.Time, done func(broker.Fenced, error)) {
			f := broker.Fence{
				Who: l.who, Topic: t.Name, Partition: record.Partition(p), Producer: partition.MirrorProducer, Epoch: t.Mirror.Epoch + 1,
				Deadline: deadline,
			}
			l.Port.Fence(f, func(a broker.Fenced) { done(a, l.unlessGone(t, a.Err)) })
		})
		if err != nil {
			return fmt.Errorf("end the copy of partition %d: %w", p, err)
		}
		cut[p] = a.End // if it is of a later topic with this name, the controller rejects the promotion
		return nil
	})
	return cut, err
}

// checkCut rejects a promotion whose caller has seen other ends, because the other cluster is then still written to.
func checkCut(topic string, cut, expected []record.Offset) error {
	if len(expected) == 0 {
		return nil
	}
	if len(cut) != len(expected) {
		return fmt.Errorf("topic %s has got more partitions: %w", topic, mirror.ErrMoved)
	}
	for p := range cut {
		if cut[p] != expected[p] {
			return fmt.Errorf("records of %s/%d are still arriving: %w, %d instead of %d", topic, p, mirror.ErrMoved, cut[p], expected[p])
		}
	}
	return nil
}

// resumption gives up the promotion of a topic's present epoch.
func resumption(t *placement.Topic) meta.TopicChange {
	return meta.TopicChange{Topic: t.Name, AsMirror: t.ID, Mirror: &meta.MirrorChange{Epoch: t.Mirror.Epoch, Resume: true}}
}

func (l mirrorLogs) awaitPromotion(ctx context.Context, t *placement.Topic, isAsAsked func(*placement.Promotion) bool) error {
	return requestNoResult(ctx, l.taskEnv, func(_ time.Time, done func(error)) {
		switch now, ok := l.Port.Table().TopicByID(t.ID); {
		case !ok:
			done(notMirrored(t.Name))
		case now.Mirrored() || !isAsAsked(now.Mirror.Promotion):
			done(fault.New(fault.LeaderNotAvailable, "this node has not heard of the promotion of topic %s", t.Name))
		default:
			done(nil)
		}
	})
}

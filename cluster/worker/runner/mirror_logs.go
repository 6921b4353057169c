package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// partitionTimeout is how long a call for many partitions waits for one that is unavailable, since it holds up the others.
	partitionTimeout = 5 * time.Second
	// The controller plans the topics of one request against the same table, so a large request would place them unevenly.
	createdTopics     = 50
	createdPartitions = 2000
)

// mirrorLogs implements mirror.Logs.
type mirrorLogs struct{ *taskEnv }

// Topic implements mirror.Logs.
func (l mirrorLogs) Topic(name string) (mirror.Topic, bool) {
	t, ok := l.Port.Table().Topic(name)
	if !ok {
		return mirror.Topic{}, false
	}
	return MirrorTopic(t), true
}

// Topics implements mirror.Logs.
func (l mirrorLogs) Topics() (all []mirror.Topic) {
	for _, t := range l.Port.Table().Topics {
		if l.owns(t) {
			all = append(all, MirrorTopic(t))
		}
	}
	slices.SortFunc(all, func(a, b mirror.Topic) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Unmirrored implements mirror.Logs.
func (l mirrorLogs) Unmirrored() (names []string) {
	for name, t := range l.Port.Table().Topics {
		if t.Mirror == nil && !t.Internal && name != PositionsTopic(l.name) && l.Allow(DescribeTopic, name) == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// MirrorTopic describes a topic as a mirror sees it.
func MirrorTopic(t *placement.Topic) mirror.Topic {
	is := mirror.Topic{Name: t.Name, ID: t.ID, Partitions: len(t.Partitions), Settings: t.Config.Overrides, Compacted: t.Config.Compact}
	if t.Mirror == nil {
		return is
	}
	is.Origin = mirror.Origin(t.Mirror.Origin)
	if p := t.Mirror.Promotion; p != nil {
		cut := make([]record.Offset, len(t.Partitions)) // a partition that was added later has only local records
		copy(cut, p.Cut)
		is.Promotion = &mirror.Promotion{Time: time.UnixMilli(p.TimeMs), Cut: cut, Forced: p.Forced, Reverse: p.Reverse}
	}
	return is
}

func (l mirrorLogs) owns(t *placement.Topic) bool {
	return t.Mirror != nil && t.Mirror.Mirror == l.name
}

// mirrored returns a topic that this mirror still copies, if its owner may use it so.
func (l mirrorLogs) mirrored(name string, id record.TopicID, use Use) (*placement.Topic, error) {
	t, ok := l.Port.Table().TopicByID(id)
	if !ok || !l.owns(t) || !t.Mirrored() {
		return nil, notMirrored(name)
	}
	return t, l.Allow(use, t.Name)
}

func notMirrored(topic string) error { return fmt.Errorf("topic %s: %w", topic, mirror.ErrNotMirrored) }

// explain turns the error of a request for a mirrored topic into that of the contract.
func (l mirrorLogs) explain(name string, id record.TopicID, err error) error {
	if err == nil {
		return nil
	}
	t, ok := l.Port.Table().TopicByID(id)
	if !ok || !t.Mirrored() || fault.CodeOf(err) == fault.InvalidTopic { // the last is meta.NotMirrored, from a newer table
		return notMirrored(name)
	}
	return err
}

// Rejected implements mirror.Logs.
func (l mirrorLogs) Rejected(settings map[string]string) map[string]string {
	why, taken := map[string]string{}, map[string]*string{}
	for key, value := range settings {
		if config.IsLocal(key) {
			why[key] = "each cluster decides for itself how it stores a topic"
		} else {
			taken[key] = &value
		}
	}
	if _, err := config.Parse(taken); err == nil {
		return why
	}
	// Some values are valid only beside others, so the keys are added one by one. In their order cleanup.policy comes first.
	taken = map[string]*string{}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		if why[key] != "" {
			continue
		}
		taken[key] = new(settings[key])
		if _, err := config.Parse(taken); err != nil {
			why[key] = fault.WordsOf(err).Message
			delete(taken, key)
		}
	}
	return why
}

// Create implements mirror.Logs.
func (l mirrorLogs) Create(ctx context.Context, topics []mirror.NewTopic) []error {
	errs := make([]error, len(topics))
	for from, to := 0, 0; from < len(topics); from = to {
		for partitions := 0; to < len(topics) && to-from < createdTopics; to++ {
			if partitions += topics[to].Partitions; partitions > createdPartitions && to > from {
				break
			}
		}
		l.createSome(ctx, topics[from:to], errs[from:to])
	}
	return errs
}

func (l mirrorLogs) createSome(ctx context.Context, topics []mirror.NewTopic, errs []error) {
	wanted := make([]meta.NewTopic, len(topics))
	for i, t := range topics {
		wanted[i] = meta.NewTopic{
			Name: t.Name, Settings: map[string]*string{}, Origin: placement.Origin{Mirror: l.name, Cluster: t.Origin.Cluster, Topic: t.Origin.Topic},
			Wanted: placement.Wanted{Partitions: int32(min(max(t.Partitions, 0), math.MaxInt32)), Replicas: int16(min(t.Replicas, math.MaxInt16))},
		}
		wanted[i].GrownFrom = t.GrownFrom
		for key, value := range t.Settings {
			wanted[i].Settings[key] = &value
		}
		if errs[i] = l.Allow(CreateTopic, t.Name); errs[i] == nil {
			errs[i] = l.Allow(WriteTopic, t.Name)
		}
	}
	retryItems(ctx, errs, retryTimeout, retriable, func(items []int) []error {
		return awaitErrors(ctx, len(items), func(done func([]error)) {
			l.Port.CreateMirrored(pick(wanted, items), l.after(requestTimeout), done)
		})
	})
	for i, n := range wanted {
		if errs[i] != nil && fault.CodeOf(errs[i]) != fault.TopicAlreadyExists {
			continue
		}
		// The topic may exist because the response to an earlier try was lost.
		t, err := l.awaitTopic(ctx, n.Name, 1)
		if errs[i] = err; err == nil && (t.Mirror == nil || t.Mirror.Origin != n.Origin) {
			errs[i] = fault.New(fault.TopicAlreadyExists, "topic %s already exists here", n.Name).
				WithHint("delete it, or exclude it from the mirror")
		}
		if errs[i] == nil {
			l.Progress.used(n.Name, moved{})
		}
	}
}

// Reshape implements mirror.Logs.
func (l mirrorLogs) Reshape(ctx context.Context, t mirror.Topic, partitions int, settings map[string]*string) error {
	is, err := l.mirrored(t.Name, t.ID, AlterTopic)
	if err != nil {
		return err
	}
	var growErr, alterErr error // one must not keep the other back
	if len(is.Partitions) < partitions {
		growErr = l.grow(ctx, is, partitions)
	}
	change := meta.TopicChange{Topic: is.Name, AsMirror: is.ID}
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		op := config.Op{Key: key, Verb: config.Set, Value: settings[key]}
		if op.Value == nil {
			op.Verb = config.Delete
		}
		change.Ops = append(change.Ops, op)
	}
	if len(change.Ops) > 0 {
		alterErr = l.alter(ctx, change)
	}
	return l.explain(t.Name, t.ID, errors.Join(growErr, alterErr))
}

// Drop implements mirror.Logs. Like Trim, it follows a deletion in the other cluster, and so needs the permission of a copy.
func (l mirrorLogs) Drop(ctx context.Context, t mirror.Topic) error {
	if _, err := l.mirrored(t.Name, t.ID, WriteTopic); err != nil {
		return err
	}
	return requestNoResult(ctx, l.taskEnv, func(deadline time.Time, done func(error)) {
		l.Port.DeleteTopics(l.who, []broker.TopicRef{{ID: t.ID}}, deadline, func(gone []broker.DeletedTopic) {
			err := unless(fault.UnknownTopicID, gone[0].Err)
			if _, known := l.Port.Table().TopicByID(t.ID); known && err == nil {
				err = fault.New(fault.RequestTimedOut, "this node has not heard that topic %s is deleted", t.Name)
			}
			done(err)
		})
	})
}

func (l mirrorLogs) grow(ctx context.Context, t *placement.Topic, partitions int) error {
	more := meta.MorePartitions{Topic: t.Name, Count: int32(min(partitions, math.MaxInt32)), AsMirror: t.ID}
	err := requestNoResult(ctx, l.taskEnv, func(deadline time.Time, done func(error)) {
		l.Port.GrowMirrored(more, deadline, func(err error) { done(l.explain(t.Name, t.ID, err)) })
	})
	if now, ok := l.Port.Table().TopicByID(t.ID); ok && len(now.Partitions) >= partitions { // also if an earlier try has done it
		return nil
	}
	if err != nil {
		return fmt.Errorf("add partitions to topic %s: %w", t.Name, err)
	}
	_, err = l.awaitTopic(ctx, t.Name, partitions)
	return err
}

// alter has the controller make one change.
func (l mirrorLogs) alter(ctx context.Context, c meta.TopicChange) error {
	return requestNoResult(ctx, l.taskEnv, func(deadline time.Time, done func(error)) {
		l.Port.AlterMirrored([]meta.TopicChange{c}, deadline, func(errs []error) {
			if fault.CodeOf(errs[0]) == fault.UnknownTopicID { // final, since the controller says it
				errs[0] = notMirrored(c.Topic)
			}
			done(errs[0])
		})
	})
}

// alterEach sends changes of different topics in one request, and returns the error of each topic.
func (l mirrorLogs) alterEach(ctx context.Context, changes []meta.TopicChange) map[record.TopicID]error {
	byTopic := map[record.TopicID]error{}
	for some := range slices.Chunk(changes, alteredTopics) {
		errs := make([]error, len(some))
		retryItems(ctx, errs, partitionTimeout, retriable, func(items []int) []error {
			got := awaitErrors(ctx, len(items), func(done func([]error)) {
				l.Port.AlterMirrored(pick(some, items), l.after(partitionTimeout), done)
			})
			for n, i := range items {
				got[n] = l.explain(some[i].Topic, some[i].AsMirror, got[n])
			}
			return got
		})
		for i, c := range some {
			byTopic[c.AsMirror] = errs[i]
		}
	}
	return byTopic
}

// alteredTopics keeps a request below controller.MaxOpen.
const alteredTopics = 2000

func (l mirrorLogs) after(d time.Duration) time.Time { return l.Task.Now().Add(d) }

// retryItems tries the items whose element of errs is nil, and stores their errors there. It tries again, for at most a time, those whose
// error passes again. try gets indexes, and returns one error for each.
func retryItems(ctx context.Context, errs []error, within time.Duration, again func(error) bool, try func(items []int) []error) {
	var items []int
	for i, err := range errs {
		if err == nil {
			items = append(items, i)
		}
	}
	began := time.Now()
	for attempt := 0; len(items) > 0; attempt++ {
		for n, err := range try(items) {
			errs[items[n]] = err
		}
		items = slices.DeleteFunc(items, func(i int) bool { return errs[i] == nil || !again(errs[i]) })
		if len(items) == 0 || time.Since(began) > within || requestBackoff.Wait(ctx, attempt) != nil {
			return
		}
	}
}

// awaitErrors waits for the n errors of a request. After the end of ctx, each is its error.
func awaitErrors(ctx context.Context, n int, send func(done func([]error))) []error {
	errs, err := caller.Await(ctx, send)
	if err != nil {
		return slices.Repeat([]error{err}, n)
	}
	return errs
}

func pick[T any](all []T, items []int) []T {
	some := make([]T, len(items))
	for n, i := range items {
		some[n] = all[i]
	}
	return some
}

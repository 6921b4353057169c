package queues

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// first is the partition that determines whether the topic has a queue.
var first = []record.Partition{0}

// PutQueue implements client.QueueTransport.
func (c Caller) PutQueue(ctx context.Context, q client.QueueName, settings client.QueueConfig, mode client.QueuePut) error {
	if mode > client.QueueEnsure {
		return fault.New(fault.InvalidRequest, "mode %d is unknown to this node", mode)
	}
	if q.Topic != "" && settings.DeadLetters == q.Topic {
		return fault.New(fault.InvalidConfig, "the dead letters of queue %q would come back to it for ever", q.Name).
			WithHint("give them another topic than %q", q.Topic)
	}
	t, err := c.find(q, record.TopicID{})
	if err != nil {
		return err
	}
	config, err := engineConfig(settings, t.prefix())
	if err != nil {
		return err
	}
	has, err := t.describe(ctx, t.all(), 0)
	if err = firstError(has, err); err != nil {
		return err
	}
	switch {
	case has[0].missing() && mode == client.QueueUpdate:
		return t.unknown()
	case has[0].missing():
		return t.create(ctx, config, mode)
	case mode == client.QueueCreate: // the partition decides whether the settings are equal
		same := changed(has[0].value.Config, config)
		same.Start, same.StartOffset, same.StartTime = config.Start, config.StartOffset, config.StartTime
		err = t.put(ctx, first, stream.PutQueue{Mode: stream.Create}, func(record.Partition) queue.Config { return same })
	case mode != client.QueueEnsure:
		there := slices.DeleteFunc(t.all(), func(p record.Partition) bool { return has[p].missing() })
		update := stream.PutQueue{Mode: stream.Update}
		err = t.put(ctx, there, update, func(p record.Partition) queue.Config { return changed(has[p].value.Config, config) })
	}
	if err != nil {
		return err
	}
	return t.spread(ctx, slices.DeleteFunc(t.all(), func(p record.Partition) bool { return !has[p].missing() }))
}

// create creates a queue that the first partition does not have. Other partitions may have it from a failed attempt.
func (t target) create(ctx context.Context, config queue.Config, mode client.QueuePut) error {
	how := stream.PutQueue{Mode: stream.CreateOrUpdate}
	switch mode {
	case client.QueueCreate:
		how.Mode = stream.Create
	case client.QueueEnsure:
		how.Mode = stream.Ensure
	}
	same := func(record.Partition) queue.Config { return config }
	if err := t.put(ctx, t.all()[1:], how, same); err != nil {
		return err
	}
	return t.put(ctx, first, how, same)
}

// put sends the request how to partitions, with the queue's name and each partition's settings.
func (t target) put(ctx context.Context, to []record.Partition, how stream.PutQueue, config func(record.Partition) queue.Config) error {
	results, err := each(ctx, t, to, func(at broker.At, done func(stream.Put, error)) {
		how.Name, how.Config = t.name, config(at.Partition)
		t.Port.PutQueue(at, how, done)
	})
	for _, a := range results {
		if a.err == nil && a.value.Objection != stream.NoObjection {
			return fault.New(fault.PolicyViolation, "topic %q takes no such queue: %s", t.topic.Name, a.value.Why).
				WithHint("look at the queues that it has, and at its stream.config")
		}
		err = cmp.Or(err, a.err)
	}
	return err
}

// spread copies the queue from the first partition to partitions that were added later and lack it.
func (t target) spread(ctx context.Context, to []record.Partition) error {
	if len(to) == 0 {
		return nil
	}
	config, err := t.config(ctx)
	if err != nil {
		return err
	}
	how := stream.PutQueue{Mode: stream.Ensure, Spread: true}
	if err := t.put(ctx, to, how, func(record.Partition) queue.Config { return fromFirst(config) }); err != nil {
		return err
	}
	if _, err = t.config(ctx); fault.CodeOf(err) == fault.UnknownQueue { // a concurrent delete has already passed these partitions
		return cmp.Or(firstError(t.delete(ctx, to)), err)
	}
	return err
}

// config returns the settings of the queue in the first partition.
func (t target) config(ctx context.Context) (queue.Config, error) {
	has, err := t.describe(ctx, first, 0)
	if err = anywhere(t, has, err); err != nil {
		return queue.Config{}, err
	}
	return has[0].value.Config, nil
}

// DeleteQueue implements client.QueueTransport.
func (c Caller) DeleteQueue(ctx context.Context, q client.QueueName) error {
	t, err := c.find(q, record.TopicID{})
	if err != nil {
		return err
	}
	results, err := t.delete(ctx, first)
	if err = firstError(results, err); err != nil {
		return err
	}
	others, err := t.delete(ctx, t.all()[1:])
	return anywhere(t, append(results, others...), err)
}

func (t target) delete(ctx context.Context, from []record.Partition) ([]result[stream.Done], error) {
	return each(ctx, t, from, func(at broker.At, done func(stream.Done, error)) {
		t.Port.DeleteQueue(at, stream.DeleteQueue{Name: t.name}, done)
	})
}

// PauseQueue implements client.QueueTransport. A partition that gets the queue later gets the pause with it.
func (c Caller) PauseQueue(ctx context.Context, q client.QueueName, until time.Time) error {
	if err := broker.CheckQueueTimes(fault.InvalidRequest, until); err != nil {
		return err
	}
	t, err := c.find(q, record.TopicID{})
	if err != nil {
		return err
	}
	results, err := each(ctx, t, t.all(), func(at broker.At, done func(queue.Description, error)) {
		t.Port.PauseQueue(at, stream.PauseQueue{Name: t.name, Until: until.UTC()}, done)
	})
	return anywhere(t, results, err)
}

// ResetQueue implements client.QueueTransport.
func (c Caller) ResetQueue(ctx context.Context, q client.QueueName, moves []client.QueueReset) error {
	t, err := c.find(q, record.TopicID{})
	if err != nil {
		return err
	}
	var named []record.Partition
	to := map[record.Partition]*record.Offset{}
	for _, m := range moves {
		if err := t.has(m.Partition); err != nil {
			return err
		}
		named, to[m.Partition] = append(named, m.Partition), nil
		if m.Offset >= 0 {
			to[m.Partition] = &m.Offset
		}
	}
	if len(named) == 0 || len(named) != len(to) {
		return fault.New(fault.InvalidRequest, "the reset of queue %q names no partition, or one twice", t.name).
			WithHint("name each partition that moves, once")
	}
	reset := func(at broker.At, done func(queue.Description, error)) {
		t.Port.ResetQueue(at, stream.ResetQueue{Name: t.name, To: to[at.Partition]}, done)
	}
	results, err := each(ctx, t, named, reset)
	if err = firstError(results, err); err != nil {
		return err
	}
	var without []record.Partition
	for i, a := range results {
		if a.missing() {
			without = append(without, named[i])
		}
	}
	if err := t.spread(ctx, without); err != nil || len(without) == 0 {
		return err
	}
	results, err = each(ctx, t, without, reset)
	return anywhere(t, results, err)
}

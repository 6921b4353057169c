package broker

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// CreateTopics implements Port. It answers when the new partitions have leaders, so that they can be used at
// once.
func (b *Broker) CreateTopics(_ Who, t []NewTopic, validateOnly bool, deadline time.Time, done func([]CreatedTopic)) {
	m := controller.CreateTopics{ValidateOnly: validateOnly, Deadline: deadline, Topics: make([]meta.NewTopic, len(t))}
	for i, n := range t {
		m.Topics[i] = meta.NewTopic{
			Name:     n.Name,
			Wanted:   placement.Wanted{Partitions: n.Partitions, Replicas: n.Replicas, Assignment: n.Assignment},
			Settings: n.Configs,
		}
	}
	ask(b, deadline, m, func(a controller.TopicsCreated, err error) {
		out := make([]CreatedTopic, len(t))
		var made []string
		for i := range out {
			out[i] = CreatedTopic{Name: t[i].Name, Partitions: -1, Replicas: -1, Configs: []config.Entry{}, Err: err}
			if err == nil {
				out[i] = createdTopic(a.Topics[i])
			}
			if out[i].Err == nil && !validateOnly {
				made = append(made, out[i].Name)
			}
		}
		b.awaitLeaders(made, deadline, func() { done(out) })
	})
}

func createdTopic(c controller.TopicCreated) CreatedTopic {
	if c.Err != nil {
		return CreatedTopic{Name: c.Name, Partitions: -1, Replicas: -1, Configs: []config.Entry{}, Err: c.Err}
	}
	return CreatedTopic{
		Name: c.Name, ID: c.ID, Partitions: c.Partitions, Replicas: c.Replicas,
		Configs: config.DescribeOn(c.Config, int(c.Replicas)),
	}
}

// internalTopic finds an internal topic, or has it made.
func (b *Broker) internalTopic(name string, partitions int32, deadline time.Time, done func(*placement.Topic, error)) {
	if t := b.Table().Topics[name]; t != nil {
		done(t, nil)
		return
	}
	b.createInternal(name, partitions, deadline, func(err error) {
		if t := b.Table().Topics[name]; t != nil { // made now, by this request or by another
			done(t, nil)
			return
		}
		if err == nil || fault.CodeOf(err) == fault.TopicAlreadyExists {
			err = fault.New(fault.LeaderNotAvailable, "topic %s has just been created, and this node does not know it yet",
				name).WithHint("try again in a moment")
		}
		done(nil, err)
	})
}

// createInternal makes a topic that only the engine writes to, of which the newest record of each key stays.
func (b *Broker) createInternal(name string, partitions int32, deadline time.Time, done func(error)) {
	policy := "compact"
	m := controller.CreateTopics{Deadline: deadline, Topics: []meta.NewTopic{{
		Name: name, Internal: true, Wanted: placement.Wanted{Partitions: partitions, Replicas: -1},
		Settings: map[string]*string{config.KeyCleanupPolicy: &policy},
	}}}
	ask(b, deadline, m, func(a controller.TopicsCreated, err error) {
		if err == nil {
			err = a.Topics[0].Err
		}
		b.awaitLeaders([]string{name}, deadline, func() { done(err) })
	})
}

// DeleteTopics implements Port.
func (b *Broker) DeleteTopics(_ Who, t []TopicRef, deadline time.Time, done func([]DeletedTopic)) {
	m := controller.DeleteTopics{Deadline: deadline, Topics: make([]meta.TopicRef, len(t))}
	for i, r := range t {
		m.Topics[i] = meta.TopicRef{Name: r.Name, ID: r.ID}
	}
	ask(b, deadline, m, func(a controller.TopicsDeleted, err error) {
		out := make([]DeletedTopic, len(t))
		for i := range out {
			out[i] = DeletedTopic{Name: t[i].Name, ID: t[i].ID, Err: err}
			if err == nil {
				out[i] = DeletedTopic(a.Topics[i])
			}
		}
		done(out)
	})
}

// CreatePartitions implements Port. Like CreateTopics it waits for leaders.
func (b *Broker) CreatePartitions(_ Who, t []MorePartitions, validateOnly bool, deadline time.Time,
	done func([]TopicResult)) {
	m := controller.CreatePartitions{ValidateOnly: validateOnly, Deadline: deadline}
	for _, r := range t {
		m.Topics = append(m.Topics, meta.MorePartitions{Topic: r.Topic, Count: r.Count, Assignment: r.Assignment, OnlyEnds: r.OnlyEnds})
	}
	answer := func(a controller.PartitionsCreated, err error) {
		out := make([]TopicResult, len(t))
		var grown []string
		for i := range out {
			out[i] = TopicResult{Topic: t[i].Topic, Err: err}
			if err == nil {
				out[i].Err = a.Errs[i]
			}
			if out[i].Err == nil && !validateOnly && !t[i].OnlyEnds {
				grown = append(grown, out[i].Topic)
			}
		}
		b.awaitLeaders(grown, deadline, func() { done(out) })
	}
	if validateOnly || meta.KnowEnds(b.Table()) != nil {
		ask(b, deadline, m, answer)
		return
	}
	b.takeEnds(m.Topics, deadline, func() { ask(b, deadline, m, answer) })
}

// InitProducer implements Port. Whoever asks with a producer id and no transactional one gets a new one: nothing hangs on
// the old one.
func (b *Broker) InitProducer(p InitProducer, done func(InitedProducer)) {
	if p.TransactionalID != nil {
		b.initTransactor(p, done)
		return
	}
	m := controller.AllocateProducerID{Deadline: p.Deadline}
	AskController(b.c.Directory, p.Deadline, m, func(a controller.ProducerIDAllocated, err error) {
		if err != nil {
			done(InitedProducer{ID: record.NoProducer, Epoch: -1, Err: err})
			return
		}
		done(InitedProducer{ID: a.ID, Epoch: 0})
	})
}

// ask puts a change to the controller and takes an answer of type A, when the table has the change.
func ask[A any](b *Broker, deadline time.Time, m any, done func(A, error)) {
	AskController(b.c.Directory, deadline, m, func(a A, err error) {
		if err != nil {
			done(a, err)
			return
		}
		b.settle(deadline, func() { done(a, nil) })
	})
}

// settle is Config.Settle, which may be nil.
func (b *Broker) settle(deadline time.Time, done func()) {
	if b.c.Settle == nil {
		done()
		return
	}
	b.c.Settle(deadline, func(bool) { done() })
}

// AskController puts a request to the controller and takes an answer of type A. It does not block; done runs exactly
// once. Where there is no controller, or its term ends before it has answered, that is fault.NotController.
func AskController[A any](d interface{ Controller() (actors.Ref, bool) }, deadline time.Time, m any, done func(A, error)) {
	ref, _ := d.Controller()
	Ask(ref, deadline, m, func(a A, err error) { done(a, controller.Refusal(err)) })
}

// Ask puts a request to an actor and takes an answer of type A. It does not block; done runs exactly once.
func Ask[A any](ref actors.Ref, deadline time.Time, m any, done func(A, error)) {
	ref.Ask(deadline, m, func(answer any, err error) {
		a, _ := answer.(A) // an error comes without an answer
		done(a, err)
	})
}

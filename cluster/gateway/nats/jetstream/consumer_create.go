package jetstream

import (
	"cmp"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// consumerRequest is the body of CONSUMER.CREATE.
type consumerRequest struct {
	Stream string `json:"stream_name"`
	Config struct {
		js.ConsumerConfig
		Direct   bool `json:"direct"`
		Sourcing bool `json:"sourcing"`
	} `json:"config"`
	Action   string `json:"action"`
	Pedantic bool   `json:"pedantic"`
}

var putModes = map[string]stream.PutMode{"": stream.CreateOrUpdate, "create": stream.Create, "update": stream.Update}

// queueObjections maps the reasons why a stream rejects a queue to JetStream's errors.
var queueObjections = map[stream.Objection]*apiError{
	stream.TooManyQueues:    {400, 10026, "maximum consumers limit reached"},
	stream.WorkNeedsAcks:    {400, 10098, "workqueue stream requires explicit ack"},
	stream.WorkNeedsFilters: {400, 10099, "multiple non-filtered consumers not allowed on workqueue stream"},
	stream.WorkOverlaps:     {400, 10100, "filtered consumer not unique on workqueue stream"},
	stream.WorkNeedsAll:     {400, 10101, "consumer must be deliver all on workqueue stream"},
}

// create serves CONSUMER.CREATE.<stream>[.<consumer>[.<filter>]] and, with durable, CONSUMER.DURABLE.CREATE.<stream>.<consumer>.
// path begins at the stream.
func (cs *consumers) create(r *request, path string, durable bool) (*js.ConsumerInfo, error) {
	var q consumerRequest
	q.Config.AckPolicy = js.AckNonePolicy // JetStream's default
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	mode, known := putModes[q.Action]
	if !known {
		return nil, errInvalidJSON.withText("invalid JSON: unknown consumer action: %.100q", q.Action)
	}
	if err := q.name(path, durable); err != nil {
		return nil, err
	}
	if err := cs.s.authorize(r.who, access.Read, q.Stream); err != nil {
		return nil, err
	}
	st, err := cs.s.lookup(q.Stream)
	if err != nil {
		return nil, err
	}
	c := &q.Config.ConsumerConfig
	if q.Pedantic {
		if err := checkPedantic(c, st.client.ConsumerLimits); err != nil {
			return nil, err
		}
	}
	consumerDefaults(c, st.client.ConsumerLimits)
	if err := checkConsumer(c, st); err != nil {
		return nil, err
	}
	overlaps := func() bool {
		return len(c.FilterSubjects) <= queue.MaxFilters && queue.Config{Filters: c.FilterSubjects}.FiltersOverlap()
	}
	if err := cs.s.knowConsumerFeatures(); err != nil && (c.PriorityPolicy != js.PriorityPolicyNone || overlaps()) {
		return nil, errorOf(err, errConsumerCreate)
	}
	if c.DeliverSubject != "" && !cs.roomForPush(consumerKey{st.name, c.Name}) {
		return nil, errNoResources.withText("%s: the cluster has %d push consumers", errNoResources.Description, maxPushed)
	}
	if c.Durable != "" { // the others are created often, by programs that wait for their first message
		r.askForFollowers(st)
	}
	// Another client may create or delete the consumer between the lookup and the change.
	const tries = 3
	for try := 1; ; try++ {
		info, err := cs.put(r, st, c, mode)
		if overtaken := errors.Is(err, fault.QueueAlreadyExists) || errors.Is(err, fault.UnknownQueue); overtaken && try < tries {
			continue
		}
		if err != nil {
			return nil, errorOf(err, errConsumerCreate)
		}
		return info, nil
	}
}

// name checks that subject and body agree, and gives the consumer its name.
func (q *consumerRequest) name(path string, durable bool) error {
	c := &q.Config
	streamName, rest, named := strings.Cut(path, ".")
	name, filter, filtered := strings.Cut(rest, ".")
	if !named {
		name = c.Name
	}
	err := firstBroken([]consumerRule{
		{durable && (!named || filtered), 400, 10016, "consumer expected to be durable but no durable name set in subject"},
		{streamName != q.Stream, errStreamMismatch.Code, errStreamMismatch.ErrCode, errStreamMismatch.Description},
		{strings.ContainsAny(name, `\/`), 400, 10127, "Consumer name can not contain path separators"},
		{durable && c.Durable == "", 400, 10018, "consumer expected to be durable but a durable name was not set"},
		{named && c.Durable != "" && c.Durable != name, 400, 10017, "consumer name in subject does not match durable name in request"},
		{!named && c.Durable != "", 400, 10020, "consumer expected to be ephemeral but a durable name was set in request"},
		{filtered && len(c.FilterSubjects) > 0, 400, 10137, "consumer with multiple subject filters cannot use subject based API"},
		{filtered && filter != c.FilterSubject, 400, 10131, "Consumer create request did not match filtered subject from create subject"},
		{c.Direct || c.Sourcing, 500, 10012, "direct consumers, which feed mirrors and sources, are not supported by Millstream"},
	})
	const randomNameLength = 12
	c.Name = name
	if name == "" {
		c.Name = rand.Text()[:randomNameLength]
	}
	return err
}

// put creates the consumer, or updates the existing one as far as the mode and JetStream's rules allow.
func (cs *consumers) put(r *request, st *streamView, c *js.ConsumerConfig, mode stream.PutMode) (*js.ConsumerInfo, error) {
	put := stream.PutQueue{Name: c.Name, Config: queueConfig(c), Mode: stream.Create}
	if err := broker.CheckQueueTimes(fault.InvalidConfig, put.Config.StartTime, put.Config.PausedUntil); err != nil {
		return nil, err
	}
	d, err := describeQueue(r, st, c.Name)
	var old *consumer
	switch missing := errors.Is(err, fault.UnknownQueue); {
	case missing && mode == stream.Update:
		return nil, errConsumerMissing
	case missing:
	case err != nil:
		return nil, err
	default:
		old = consumerOf(st, d)
	}
	if inboxOf, err := cs.authorizeDelivery(r, c.DeliverSubject, old); err != nil {
		return nil, err
	} else if inboxOf != "" {
		put.Config = queueConfigFor(c, inboxOf)
	}
	// A memory consumer that no pump can recreate is stored, so that it outlasts a change of leader. With ACLs it is not, because a stored
	// queue needs Read on its group.
	ordered, epoch := isOrdered(&put.Config, c.Replicas, c.DeliverGroup), cs.s.leaderEpoch(st)
	put.Config.Transient = ordered || put.Config.Transient && cs.s.guarded
	if old != nil {
		// A durable name may be added or removed, but whether the consumer's state is stored does not change.
		put.Mode, put.Config.Transient = stream.Update, d.Config.Transient
		if put.Config.Equal(d.Config) {
			return cs.info(r, st, d), nil
		}
		if mode == stream.Create {
			return nil, errConsumerExists
		}
		if err := cs.checkUpdate(old, c); err != nil {
			return nil, err
		}
	}
	done, err := call(r, st, cs.s.port.PutQueue, put)
	if err != nil {
		return nil, err
	}
	if done.Objection != stream.NoObjection {
		return nil, cmp.Or(queueObjections[done.Objection], errConsumerCreate.withText("%s", done.Why))
	}
	if note := consumerOf(st, &done.Queue).note(); put.Mode == stream.Update || note.Subject != "" {
		cs.changed(note)
	} else {
		cs.learn(note, true)
	}
	if ordered && old == nil {
		cs.remember(&createdConsumer{st, done.Queue, epoch})
	}
	return cs.info(r, st, &done.Queue), nil
}

func (cs *consumers) checkUpdate(old *consumer, c *js.ConsumerConfig) error {
	before := old.config()
	if err := checkConsumerUpdate(&before, c); err != nil {
		return err
	}
	if old.DeliverSubject != c.DeliverSubject && cs.bound(old) {
		return errConsumerNameUsed
	}
	return nil
}

// describeQueue describes one queue. Error: fault.UnknownQueue.
func describeQueue(r *request, st *streamView, name string) (*queue.Description, error) {
	found, err := call(r, st, r.s.port.DescribeQueues, stream.DescribeQueues{Name: name})
	if err != nil {
		return nil, err
	}
	if len(found.Queues) != 1 {
		return nil, fault.UnknownQueue
	}
	return &found.Queues[0], nil
}

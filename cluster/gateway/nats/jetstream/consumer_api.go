package jetstream

import (
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// api handles a consumer request; op is what follows "CONSUMER." in its subject. It runs on its own goroutine, and may block.
func (cs *consumers) api(op string, r *request) {
	verb, path, _ := strings.Cut(op, ".")
	legacy := false
	if verb == "DURABLE" && strings.HasPrefix(path, "CREATE.") {
		verb, path, legacy = "CREATE", strings.TrimPrefix(path, "CREATE."), true
	}
	r.kind = "consumer_" + strings.ToLower(verb)
	if path, ok := strings.CutPrefix(op, "LEADER.STEPDOWN."); ok {
		r.kind = "consumer_leader_stepdown"
		r.answer(cs.withConsumer(r, path, cs.stepDown))
		return
	}
	switch verb {
	case "CREATE":
		r.answer(cs.create(r, path, legacy))
	case "NAMES", "LIST":
		r.answer(cs.page(r, path, verb == "LIST"))
	case "INFO":
		r.answer(cs.withConsumer(r, path, cs.describe))
	case "DELETE":
		r.answer(cs.withConsumer(r, path, cs.delete))
	case "PAUSE":
		r.answer(cs.withConsumer(r, path, cs.pause))
	case "RESET":
		r.answer(cs.withConsumer(r, path, cs.reset))
	case "UNPIN":
		r.answer(cs.withConsumer(r, path, cs.unpin))
	default:
		r.kind = ""
		r.fail(unknownAPI("CONSUMER." + op))
	}
}

// withConsumer serves a request whose subject ends in a stream and a consumer.
func (cs *consumers) withConsumer(r *request, path string, serve func(*request, *streamView, string) (any, error)) (any, error) {
	streamName, name, _ := strings.Cut(path, ".")
	if err := cs.s.authorize(r.who, access.Describe, streamName); err != nil {
		return nil, err
	}
	st, err := cs.s.lookup(streamName)
	if err != nil {
		return nil, err
	}
	if !validConsumerName(name) {
		return nil, errConsumerNotFound
	}
	answer, err := serve(r, st, name)
	if errors.Is(err, fault.UnknownQueue) && !cs.s.may(r.who, access.Delete, groupResource(name)) {
		return nil, errConsumerNotFound.withText("%s: %v", errConsumerNotFound.Description, err) // the authorizer may name the missing ACL
	}
	return answer, err
}

func (cs *consumers) describe(r *request, st *streamView, name string) (any, error) {
	if !r.empty() {
		return nil, errNotEmpty
	}
	d, err := describeQueue(r, st, name)
	if err != nil {
		return nil, err
	}
	r.askForFollowers(st)
	return cs.info(r, st, d), nil
}

// info returns a consumer's description as clients see it. A client that has it may subscribe on this node, so the node also
// registers the consumer.
func (cs *consumers) info(r *request, st *streamView, d *queue.Description) *js.ConsumerInfo {
	c, now := consumerOf(st, d), cs.s.wall()
	cs.learn(c.note(), false)
	position := func(p queue.Position) js.SequenceInfo {
		return js.SequenceInfo{Consumer: p.Sequence, Stream: uint64(p.Next), Last: utcOrNil(p.At)}
	}
	info := &js.ConsumerInfo{
		Stream: st.name, Name: d.Name, Created: d.Created.UTC(), Config: c.config(), TimeStamp: now.UTC(),
		Delivered: position(d.Delivered), AckFloor: position(d.Floor),
		NumAckPending: d.Out, NumRedelivered: d.Redelivered, NumPending: uint64(d.Pending),
		Cluster: cs.s.cluster(r.who, st, r.followers), PriorityGroups: c.groupStates(d.Pin),
	}
	if now.Before(d.Config.PausedUntil) {
		info.Paused, info.PauseRemaining = true, d.Config.PausedUntil.Sub(now)
	}
	if c.DeliverSubject != "" {
		info.PushBound = cs.bound(c)
		return info
	}
	// The queue sees one Take for all the pulls of a node. Only this node's pulls are known individually.
	info.NumWaiting = d.Waiting
	if p := cs.running(c.key()); p != nil {
		pulls := int(p.waiting.Load())
		if pulls > 0 || p.taking.Load() {
			info.NumWaiting = max(info.NumWaiting-1, 0)
		}
		info.NumWaiting += pulls
	}
	return info
}

// bound reports whether a push consumer has a subscriber on any node.
func (cs *consumers) bound(c *consumer) bool {
	anywhere, _ := cs.s.sender.Subscribed(c.DeliverSubject, c.DeliverGroup)
	return anywhere
}

func (cs *consumers) delete(r *request, st *streamView, name string) (any, error) {
	if !r.empty() {
		return nil, errNotEmpty
	}
	if _, err := call(r, st, cs.s.port.DeleteQueue, stream.DeleteQueue{Name: name}); err != nil {
		return nil, err
	}
	cs.changed(consumerNote{Stream: st.name, Consumer: name})
	return success{true}, nil
}

// pauseState is the body of CONSUMER.PAUSE, which has only the time, and also its response.
type pauseState struct {
	Paused    bool          `json:"paused"`
	Until     time.Time     `json:"pause_until"`
	Remaining time.Duration `json:"pause_remaining,omitempty"`
}

func (cs *consumers) pause(r *request, st *streamView, name string) (any, error) {
	var q pauseState
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	if err := broker.CheckQueueTimes(fault.InvalidRequest, q.Until); err != nil {
		return nil, err
	}
	if _, err := call(r, st, cs.s.port.PauseQueue, stream.PauseQueue{Name: name, Until: q.Until.UTC()}); err != nil {
		return nil, err
	}
	remaining := max(q.Until.Sub(cs.s.wall()), 0)
	return pauseState{Paused: remaining > 0, Until: q.Until.UTC(), Remaining: remaining}, nil
}

func (cs *consumers) reset(r *request, st *streamView, name string) (any, error) {
	var q struct {
		Sequence uint64 `json:"seq"`
	}
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	reset := stream.ResetQueue{Name: name}
	if q.Sequence > 0 {
		to := offsetOfSequence(q.Sequence)
		reset.To = &to
	}
	d, err := call(r, st, cs.s.port.ResetQueue, reset)
	if errors.Is(err, fault.InvalidRequest) {
		return nil, errInvalidReset.withText("invalid reset: below start seq")
	} else if err != nil {
		return nil, err
	}
	cs.changed(consumerOf(st, &d).note()) // heartbeats report its progress
	return struct {
		*js.ConsumerInfo
		Sequence uint64 `json:"reset_seq"`
	}{cs.info(r, st, &d), sequenceOf(d.Delivered.Next)}, nil
}

// page serves CONSUMER.NAMES and, with whole, CONSUMER.LIST.
func (cs *consumers) page(r *request, streamName string, whole bool) (any, error) {
	var q struct {
		Offset int `json:"offset"`
	}
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	if err := cs.s.authorize(r.who, access.Describe, streamName); err != nil {
		return nil, err
	}
	st, err := cs.s.lookup(streamName)
	if err != nil {
		return nil, err
	}
	ask := stream.DescribeQueues{Skip: max(q.Offset, 0), Limit: namesPerPage}
	if whole {
		ask.Limit = infosPerPage
	}
	found, err := call(r, st, cs.s.port.DescribeQueues, ask)
	if err != nil {
		return nil, err
	}
	if whole {
		r.askForFollowers(st)
	}
	items := make([]any, len(found.Queues))
	for i := range found.Queues {
		items[i] = found.Queues[i].Name
		if whole {
			items[i] = cs.info(r, st, &found.Queues[i])
		}
	}
	return struct {
		page
		Consumers []any `json:"consumers"`
	}{page{Total: found.Total, Offset: min(ask.Skip, found.Total), Limit: ask.Limit}, items}, nil
}

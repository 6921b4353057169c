package jetstream

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// Consumer errors that several places return, with JetStream's codes and texts. The others are defined at their rules.
var (
	errConsumerCreate   = &apiError{500, 10012, ""}
	errConsumerNameUsed = &apiError{400, 10013, "consumer name already in use"}
	errConsumerPolicy   = &apiError{400, 10094, ""}
	errConsumerMissing  = &apiError{400, 10149, "consumer does not exist"}
	errInvalidReset     = &apiError{400, 10204, ""}
)

// JetStream's limits and defaults.
const (
	maxConsumerDescriptionBytes = 4 << 10
	maxConsumerMetadataBytes    = 128 << 10
	minPushHeartbeat            = 100 * time.Millisecond
	defaultInactiveThreshold    = 5 * time.Second
)

// consumerRule is a validation rule for a request, and JetStream's error for breaking it.
type consumerRule struct {
	broken        bool
	code, errCode int
	description   string
}

// firstBroken returns the error of the first broken rule, or nil.
func firstBroken(rules []consumerRule) error {
	for _, r := range rules {
		if r.broken {
			return &apiError{r.code, r.errCode, r.description}
		}
	}
	return nil
}

func validConsumerName(name string) bool { return queue.CheckName(name) == nil }

// validDeliverSubject also rejects the subjects that the service itself handles.
func validDeliverSubject(s string) bool {
	starts := func(prefix string) bool { return strings.HasPrefix(s, prefix) }
	return nats.ValidSubject(s) && !slices.ContainsFunc([]string{apiPrefix, ackPrefix, flowPrefix, nats.AdvisoryPrefix}, starts)
}

// checkPedantic rejects settings that consumerDefaults would change, for a client in pedantic mode.
func checkPedantic(c *js.ConsumerConfig, limits js.StreamConsumerLimits) error {
	rule := func(broken bool, words string) consumerRule {
		return consumerRule{broken, errPedantic.Code, errPedantic.ErrCode, "pedantic mode: " + words}
	}
	return firstBroken([]consumerRule{
		rule(c.MaxDeliver < -1, "max_deliver must be set to -1"),
		rule(c.MaxWaiting < 0, "max_waiting must not be negative"),
		rule(c.MaxAckPending < -1, "max_ack_pending must be set to -1"),
		rule(c.MaxRequestBatch < 0, "max_batch must not be negative"),
		rule(c.MaxRequestExpires < 0, "max_expires must not be negative"),
		rule(c.MaxRequestMaxBytes < 0, "max_bytes must not be negative"),
		rule(c.IdleHeartbeat < 0, "idle_heartbeat must not be negative"),
		rule(c.InactiveThreshold < 0, "inactive_threshold must not be negative"),
		rule(c.PinnedTTL < 0, "priority_timeout must not be negative"),
		rule(len(c.BackOff) > 0 && cmp.Or(c.AckWait, queue.DefaultAckWait) != c.BackOff[0], "first backoff value has to equal batch AckWait"),
		rule(c.MaxAckPending == 0 && limits.MaxAckPending > 0, "max_ack_pending must be set if it's configured in stream limits"),
		rule(c.InactiveThreshold == 0 && limits.InactiveThreshold > 0, "inactive_threshold must be set if it's configured in stream limits"),
	})
}

// consumerDefaults fills in what a client has left out, as JetStream does.
func consumerDefaults(c *js.ConsumerConfig, limits js.StreamConsumerLimits) {
	if c.MaxDeliver <= 0 {
		c.MaxDeliver = -1
	}
	c.MaxWaiting, c.IdleHeartbeat = max(c.MaxWaiting, 0), max(c.IdleHeartbeat, 0)
	c.MaxRequestBatch, c.MaxRequestExpires = max(c.MaxRequestBatch, 0), max(c.MaxRequestExpires, 0)
	c.MaxRequestMaxBytes = max(c.MaxRequestMaxBytes, 0)
	c.InactiveThreshold = cmp.Or(max(c.InactiveThreshold, 0), max(limits.InactiveThreshold, 0))
	if c.PinnedTTL = max(c.PinnedTTL, 0); c.PriorityPolicy == js.PriorityPolicyPinned {
		c.PinnedTTL = cmp.Or(c.PinnedTTL, defaultPinnedTTL)
	}
	if c.Durable == "" {
		c.InactiveThreshold = cmp.Or(c.InactiveThreshold, defaultInactiveThreshold)
	}
	if c.DeliverSubject == "" {
		c.MaxWaiting = cmp.Or(c.MaxWaiting, queue.DefaultMaxWaiting)
	}
	// Unlike in JetStream, a consumer without acknowledgements does not get the stream's limit: it would be rejected for having
	// it.
	c.MaxAckPending = max(c.MaxAckPending, -1)
	if c.AckPolicy != js.AckNonePolicy {
		if c.AckPolicy == js.AckFlowControlPolicy {
			c.FlowControl, c.IdleHeartbeat = true, time.Second
		} else {
			c.AckWait = cmp.Or(c.AckWait, queue.DefaultAckWait)
		}
		c.MaxAckPending = cmp.Or(c.MaxAckPending, max(limits.MaxAckPending, -1), queue.DefaultMaxOut)
	}
	if len(c.BackOff) > 0 {
		c.AckWait = c.BackOff[0]
	}
}

// checkConsumer validates settings that have their defaults, as JetStream does, and rejects features that Millstream lacks.
func checkConsumer(c *js.ConsumerConfig, st *streamView) error {
	limits, metadata := st.client.ConsumerLimits, 0
	for k, v := range c.Metadata {
		metadata += len(k) + len(v)
	}
	replicas := []int{st.replicas(), 1} // a stream that was created with one replica has the default number of any topic
	sample, badSample := strconv.Atoi(strings.TrimSuffix(cmp.Or(c.SampleFrequency, "0"), "%"))
	if err := firstBroken([]consumerRule{
		{len(c.Name) > queue.MaxNameBytes, 400, 10102, "consumer name is too long, maximum allowed is 255"},
		{!validConsumerName(c.Name), 500, 10052, `consumer name can not contain '.', '*', '>', '\', '/'`},
		{c.Replicas > slices.Max(replicas), 400, 10126, "consumer config replica count exceeds parent stream"},
		{c.Replicas < 0, 400, 10133, "replicas count cannot be negative"},
		{c.Replicas != 0 && st.config.Retention != config.RetainToLimits && !slices.Contains(replicas, c.Replicas),
			400, 10134, "consumer config replicas must match interest retention stream's replicas"},
		{len(c.BackOff) > 0 && slices.Min(c.BackOff) < 0, 400, 10184, "consumer backoff needs to be positive"},
		{c.AckWait < 0, 400, 10183, "consumer ack wait needs to be positive"},
		{c.MaxDeliver != -1 && len(c.BackOff) > c.MaxDeliver, 400, 10116, "max deliver is required to be > length of backoff values"},
		{len(c.Description) > maxConsumerDescriptionBytes, 400, 10107, "consumer description is too long, maximum allowed is 4096"},
		{limits.MaxAckPending > 0 && c.MaxAckPending > limits.MaxAckPending,
			400, 10121, "consumer max ack pending exceeds system limit of " + strconv.Itoa(limits.MaxAckPending)},
		{limits.InactiveThreshold > 0 && c.InactiveThreshold > limits.InactiveThreshold,
			400, 10153, "consumer inactive threshold exceeds system limit of " + limits.InactiveThreshold.String()},
		{badSample != nil || sample < 0, 400, 10095, "failed to parse consumer sampling configuration: it is no percentage"},
		{metadata > maxConsumerMetadataBytes, 400, 10135, "consumer metadata exceeds maximum size of 128KB"},
		{c.Metadata[deadLettersKey] == st.topic.Name, 500, 10012, deadLettersKey + " names the topic of the stream itself"},
	}); err != nil {
		return err
	}
	return cmp.Or(flowAckRules(c), checkDelivery(c, st), checkConsumerFilters(c), checkStart(c), checkPriority(c))
}

// checkDelivery has the rules of push and of pull consumers.
func checkDelivery(c *js.ConsumerConfig, st *streamView) error {
	if c.DeliverSubject == "" {
		return firstBroken([]consumerRule{
			{c.AckPolicy == js.AckNonePolicy && st.config.Retention == config.RetainWork,
				400, 10084, "consumer in pull mode requires explicit ack policy on workqueue stream"},
			{c.RateLimit > 0, 400, 10086, "consumer in pull mode can not have rate limit set"},
			{c.IdleHeartbeat > 0, 400, 10088, "consumer idle heartbeat requires a push based consumer"},
			{c.FlowControl, 400, 10089, "consumer flow control requires a push based consumer"},
			{c.MaxRequestExpires != 0 && c.MaxRequestExpires < time.Millisecond, 400, 10115, "consumer max request expires needs to be >= 1ms"},
		})
	}
	const mostSubjectBytes = 4096
	cycle := slices.ContainsFunc(st.config.Subjects, func(s string) bool { return nats.Match(s, c.DeliverSubject) })
	return firstBroken([]consumerRule{
		{!nats.Literal(c.DeliverSubject), 400, 10079, "consumer deliver subject has wildcards"},
		{!validDeliverSubject(c.DeliverSubject) || len(c.DeliverSubject)+len(c.DeliverGroup) > mostSubjectBytes,
			400, 10112, "invalid push consumer deliver subject"},
		{cycle, 400, 10081, "consumer deliver subject forms a cycle"},
		{c.MaxWaiting != 0, 400, 10080, "consumer in push mode can not set max waiting"},
		{c.MaxAckPending > 0 && c.AckPolicy == js.AckNonePolicy, 400, 10082, "consumer requires ack policy for max ack pending"},
		{c.IdleHeartbeat > 0 && c.IdleHeartbeat < minPushHeartbeat, 400, 10083, "consumer idle heartbeat needs to be >= 100ms"},
		{c.FlowControl && c.IdleHeartbeat == 0, 400, 10108, "consumer with flow control also needs heartbeats"},
	})
}

func checkConsumerFilters(c *js.ConsumerConfig) error {
	filters := filtersOf(c)
	if err := firstBroken([]consumerRule{
		{c.FilterSubject != "" && len(c.FilterSubjects) > 0, 400, 10136, "consumer cannot have both FilterSubject and FilterSubjects specified"},
		{slices.Contains(filters, ""), 400, 10139, "consumer filter in FilterSubjects cannot be empty"},
		{slices.ContainsFunc(filters, func(f string) bool { return !nats.ValidFilter(f) }), 500, 10052, "invalid subject"},
		{len(filters) > queue.MaxFilters, 500, 10052, "a consumer has at most " + strconv.Itoa(queue.MaxFilters) + " filter subjects"},
	}); err != nil {
		return err
	}
	for i, f := range filters {
		if slices.ContainsFunc(filters[:i], func(other string) bool { return nats.Covers(f, other) || nats.Covers(other, f) }) {
			return &apiError{400, 10138, "consumer subject filters cannot overlap"}
		}
	}
	return nil
}

// checkStart rejects a start that does not match the deliver policy.
func checkStart(c *js.ConsumerConfig) error {
	policy := strings.ReplaceAll(c.DeliverPolicy.String(), "_", " ")
	bySequence, byTime := c.DeliverPolicy == js.DeliverByStartSequencePolicy, c.DeliverPolicy == js.DeliverByStartTimePolicy
	wrong := ""
	switch {
	case bySequence && c.OptStartSeq == 0:
		wrong = "start sequence is not set"
	case byTime && c.OptStartTime == nil:
		wrong = "start time is not set"
	case !bySequence && c.OptStartSeq != 0:
		wrong = "start sequence is also set"
	case !byTime && c.OptStartTime != nil:
		wrong = "start time is also set"
	case c.DeliverPolicy == js.DeliverLastPerSubjectPolicy && len(filtersOf(c)) == 0:
		wrong = "filter subject is not set"
	default:
		return nil
	}
	return errConsumerPolicy.withText("consumer delivery policy is deliver %s, but optional %s", policy, wrong)
}

// checkConsumerUpdate rejects changes to settings that are immutable in JetStream.
func checkConsumerUpdate(old, c *js.ConsumerConfig) error {
	fixed := func(changed bool, what string) consumerRule {
		return consumerRule{changed, errConsumerCreate.Code, errConsumerCreate.ErrCode, what + " can not be updated"}
	}
	wasPush, push := old.DeliverSubject != "", c.DeliverSubject != ""
	return firstBroken([]consumerRule{
		fixed(old.DeliverPolicy != c.DeliverPolicy, "deliver policy"),
		fixed(old.MemoryStorage != c.MemoryStorage, "storage type"),
		fixed(old.OptStartSeq != c.OptStartSeq, "start sequence"),
		fixed(!queueConfig(old).StartTime.Equal(queueConfig(c).StartTime), "start time"),
		fixed(old.AckPolicy != c.AckPolicy, "ack policy"),
		fixed(old.ReplayPolicy != c.ReplayPolicy, "replay policy"),
		fixed(old.IdleHeartbeat != c.IdleHeartbeat, "heart beats"),
		fixed(old.FlowControl != c.FlowControl, "flow control"),
		{push && !wasPush, 500, 10012, "can not update pull consumer to push based"},
		{wasPush && !push, 500, 10012, "can not update push consumer to pull based"},
		fixed(old.MaxWaiting != c.MaxWaiting, "max waiting"),
	})
}

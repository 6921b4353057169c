package kafka

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
)

// Topic configuration keys.
const (
	keyCleanup        = "cleanup.policy"
	keyRetentionMs    = "retention.ms"
	keyRetentionBytes = "retention.bytes"
	keyDeletionsMs    = "delete.retention.ms"
	keyTimestampAfter = "message.timestamp.after.max.ms"
	keyTimestampType  = "message.timestamp.type"
)

// optionalConfigs lists the configuration keys that are dropped, one per attempt, if the cluster rejects a topic. Kafka's defaults
// are safe for these; the defaults for the cleanup policy and the retention time would lose records.
var optionalConfigs = []string{keyTimestampAfter, keyTimestampType, keyRetentionBytes}

// CreateTopics implements host.Topics. When done is called, Topic knows all of them that exist, whichever client created them.
func (p *Port) CreateTopics(_ caller.Who, topics []host.NewTopic, deadline time.Time, done func([]error)) {
	p.start(deadline, func(ctx context.Context) {
		errs := p.create(ctx, topics)
		for _, t := range topics {
			_, _ = p.topics.watch(t.Name)
		}
		err := retry(ctx, func() error {
			err := p.refresh(ctx, false)
			for i, t := range topics {
				if errs[i] == nil || fault.CodeOf(errs[i]) == fault.TopicAlreadyExists {
					err = cmp.Or(err, p.ready(t.Name))
				}
			}
			return err
		})
		for i, t := range topics {
			if known, _ := p.topics.watch(t.Name); known == nil && errs[i] == nil {
				errs[i] = cmp.Or(p.ready(t.Name), err)
			}
		}
		done(errs)
	})
}

// ready returns why a newly created topic cannot be used yet.
func (p *Port) ready(name string) error {
	t, refused := p.topics.watch(name)
	if refused == nil && (t == nil || t.settings == nil || slices.Min(t.leaders) < 0) {
		return fault.New(fault.LeaderNotAvailable, "topic %q is made, but its partitions have no leaders yet", name)
	}
	return refused
}

func (p *Port) create(ctx context.Context, topics []host.NewTopic) []error {
	configs := make([]map[string]string, len(topics))
	for i, t := range topics {
		configs[i] = maps.Clone(t.Configs)
		if _, eventTime := t.Configs[keyTimestampAfter]; eventTime && t.Configs[keyTimestampType] == "" {
			configs[i][keyTimestampType] = "CreateTime" // the broker's default may be LogAppendTime
		}
	}
	return eachOf(ctx, len(topics), func(open []int, errs []error) error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.TimeoutMillis = millisLeft(ctx)
		for _, i := range open {
			t := kmsg.CreateTopicsRequestTopic{
				Topic: topics[i].Name, NumPartitions: int32(topics[i].Partitions), ReplicationFactor: int16(cmp.Or(p.c.Replicas, -1)),
			}
			for key, value := range configs[i] {
				t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := ask[*kmsg.CreateTopicsResponse](ctx, p, anyBroker, req)
		if err != nil {
			return err
		}
		for _, i := range open {
			for _, a := range resp.Topics {
				if a.Topic == topics[i].Name {
					errs[i] = p.dropConfig(a.Topic, configs[i], brokerError(a.ErrorCode, a.ErrorMessage, "topic %q", a.Topic))
				}
			}
		}
		return nil
	})
}

// dropConfig drops a configuration key after an error that it may have caused, and then returns a retryable fault.
func (p *Port) dropConfig(name string, configs map[string]string, err error) error {
	if code := fault.CodeOf(err); code != fault.InvalidConfig && code != fault.PolicyViolation && code != fault.InvalidRequest {
		return err
	}
	for _, key := range optionalConfigs {
		if _, ok := configs[key]; ok {
			delete(configs, key)
			p.c.Logger.Info("topic is asked for again without a setting", "topic", name, "setting", key, "err", err)
			return fault.New(fault.RequestTimedOut, "%s", err.Error())
		}
	}
	return err
}

// eachOf sends one request for n items, and retries those with a retryable fault. try sets the error of each open item, or
// returns one for all.
func eachOf(ctx context.Context, n int, try func(open []int, errs []error) error) []error {
	errs, open := make([]error, n), make([]int, n)
	for i := range open {
		open[i] = i
	}
	if n == 0 {
		return errs
	}
	left := missingInResponse("what was asked")
	err := retry(ctx, func() error {
		for _, i := range open {
			errs[i] = left
		}
		if err := try(open, errs); err != nil {
			return err
		}
		if open = slices.DeleteFunc(open, func(i int) bool { return !retryable(errs[i]) }); len(open) > 0 {
			return errs[open[0]]
		}
		return nil
	})
	for _, i := range open {
		errs[i] = err
	}
	return errs
}

// Retain implements host.Topics.
func (p *Port) Retain(_ caller.Who, topics []host.Retention, deadline time.Time, done func([]error)) {
	p.start(deadline, func(ctx context.Context) {
		errs := p.setRetention(ctx, keyRetentionMs, topics, func(s *settings, ms int64) { s.retentionMs = ms })
		for i, r := range topics {
			// A request of its own, whose failure is no error, because hosted services refuse some settings.
			if t, _ := p.topics.watch(r.Topic); errs[i] == nil && r.RetentionMs == host.KeepAll && t != nil && t.set().limitsSize {
				p.setRetention(ctx, keyRetentionBytes, topics[i:i+1], func(s *settings, _ int64) { s.limitsSize = false })
			}
		}
		done(errs)
	})
}

// setRetention sets one key of each topic to its RetentionMs, and calls note for those that have accepted it.
func (p *Port) setRetention(ctx context.Context, key string, topics []host.Retention, note func(*settings, int64)) []error {
	return eachOf(ctx, len(topics), func(open []int, errs []error) error {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		for _, i := range open {
			req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topics[i].Topic,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
					Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(strconv.FormatInt(topics[i].RetentionMs, 10)),
				}},
			})
		}
		resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](ctx, p, anyBroker, req)
		if err != nil {
			return err
		}
		for _, i := range open {
			for _, a := range resp.Resources {
				if a.ResourceName != topics[i].Topic {
					continue
				}
				if errs[i] = brokerError(a.ErrorCode, a.ErrorMessage, "topic %q", a.ResourceName); errs[i] == nil {
					p.topics.settle(a.ResourceName, func(s *settings) { note(s, topics[i].RetentionMs) })
				}
			}
		}
		return nil
	})
}

// DeleteTopics implements host.Topics. When done is called, Topic does not know those that are gone.
func (p *Port) DeleteTopics(_ caller.Who, names []string, deadline time.Time, done func([]error)) {
	p.start(deadline, func(ctx context.Context) {
		errs := eachOf(ctx, len(names), func(open []int, errs []error) error {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.TimeoutMillis = millisLeft(ctx)
			for _, i := range open {
				req.TopicNames = append(req.TopicNames, names[i])
			}
			resp, err := ask[*kmsg.DeleteTopicsResponse](ctx, p, anyBroker, req)
			if err != nil {
				return err
			}
			for _, i := range open {
				for _, a := range resp.Topics {
					if a.Topic != nil && *a.Topic == names[i] {
						errs[i] = brokerError(a.ErrorCode, a.ErrorMessage, "topic %q", names[i])
					}
				}
			}
			return nil
		})
		for i, name := range names {
			if errs[i] == nil {
				p.awaitGone(ctx, name)
			}
		}
		done(errs)
	})
}

// awaitGone waits until a deleted topic has left the cluster's metadata, or ctx ends.
func (p *Port) awaitGone(ctx context.Context, name string) {
	was, _ := p.topics.watch(name)
	if was == nil {
		return
	}
	p.topics.mu.Lock()
	old := *was
	old.since, p.topics.known[name] = time.Time{}, &old // from now on, a broker that does not know the topic is believed
	p.topics.mu.Unlock()
	_ = retry(ctx, func() error {
		err := p.refresh(ctx, false)
		if is, _ := p.topics.watch(name); err == nil && is != nil && is.id == was.id {
			return missingInResponse("the end of topic " + name)
		}
		return err
	})
}

package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	refreshEvery    = 3 * time.Second       // the topics that are watched
	surveyEvery     = 5 * time.Minute       // all topics, and the settings of those that are watched
	refreshGap      = 10 * time.Millisecond // the minimum time between two requests
	propagationTime = 5 * time.Second       // how long a new topic may take to reach all brokers
	maxWatched      = 10_000                // above this, watching a topic evicts another
	maxNameBytes    = 249                   // a longer name is invalid, and could fail the whole request
)

// topic is the metadata of one topic. It is immutable.
type topic struct {
	id       record.TopicID
	leaders  []int32   // by partition; below 0: none
	since    time.Time // when it was new, so that some brokers may not know it yet
	settings *settings // nil: not requested yet
}

type settings struct {
	retentionMs int64
	deletions   time.Duration // how long compaction keeps tombstones at least; forEver without compaction
	limitsSize  bool          // see host.Topic
	isOpaque    bool          // the same
}

const forEver = time.Duration(1<<63 - 1)

// assumed is the configuration of a topic that this user may not describe.
var assumed = settings{retentionMs: host.KeepAll, deletions: 24 * time.Hour, isOpaque: true}

// metadata is the port's cache of topic metadata.
type metadata struct {
	asking turn
	wake   chan struct{}

	mu      sync.Mutex
	cluster string // its id
	known   map[string]*topic
	watched map[string]error // the topic's error in the last response, or nil
	asked   time.Time        // when the last successful refresh began
}

func (m *metadata) init() {
	m.asking, m.wake = newTurn(), make(chan struct{}, 1)
	m.known, m.watched = map[string]*topic{}, map[string]error{}
}

// watch keeps a topic's metadata fresh from now on, and returns it. For an unknown topic it returns nil, possibly with an error.
func (m *metadata) watch(name string) (*topic, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	refused, watched := m.watched[name]
	if !watched && name != "" && len(name) <= maxNameBytes {
		for other := range m.watched {
			if len(m.watched) < maxWatched {
				break
			}
			delete(m.watched, other)
		}
		m.watched[name] = nil
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
	return m.known[name], refused
}

// Topic implements host.Topics, and starts watching the topic. Its retention is host.KeepAll until Watch or the next refresh has
// fetched its configuration.
func (p *Port) Topic(_ caller.Who, name string) (host.Topic, bool) {
	t, _ := p.topics.watch(name)
	if t == nil {
		return host.Topic{}, false
	}
	s := t.set()
	return host.Topic{Partitions: len(t.leaders), RetentionMs: s.retentionMs, LimitsSize: s.limitsSize, IsOpaque: s.isOpaque}, true
}

// TopicID returns the id of a topic at the last refresh, or zero if there is none. It does not block.
func (p *Port) TopicID(name string) (id record.TopicID) {
	if t, _ := p.topics.watch(name); t != nil {
		id = t.id
	}
	return id
}

// ClusterID returns the id of the cluster at the last refresh. It does not block.
func (p *Port) ClusterID() string {
	p.topics.mu.Lock()
	defer p.topics.mu.Unlock()
	return p.topics.cluster
}

func (t *topic) set() settings {
	if t.settings == nil {
		return assumed
	}
	return *t.settings
}

// TopicNames implements host.Topics. Topics that are not watched may be some minutes out of date.
func (p *Port) TopicNames(caller.Who) []string {
	p.topics.mu.Lock()
	defer p.topics.mu.Unlock()
	return slices.Sorted(maps.Keys(p.topics.known))
}

// Watch fetches the metadata of topics, and keeps it fresh for Topic. A missing topic is not an error; one that this user may not
// describe is fault.TopicDenied.
func (p *Port) Watch(ctx context.Context, topics ...string) error {
	for _, name := range topics {
		_, _ = p.topics.watch(name)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if err := retry(ctx, func() error { return p.refresh(ctx, false) }); err != nil {
		return err
	}
	var refused []error
	for _, name := range topics {
		_, err := p.topics.watch(name)
		refused = append(refused, err)
	}
	return errors.Join(refused...)
}

// Survey returns when TopicNames includes all topics that existed at the call.
func (p *Port) Survey(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	return retry(ctx, func() error { return p.refresh(ctx, true) })
}

// keepFresh refreshes the metadata periodically, until the port closes.
func (p *Port) keepFresh() {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	for surveyed, failing := time.Now(), false; ; {
		select {
		case <-p.ctx.Done():
			return
		case <-tick.C:
		case <-p.topics.wake:
		}
		ctx, cancel := context.WithTimeout(p.ctx, requestTime)
		survey := time.Since(surveyed) > surveyEvery
		err := p.refresh(ctx, survey)
		if err != nil && !failing && p.ctx.Err() == nil {
			p.c.Logger.Warn("topic metadata not refreshed", "err", err)
		}
		if failing = err != nil; survey {
			surveyed = time.Now()
			p.sweepProducers(surveyed)
			p.noteEnds(ctx)
		}
		cancel()
	}
}

// refresh returns when the metadata of the watched topics, or of all, comes from a request sent after the call. Concurrent
// callers share requests.
func (p *Port) refresh(ctx context.Context, all bool) error {
	m, called := &p.topics, time.Now()
	if err := m.asking.take(ctx); err != nil {
		return err
	}
	defer m.asking.give()
	if !all {
		if m.asked.After(called) {
			return nil
		}
		_ = backoff.Sleep(ctx, refreshGap-time.Since(m.asked))
	}
	began, req := time.Now(), kmsg.NewPtrMetadataRequest()
	if !all {
		m.mu.Lock()
		for name := range m.watched {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		m.mu.Unlock()
		if len(req.Topics) == 0 {
			return nil
		}
	}
	resp, err := ask[*kmsg.MetadataResponse](ctx, p, anyBroker, req)
	if err != nil {
		return err
	}
	changed, unset := m.learn(resp, all, began)
	p.askSettings(ctx, unset)
	m.asked = began
	if changed && p.c.Changed != nil {
		p.c.Changed()
	}
	return nil
}

// learn merges a metadata response. It returns whether a watched topic was created, deleted or expanded, and the topics whose
// configuration must be fetched.
func (m *metadata) learn(resp *kmsg.MetadataResponse, all bool, now time.Time) (changed bool, unset []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if resp.ClusterID != nil {
		m.cluster = *resp.ClusterID
	}
	listed := map[string]bool{}
	for _, said := range resp.Topics {
		if said.Topic == nil {
			continue
		}
		name := *said.Topic
		listed[name] = true
		was := m.known[name]
		is, refused := learned(was, said, now)
		if is != nil && is != was && (all && was == nil || len(resp.Brokers) == 1) {
			is.since = time.Time{}
		}
		m.known[name] = is
		if is == nil {
			delete(m.known, name)
		}
		if _, watched := m.watched[name]; !watched {
			continue
		}
		m.watched[name] = refused
		changed = changed || (was == nil) != (is == nil) || is != nil && (was.id != is.id || len(was.leaders) != len(is.leaders))
		if is != nil && (is.settings == nil || all) {
			unset = append(unset, name)
		}
	}
	if all { // watched topics are removed by the next refresh
		maps.DeleteFunc(m.known, func(name string, _ *topic) bool { _, watched := m.watched[name]; return !listed[name] && !watched })
	}
	return changed, unset
}

// learned merges one broker's metadata of a topic, which may be older than what is already known.
func learned(was *topic, said kmsg.MetadataResponseTopic, now time.Time) (*topic, error) {
	err := brokerError(said.ErrorCode, nil, "look up topic %q", *said.Topic)
	switch code := fault.CodeOf(err); {
	case code == fault.UnknownTopicOrPartition && (was == nil || now.Sub(was.since) > propagationTime):
		return nil, nil
	case err != nil && !code.Retryable():
		return nil, err
	case len(said.Partitions) == 0:
		return was, nil
	}
	is := &topic{id: said.TopicID, since: now}
	count := len(said.Partitions)
	if was != nil && was.id == is.id {
		is.since, is.settings, count = was.since, was.settings, max(count, len(was.leaders))
	}
	is.leaders = slices.Repeat([]int32{-1}, count)
	for _, part := range said.Partitions {
		if part.Partition >= 0 && int(part.Partition) < count {
			is.leaders[part.Partition] = part.Leader
		}
	}
	return is, nil
}

// askSettings fetches the configuration of topics. Failures are retried with the next refresh.
func (p *Port) askSettings(ctx context.Context, names []string) {
	if len(names) == 0 {
		return
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			ConfigNames: []string{keyCleanup, keyRetentionMs, keyRetentionBytes, keyDeletionsMs},
		})
	}
	resp, err := ask[*kmsg.DescribeConfigsResponse](ctx, p, anyBroker, req)
	if err != nil {
		if !fault.CodeOf(err).Retryable() {
			for _, name := range names {
				p.topics.settle(name, func(*settings) {})
			}
		}
		return
	}
	for _, r := range resp.Resources {
		if !fault.CodeOf(brokerError(r.ErrorCode, nil, "")).Retryable() {
			p.topics.settle(r.ResourceName, func(s *settings) { *s = settingsOf(r.Configs) })
		}
	}
}

func (m *metadata) settle(name string, change func(*settings)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if was := m.known[name]; was != nil {
		is, s := *was, was.set()
		change(&s)
		is.settings, m.known[name] = &s, &is
	}
}

func settingsOf(configs []kmsg.DescribeConfigsResponseResourceConfig) settings {
	s, compacted := assumed, true
	var deletes, limitsSize bool
	for _, c := range configs {
		if c.Value == nil {
			continue
		}
		switch ms, err := strconv.ParseInt(*c.Value, 10, 64); {
		case c.Name == keyCleanup:
			compacted, deletes = strings.Contains(*c.Value, "compact"), strings.Contains(*c.Value, "delete")
		case err != nil:
		case c.Name == keyRetentionBytes:
			limitsSize = ms >= 0
		case c.Name == keyRetentionMs:
			s.retentionMs = max(ms, host.KeepAll)
		case c.Name == keyDeletionsMs && (ms < 0 || ms > forEver.Milliseconds()):
			s.deletions = forEver
		case c.Name == keyDeletionsMs:
			s.deletions = time.Duration(ms) * time.Millisecond
		}
	}
	s.isOpaque, s.limitsSize = len(configs) == 0, deletes && limitsSize
	if !deletes { // Kafka shows a retention.ms that it does not apply
		s.retentionMs = host.KeepAll
	}
	if !compacted {
		s.deletions = forEver
	}
	return s
}

// leader returns the leader of a partition. It refreshes the metadata if none is known.
func (p *Port) leader(ctx context.Context, part host.Partition) (int32, error) {
	for asked := false; ; asked = true {
		t, refused := p.topics.watch(part.Topic)
		there := t != nil && part.Number >= 0 && int(part.Number) < len(t.leaders)
		switch {
		case there && t.leaders[part.Number] >= 0:
			return t.leaders[part.Number], nil
		case !asked:
		case there:
			return 0, fault.New(fault.LeaderNotAvailable, "partition %s has no leader", nameOf(part))
		case refused != nil:
			return 0, refused
		default:
			return 0, fault.New(fault.UnknownTopicOrPartition, "partition %s does not exist", nameOf(part))
		}
		if err := p.refresh(ctx, false); err != nil {
			return 0, err
		}
	}
}

// withLeader calls f for the leader of a partition.
func (p *Port) withLeader(ctx context.Context, part host.Partition, f func(broker int32) error) error {
	broker, err := p.leader(ctx, part)
	if err != nil {
		return err
	}
	return p.rerouted(ctx, f(broker))
}

// rerouted refreshes the metadata if an error suggests that leadership has changed.
func (p *Port) rerouted(ctx context.Context, err error) error {
	switch fault.CodeOf(err) {
	case fault.UnknownTopicOrPartition: // the retry shows whether the topic is gone or the broker's metadata is stale
		err = fault.New(fault.NotLeader, "%s", err.Error())
	case fault.NotLeader, fault.LeaderNotAvailable, fault.FencedLeaderEpoch, fault.Unreachable, fault.StorageError, fault.RequestTimedOut:
	default:
		return err
	}
	_ = p.refresh(ctx, false) // the retry reports any error
	return err
}

package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// unlistedSubject precedes a topic's name in the subject of a warning.
const unlistedSubject = "unlisted "

const (
	// allowedAfter is how long an idle topic must be fetched without an authorization error before its warning ends.
	allowedAfter = 5 * time.Second
	// probeInterval is how often a sink tries a denied topic.
	probeInterval = 10 * time.Second
)

// listTopics returns an authorization failure as the error of its topic. The client fails the whole call for one, so each topic
// is then requested separately.
func listTopics(ctx context.Context, admin *kadm.Client, names []string) (kadm.TopicDetails, error) {
	found, err := admin.ListTopics(ctx, names...)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) || len(names) == 0 {
		return found, err
	}
	if len(names) == 1 {
		return kadm.TopicDetails{names[0]: {Topic: names[0], Err: kerr.TopicAuthorizationFailed}}, nil
	}
	found = kadm.TopicDetails{}
	for _, name := range names {
		one, err := listTopics(ctx, admin, []string{name})
		if err != nil {
			return nil, err
		}
		maps.Copy(found, one)
	}
	return found, nil
}

// describe omits the topics whose settings are denied, and warns about them. It finds them by bisection.
func (s *source) describe(ctx context.Context, topics []string) (kadm.ResourceConfigs, error) {
	described, err := s.admin.DescribeTopicConfigs(ctx, topics...)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return described, err
	}
	if len(topics) == 1 {
		s.warn("the settings of a topic cannot be read, which sync.topic.configs.enabled asks for", topics[0], err)
		return nil, nil
	}
	first, err := s.describe(ctx, topics[:len(topics)/2])
	second, other := s.describe(ctx, topics[len(topics)/2:])
	return append(first, second...), errors.Join(err, other)
}

// warn sets a warning until the next metadata refresh, and logs it if it is new.
func (s *source) warn(what, name string, err error) {
	if s.previousWarnings[what+name] == "" {
		s.task.Logger.Warn(what, "identity", name, "err", err)
	}
	advice := "it is tried again"
	if _, denied := errors.AsType[*kadm.AuthError](err); denied || errors.Is(err, kerr.TopicAuthorizationFailed) {
		advice = "grant the user an ACL for it"
	}
	s.warnings[what+name] = strings.TrimPrefix(fmt.Sprintf("%s: %s: %s (%v)", name, what, advice, err), ": ")
}

// warnOfUnlisted warns about mirrored topics that a pattern no longer finds. A listing of all topics omits those that are denied.
func (s *source) warnOfUnlisted(found kadm.TopicDetails) {
	for where := range s.from.Positions {
		name, number, _ := strings.Cut(where, "/")
		if n, err := strconv.ParseInt(number, 10, 32); err == nil && s.chosen.hasTopic(name) && s.owns(name, int32(n)) {
			if _, listed := found[name]; !listed {
				s.losses.Add(s.task.Now(), unlistedSubject+name, fmt.Sprintf("topic %s was mirrored, and the other cluster lists it no more: "+
					"grant the user an ACL to describe it, or add it to source.topics.exclude if it is deleted", name))
			}
		}
	}
}

// deny pauses a topic until the next metadata refresh, since the other cluster would deny each fetch at once.
func (s *source) deny(name string) {
	if _, known := s.denied[name]; !known {
		s.task.Logger.Warn("the other cluster denies reading a topic", "topic", name)
	}
	s.denied[name] = time.Time{}
	s.client.PauseFetchTopics(name)
}

func (s *source) retryDenied() {
	for name, since := range s.denied {
		if since.IsZero() {
			s.denied[name] = s.task.Now()
			s.client.ResumeFetchTopics(name)
		} else if s.task.Now().Sub(since) >= allowedAfter {
			delete(s.denied, name)
		}
	}
}

// ReportTo implements history.Reporter. Each attempt finds the unlisted topics anew, so that excluding one ends its warning.
func (s *source) ReportTo(keep func(subject, warning string)) {
	s.losses.Keep = func(subject, warning string) {
		if !strings.HasPrefix(subject, unlistedSubject) {
			keep(subject, warning)
		}
	}
}

func (s *source) Warnings() []string {
	warnings := slices.AppendSeq(s.losses.Warnings(s.task.Now()), maps.Values(s.warnings))
	for name := range s.denied {
		warnings = append(warnings, name+": the other cluster denies reading the topic, so it is not mirrored: grant the user an ACL for it")
	}
	slices.Sort(warnings)
	return warnings
}

// denial is a topic that a sink may not write. Its records are not buffered: their offsets stay uncommitted, and the next task
// attempt reads them again.
type denial struct {
	first kgo.Record
	tried time.Time
	held  map[connect.Partition]record.Offset
}

// hold leaves a record to the next task attempt.
func (s *sink) hold(r *connect.Record) {
	name := s.task.Config["topic.prefix"] + r.Topic
	d := s.denied[name]
	if d == nil {
		s.task.Logger.Warn("the other cluster denies writing a topic", "topic", name)
		d = &denial{first: *s.record(r), tried: s.task.Now(), held: map[connect.Partition]record.Offset{}}
		for i, h := range d.first.Headers {
			d.first.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
		}
		s.denied[name] = d
	}
	keepLowest(d.held, r.Place.Partition, r.Place.Offset)
}

func keepLowest(offsets map[connect.Partition]record.Offset, p connect.Partition, offset record.Offset) {
	if lowest, ok := offsets[p]; !ok || offset < lowest {
		offsets[p] = offset
	}
}

// Held ends the task attempt when a denied topic accepts a record again.
func (s *sink) Held(ctx context.Context) (map[connect.Partition]record.Offset, error) {
	held := map[connect.Partition]record.Offset{}
	for name, d := range s.denied {
		if s.task.Now().Sub(d.tried) >= probeInterval {
			s.client.PurgeTopicsFromProducing(name) // the client remembers the denial
			failures, err := s.produce(ctx, []*kgo.Record{new(d.first)})
			d.tried = s.task.Now()
			if err != nil {
				return nil, fmt.Errorf("write to the other cluster: %w", err)
			} else if !errors.Is(failures[0], kerr.TopicAuthorizationFailed) {
				return nil, fmt.Errorf("topic %s of the other cluster is no longer denied: the task restarts to write its records", name)
			}
		}
		for p, offset := range d.held {
			keepLowest(held, p, offset)
		}
	}
	return held, nil
}

func (s *sink) Warnings() (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(s.denied)) {
		warnings = append(warnings, name+": the other cluster denies writing the topic, so its records wait: grant the user an ACL for it")
	}
	return warnings
}

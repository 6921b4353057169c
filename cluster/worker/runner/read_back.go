package runner

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// topicReader implements capturestate.TopicReader.
type topicReader struct{ *taskEnv }

// ownTopic treats a topic that the owner may not write as missing.
func (s *taskEnv) ownTopic(name string) (*placement.Topic, bool) {
	t, exists := s.Port.Table().Topic(name)
	return t, exists && (s.MayWrite == nil || s.MayWrite(name))
}

func (s topicReader) LeftTopics() map[string]string {
	left := map[string]string{}
	if s.Left == nil {
		return left
	}
	for topic, connector := range s.Left() {
		if _, own := s.ownTopic(topic); own {
			left[topic] = connector
		}
	}
	return left
}

func (s topicReader) LastWriters(ctx context.Context) (map[string]string, error) {
	writers := s.LeftTopics()
	for _, listed := range s.Port.Topics(s.who) {
		t, exists := s.ownTopic(listed.Name)
		if !exists || s.badName(t.Name) != nil {
			continue
		}
		if err := s.visitLast(ctx, t, 1, func(f *fetched) {
			if by, captured := origin.Captured(f.Headers); captured && lastRefuser(f.Headers) == "" && writers[t.Name] != s.name {
				writers[t.Name] = string(by.Source)
			}
		}); err != nil {
			return nil, err
		}
	}
	return writers, nil
}

func (s topicReader) Restored(ctx context.Context, topic string) (bool, error) {
	t, exists := s.Port.Table().Topic(topic)
	if !exists || t.Restoring {
		return false, fmt.Errorf("topic %s is missing, or being restored", topic)
	}
	l, err := s.logOf(ctx, t, 0)
	if err != nil {
		return false, err
	}
	_, restored, err := l.FirstFork(0, 0)
	return restored, err
}

// visitLast reads the batches with the last offsets of each partition.
func (s topicReader) visitLast(ctx context.Context, t *placement.Topic, last record.Offset, see func(*fetched)) error {
	ends, err := s.topicEnds(ctx, t)
	for p := 0; err == nil && p < len(ends); p++ {
		_, err = s.visit(ctx, t, p, max(0, ends[p]-last), ends[p], func(f *fetched, damage error) error {
			if damage == nil { // otherwise no connector has written it
				see(f)
			}
			return nil
		})
	}
	return err
}

// visit reads the batches of a partition that have the offsets [from, to). see gets an error for the rest of a batch that cannot be read.
func (s *taskEnv) visit(ctx context.Context, t *placement.Topic, p int, from, to record.Offset,
	see func(*fetched, error) error) (cut bool, err error) {
	f := fetched{part: &part{topic: t, number: p}}
	return s.scan(ctx, t, p, from, func(record.Offset) record.Offset { return to }, func(b record.Batch) error {
		if b.Control() || b.Count() == 0 {
			return nil
		}
		for r, damage := range b.Records(0) {
			f.Record = r
			if err := see(&f, damage); err != nil || damage != nil {
				return err
			}
		}
		return nil
	})
}

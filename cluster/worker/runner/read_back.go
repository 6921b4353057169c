package runner

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// topicReader implements capturestate.TopicReader.
type topicReader struct{ *taskEnv }

// ownTopic treats a topic that the owner may not write as missing.
func (s *taskEnv) ownTopic(name string) (*placement.Topic, bool) {
	t, exists := s.Port.Table().Topic(name)
	return t, exists && (s.MayWrite == nil || s.MayWrite(name))
}

func (s topicReader) RoundTrip(r connect.Record) (*connect.Record, error) {
	v := (&preview{taskEnv: s.taskEnv}).transform(r, r.Bad)
	if v.Err != nil || v.Filtered {
		return nil, v.Err
	}
	f := fetched{part: &part{topic: &placement.Topic{Name: v.After.Topic}}}
	if bad := newEncoder(s.taskEnv, nil).convert(&v.After, &f.Record); bad.err != nil {
		return nil, bad.err
	}
	return &r, s.decode(&f, &r).err
}

func (s topicReader) Replay(ctx context.Context, topic string, see func(*connect.Record) error) error {
	t, exists := s.ownTopic(topic)
	if !exists {
		return nil
	}
	var r connect.Record
	return s.visit(ctx, t, 0, func(f *fetched) error {
		if bad := s.decode(f, &r); bad.err != nil {
			return bad.err
		}
		return see(&r)
	})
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
		if err := s.visit(ctx, t, 1, func(f *fetched) error {
			if by, captured := origin.Captured(f.Headers); captured && lastRefuser(f.Headers) == "" && writers[t.Name] != s.name {
				writers[t.Name] = string(by.Source)
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return writers, nil
}

// visit reads each partition up to its present end. If last is not 0, it reads only the batches of that many offsets.
func (s topicReader) visit(ctx context.Context, t *placement.Topic, last record.Offset, see func(*fetched) error) error {
	ends, err := s.topicEnds(ctx, t)
	for p := 0; err == nil && p < len(ends); p++ {
		f, from := fetched{part: &part{topic: t, number: p}}, record.Offset(0)
		if last > 0 {
			from = max(0, ends[p]-last)
		}
		_, err = s.scan(ctx, t, p, from, func(record.Offset) record.Offset { return ends[p] }, func(b record.Batch) error {
			if b.Control() || b.Count() == 0 {
				return nil
			}
			for r, err := range b.Records(0) {
				if err != nil && last > 0 { // no connector has written it
					return nil
				}
				f.Record = r
				if err := cmp.Or(err, see(&f)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}

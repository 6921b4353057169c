package runner

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Comparisons lets a source compare its tables with their topics.
type Comparisons struct {
	Turn     *capturestate.Turn
	Disk     tempfile.Disk
	Requests func() capturestate.ComparisonRequests
	// Codec returns further instances of the attempt's Transform, Key and Value. It may block.
	Codec func() (transform connect.Step, key, value connect.Converter, err error)
}

// comparer returns nil without Comparisons.
func (s *taskEnv) comparer() *capturestate.Comparer {
	c := s.Comparisons
	if c == nil {
		return nil
	}
	return &capturestate.Comparer{
		Turn: c.Turn, Memory: s.Memory, Disk: c.Disk, Requests: c.Requests,
		Scrub: func(text string) string { return s.shown([]string{text})[0] },
		Replayer: func() (_ capturestate.Replayer, err error) {
			own := *s
			own.Transform, own.Key, own.Value, err = c.Codec()
			return replayer{&own, newEncoder(&own, nil)}, err
		},
	}
}

// replayer implements capturestate.Replayer.
type replayer struct {
	*taskEnv
	encoder *encoder
}

func (s replayer) Route(r connect.Record) string { return s.route(r) }

func (s replayer) RoundTrip(r connect.Record) (*connect.Record, error) {
	v := (&preview{taskEnv: s.taskEnv}).transform(r, r.Bad)
	if v.Err != nil || v.Filtered {
		return nil, v.Err
	}
	f := fetched{part: &part{topic: &placement.Topic{Name: v.After.Topic}}}
	if bad := s.encoder.convert(&v.After, &f.Record); bad.err != nil {
		return nil, bad.err
	}
	return &r, s.decode(&f, &r).err
}

// ends returns no offsets for a missing topic.
func (s replayer) ends(ctx context.Context, topic string) (*placement.Topic, []record.Offset, error) {
	if s.MayWrite != nil && !s.MayWrite(topic) {
		return nil, nil, fmt.Errorf("the connector's owner may not write the topic %s", topic)
	}
	t, exists := s.Port.Table().Topic(topic)
	if !exists {
		return nil, nil, nil
	}
	ends, err := s.topicEnds(ctx, t)
	return t, ends, err
}

func (s replayer) Ends(ctx context.Context, topic string) ([]record.Offset, error) {
	_, ends, err := s.ends(ctx, topic)
	return ends, err
}

func (s replayer) Replay(ctx context.Context, topic string, see func(*capturestate.Replayed) error) ([]bool, error) {
	t, ends, err := s.ends(ctx, topic)
	if err != nil {
		return nil, err
	}
	var (
		r     capturestate.Replayed
		value []byte
	)
	r.DecodeValue = func() {
		if r.Bad == nil && value != nil {
			r.Value, r.Bad = s.Value.Decode(topic, value)
		}
	}
	trimmed := make([]bool, len(ends))
	for p, end := range ends {
		bounds, err := s.look(ctx, t, p)
		if err != nil {
			return nil, err
		}
		cut, err := s.visit(ctx, t, p, bounds.Start, end, func(f *fetched, damage error) error {
			if damage != nil || f.Offset < bounds.Start {
				return damage
			}
			value, f.Value = f.Value, nil
			bad := s.decode(f, &r.Record)
			if r.Bad = bad.err; r.Bad != nil {
				r.Key.Tree = nil
			}
			r.Displaced = f.Key != nil && int(record.PartitionFor(f.Key, len(ends))) != p
			return see(&r)
		})
		if err != nil {
			return nil, err
		}
		trimmed[p] = cut || bounds.Start > 0
	}
	return trimmed, nil
}

package scan

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Cut calls pin until the ends that it returns split no statement that has written the topic, or gives up.
//
// Unstable: it is for the engine.
type Cut func(ctx context.Context, topic broker.Topic, pin func() ([]record.Offset, error)) (whole bool, err error)

// PinWhole pins the Inputs with a topic at ends that split no statement, unless that is done, and warns if it cannot. It precedes their
// scans, and blocks. The ends are checked after the pin, since another reader may have moved a table's index beyond them.
//
// Unstable: it is for the engine.
func (s *Scanner) PinWhole(ctx context.Context, topic string) (whole bool, err error) {
	if whole, done := s.cuts[topic]; done || s.Cut == nil || s.pinned(topic) != nil {
		return whole || !done, nil
	}
	pins := 0
	whole, err = s.Cut(ctx, s.Topics[topic], func() ([]record.Offset, error) {
		if pins++; pins > 1 {
			s.unpin(topic)
		}
		err := s.Locate(ctx, topic)
		for _, in := range s.Inputs {
			if in.Topic == topic && in.Table && err == nil {
				err = s.Pin(ctx, in)
			}
		}
		return s.Ends(topic), err
	})
	if err != nil {
		return false, err
	}
	if s.cuts[topic] = whole; !whole {
		s.warnOfSplit(topic)
	}
	return whole, nil
}

func (s *Scanner) unpin(topic string) {
	for _, in := range s.Inputs {
		if in.Topic != topic {
			continue
		}
		if held := s.snapshots[in.Name]; held != nil {
			held.release()
		}
		delete(s.snapshots, in.Name)
	}
	delete(s.extents, topic)
	delete(s.firstPasses, topic)
}

// checkLaterEnds is for a pass that has read beyond the ends of PinWhole.
func (s *Scanner) checkLaterEnds(ctx context.Context, topic string, ends []record.Offset) error {
	if !s.cuts[topic] {
		return nil
	}
	whole, err := s.Cut(ctx, s.Topics[topic], func() ([]record.Offset, error) { return ends, nil })
	if err == nil && !whole {
		s.warnOfSplit(topic)
	}
	return err
}

func (s *Scanner) warnOfSplit(topic string) {
	s.Owner.Warn(fmt.Sprintf("the result may lack a statement that has written topic %s, or a part of one, because other transactions "+
		"are open; run the query again when they have ended, which millstream txn ls shows", topic))
}

package repair

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// RangesIn returns the offsets that the result of Losses.String names. That text is all that an interrupted recovery leaves of them.
func RangesIn(givenUp string) (ranges []meta.LostRange) {
	for part := range strings.SplitSeq(givenUp, ", ") {
		var from, last record.Offset
		if _, err := fmt.Sscanf(part, "offsets %d to %d", &from, &last); err == nil {
			ranges = append(ranges, meta.LostRange{From: from, To: last + 1})
		} else if _, err := fmt.Sscanf(part, "offsets from %d on", &from); err == nil {
			ranges = append(ranges, meta.LostRange{From: from, To: meta.OpenEnd})
		}
	}
	return ranges
}

// NewRanges returns the offsets in the result of AllGivenUp, without the holes that completed recoveries of a partition have recorded.
func (c *Consolidation) NewRanges(givenUp string, recorded []meta.Loss, p record.Partition) []meta.LostRange {
	found := RangesIn(c.Lost.String())
	return slices.DeleteFunc(RangesIn(givenUp), func(r meta.LostRange) bool {
		has := func(l meta.Loss) bool { return l.Partition == p && slices.Contains(l.Ranges, r) }
		return r.To != meta.OpenEnd && !slices.Contains(found, r) && slices.ContainsFunc(recorded, has)
	})
}

// keepGivenUp keeps what the survivor of a recovery in a term gives up beyond the losses that it knows of. It blocks on the disk.
func (s *Service) keepGivenUp(tp record.TopicPartition, term uint64, lost Losses) error {
	ranges := RangesIn(lost.String())
	for _, l := range slices.Concat(s.c.Losses.pending(), meta.LossesOf(s.c.Table(), tp.Topic)) {
		if l.Topic == tp.Topic && l.Partition == tp.Partition && l.Term == term {
			ranges = slices.DeleteFunc(ranges, func(r meta.LostRange) bool { return slices.Contains(l.Ranges, r) })
		}
	}
	if len(ranges) == 0 {
		return s.Keep(nil) // an earlier attempt may have failed to save them
	}
	return s.Keep([]meta.Loss{{
		Topic: tp.Topic, Partition: tp.Partition, Ranges: ranges, Cause: meta.LostByTopicRecover, TimeMs: time.Now().UnixMilli(),
		Term: term, Detail: broker.LostMarkers,
	}})
}

// Keep saves losses in the LossFile, from which they are recorded as soon as the metadata allows. It blocks on the disk.
func (s *Service) Keep(losses []meta.Loss) error {
	defer s.RecordPending()
	return s.c.Losses.change(func(n *lossNotes) { n.add(s.c.Table(), losses) })
}

// KeepLoss implements broker.Config.KeepLoss.
func (s *Service) KeepLoss(l meta.Loss, done func(error)) {
	err := s.requests.Submit(func() {
		if err := s.Keep([]meta.Loss{l}); err != nil {
			done(fault.New(fault.InvalidRequest, "node %d: %v", s.c.Self, err).WithHint("remove the cause, or send the command to another node"))
			return
		}
		done(nil)
	})
	if err != nil {
		done(fault.New(fault.Closing, "keep a loss: %w", err))
	}
}

// Pending lists the losses in the LossFile that count. It does not block.
func (s *Service) Pending() []meta.Loss {
	t := s.c.Table()
	return slices.DeleteFunc(s.c.Losses.pending(), func(l meta.Loss) bool { return !l.Counts(t) })
}

// Unrecorded is Pending, with a loss without a topic for each note that the start has yet to turn into losses. It does not block.
func (s *Service) Unrecorded() (losses []meta.Loss) {
	n := s.c.Losses.notes.Load() // before Pending, or a note that turns in between would be in neither
	for _, ms := range []int64{n.Accepted.TimeMs, n.PowerCut.TimeMs} {
		if ms != 0 {
			losses = append(losses, meta.Loss{TimeMs: ms})
		}
	}
	return append(losses, s.Pending()...)
}

// RecordPending starts to record the losses in the LossFile, if the metadata allows. Call it with every table. It does not block.
func (s *Service) RecordPending() {
	if s.recordable() && s.recording.CompareAndSwap(false, true) {
		_ = s.requests.Submit(func() { // fails only at the end
			for attempt := 0; !s.recordOnce(); attempt++ {
				if backoff.Sleep(s.ctx, passBackoff.Delay(attempt)) != nil {
					return
				}
			}
			s.recording.Store(false)
			s.RecordPending()
		})
	}
}

func (s *Service) recordable() bool {
	return len(s.c.Losses.notes.Load().Pending) > 0 && meta.KnowLosses(s.c.Table()) == nil
}

// recordOnce blocks for one attempt, and reports whether it needs no retry. Only the holder of recording may call it.
func (s *Service) recordOnce() bool {
	if !s.recordable() {
		return true
	}
	losses := s.c.Losses.pending()
	if err := meta.RecordLosses(s.ctx, s.c.Table, s.c.Define, losses); err != nil {
		s.c.Logger.Warn("losses not yet recorded", "losses", len(losses), "err", err)
		return false
	}
	if err := s.c.Losses.change(func(n *lossNotes) { n.Pending = n.Pending[len(losses):] }); err != nil {
		s.c.Logger.Warn("recorded losses not cleared: the next start may report them again", "err", err)
	}
	return true
}

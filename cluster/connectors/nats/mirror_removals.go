package nats

// A mirror only reads, so it cannot keep the source from removing a message between the promotion's comparison and the promotion itself,
// or later. A promoted stream belongs to its clients, so such a message stays. Like a message beyond the cut it is reported: by the
// promotion, by the running mirror, and at the mirror's removal. The warning ends when the message, or the old stream, is deleted.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// extent changes whenever a stream gets or removes a message.
type extent struct {
	end      record.Offset
	messages uint64
}

func (o *original) extent() extent { return extent{o.end(), o.State.Msgs} }

// laterRemovals warns if a promoted topic has a message that its original has removed. clean is an extent of the original at which it had
// none, or zero; the search is left out while that holds, and updates it.
func (m *mirrorTask) laterRemovals(ctx context.Context, t mirror.Topic, clean *extent) (warnings []string, _ error) {
	o, err := m.site.source.describe(ctx, t.Name, false)
	if err == nil && o.extent() == *clean {
		return nil, nil
	}
	if err == nil && o.State.NumDeleted <= maxListedDeletions {
		o, err = m.site.source.describe(ctx, t.Name, true)
	}
	if errors.Is(err, errNoStream) {
		return nil, nil
	}
	if err != nil || o.end() < t.Promotion.Cut[0] { // beyondCut reports that
		return nil, err
	}
	c := m.site.newCopy(t)
	c.original, c.end, c.pager.budget = o, t.Promotion.Cut[0], m.pageBudget()
	removed, err := c.someOnlyHere(ctx, func(bytes int) error { return m.throttle(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	if len(removed) == 0 {
		*clean = o.extent()
		return nil, nil
	}
	return []string{fmt.Sprintf("the source has removed messages of promoted stream %s that are still here, the first at sequence %d; "+
		"`millstream mirror verify %s %[1]s` lists them: remove them here too, or keep them and delete the stream at the source",
		t.Name, removed[0]+1, m.task.Connector)}, nil
}

// someOnlyHere returns the first offsets of messages that the copy has and the original has not, except for those that are about to expire
// here too. It reads the copy where the original has gaps. If its description does not list those, it asks for each message.
func (c *streamCopy) someOnlyHere(ctx context.Context, fetched func(bytes int) error) (offsets []record.Offset, _ error) {
	kept, listed := keptSpans(c.original, c.end)
	for from := firstNotKept(kept, 0); from < c.end && len(offsets) == 0; {
		here, err := c.target.Streams.Read(ctx, c.topic, from, 4*maxLanes)
		if err != nil || len(here) == 0 {
			return nil, err
		}
		for _, r := range here {
			m := message{Header: nats.AppendHeader(nil, r.Headers), Time: time.UnixMilli(r.TimestampMs)}
			isInGap := r.Offset < c.end && firstNotKept(kept, r.Offset) == r.Offset
			if isInGap && !expires(&m, &c.original.config, c.task.Now().Add(expirySlack)) {
				offsets = append(offsets, r.Offset)
			}
		}
		if from = firstNotKept(kept, here[len(here)-1].Offset+1); listed {
			continue
		}
		bytes, there := 0, map[record.Offset]bool{}
		err = c.pager.each(ctx, offsets, func(m *message) bool {
			bytes, there[m.offset()] = bytes+m.size(), true
			return true
		})
		if err = errors.Join(err, fetched(bytes)); err != nil {
			return nil, err
		}
		offsets = slices.DeleteFunc(offsets, func(o record.Offset) bool { return there[o] })
	}
	return offsets, nil
}

// firstNotKept returns the first offset from one on that is in none of the spans of keptSpans.
func firstNotKept(kept []stream.Span, from record.Offset) record.Offset {
	i, _ := slices.BinarySearchFunc(kept, from, func(s stream.Span, o record.Offset) int { return cmp.Compare(s.To-1, o) })
	if i < len(kept) && kept[i].From <= from {
		return kept[i].To
	}
	return from
}

// removedSinceComparison is the last step of a promotion.
func (m *mirrorTask) removedSinceComparison(ctx context.Context, candidates []*candidate) (all []string) {
	for _, c := range candidates {
		t, _ := m.site.target.Logs.Topic(c.topic.Name)
		if t.ID != c.topic.ID || t.Promotion == nil { // it is deleted already
			continue
		}
		warnings, err := m.laterRemovals(ctx, t, &c.compared)
		if all = append(all, warnings...); err != nil {
			all = append(all, fmt.Sprintf("whether the source has removed messages of stream %s during the promotion is unknown (%v); run "+
				"`millstream mirror verify %s %[1]s`", t.Name, err, m.task.Connector))
		}
	}
	return all
}

// watchRemovals spends as little time on laterRemovals as the follower of a copy does on removals.
func (f *follower) watchRemovals(ctx context.Context, t mirror.Topic) (err error) {
	if began := f.task.Now(); !began.Before(f.alignAt) {
		if f.onlyHere, err = f.laterRemovals(ctx, t, &f.clean); err != nil {
			return err
		}
		f.alignAt = began.Add(alignShare * f.task.Now().Sub(began))
	}
	f.now.warnings = append(f.now.warnings, f.onlyHere...)
	return nil
}

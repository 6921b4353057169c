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

// removalSearch is how far a promoted topic is searched for messages that its original has removed.
type removalSearch struct {
	clean extent        // of the original when the topic had none, or zero; the search is left out while that holds
	began extent        // of the original when this pass began
	next  record.Offset // where the pass goes on; 0 if none has begun
	found bool          // such a message is at next
}

// laterRemovals goes on with a search for about a given time. It warns if it finds a message, or does not reach the cut.
func (m *mirrorTask) laterRemovals(ctx context.Context, t mirror.Topic, s *removalSearch, limit time.Duration) ([]string, error) {
	o, err := m.site.source.describe(ctx, t.Name, false)
	if err == nil && o.extent() == s.clean {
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
	until := m.task.Now().Add(limit)
	err = s.advance(ctx, c, func(bytes int) bool { return m.throttle(ctx, bytes) == nil && m.task.Now().Before(until) })
	if err != nil || s.clean == o.extent() {
		return nil, err
	}
	if !s.found {
		return []string{fmt.Sprintf("whether the source has removed messages of promoted stream %s is not known yet from sequence %d on; "+
			"`millstream mirror verify %s %[1]s` compares them all", t.Name, s.next+1, m.task.Connector)}, nil
	}
	return []string{fmt.Sprintf("the source has removed messages of promoted stream %s that are still here, the first at sequence %d; "+
		"`millstream mirror verify %s %[1]s` lists them: remove them here too, or keep them and delete the stream at the source",
		t.Name, s.next+1, m.task.Connector)}, nil
}

// advance searches until it finds a message, ends its pass, or more returns false. A pass vouches only for the extent at its beginning.
func (s *removalSearch) advance(ctx context.Context, c *streamCopy, more func(bytes int) bool) error {
	mayHaveEarlier := s.found && s.began != c.original.extent()
	if s.next == 0 || mayHaveEarlier {
		s.began, s.next, s.found = c.original.extent(), 0, false
	}
	next, found, err := c.firstOnlyHere(ctx, s.next, more)
	if err != nil {
		return err
	}
	if s.next, s.found = next, found; next >= c.end {
		*s = removalSearch{clean: s.began}
	}
	return nil
}

// firstOnlyHere finds the first message from an offset on that the copy has and the original has not, except for those that are about to
// expire here too. Otherwise it returns how far it has come; it ends early when more returns false for the bytes of a page. It reads the
// copy where the original has gaps. If its description does not list those, it asks for each message.
func (c *streamCopy) firstOnlyHere(ctx context.Context, from record.Offset, more func(bytes int) bool) (record.Offset, bool, error) {
	kept, listed := keptSpans(c.original, c.end)
	from = firstNotKept(kept, from)
	for goOn := true; from < c.end && goOn; {
		here, err := c.target.Streams.Read(ctx, c.topic, from, 4*maxLanes)
		if err != nil || len(here) == 0 {
			return c.end, false, err
		}
		var offsets []record.Offset
		for _, r := range here {
			m := message{Header: nats.AppendHeader(nil, r.Headers), Time: time.UnixMilli(r.TimestampMs)}
			isInGap := r.Offset < c.end && firstNotKept(kept, r.Offset) == r.Offset
			if isInGap && !expires(&m, &c.original.config, c.task.Now().Add(expirySlack)) {
				offsets = append(offsets, r.Offset)
			}
		}
		bytes, there := 0, map[record.Offset]bool{}
		if !listed {
			err = c.pager.each(ctx, offsets, func(m *message) bool {
				bytes, there[m.offset()] = bytes+m.size(), true
				return true
			})
		}
		if err != nil {
			return from, false, err
		}
		from, goOn = firstNotKept(kept, here[len(here)-1].Offset+1), more(bytes)
		if i := slices.IndexFunc(offsets, func(o record.Offset) bool { return !there[o] }); i >= 0 {
			return offsets[i], true, nil
		}
	}
	return from, false, nil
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
		all = append(all, m.lookForRemovals(ctx, t, c.compared, readingTime)...)
	}
	return all
}

// lookForRemovals is laterRemovals for a request, which looks only once. A failure becomes a warning, so other streams are still looked at.
func (m *mirrorTask) lookForRemovals(ctx context.Context, t mirror.Topic, clean extent, limit time.Duration) []string {
	warnings, err := m.laterRemovals(ctx, t, &removalSearch{clean: clean}, limit)
	if err != nil {
		return []string{fmt.Sprintf("whether the source has removed messages of promoted stream %s is unknown (%v); run "+
			"`millstream mirror verify %s %[1]s`", t.Name, err, m.task.Connector)}
	}
	return warnings
}

// watchRemovals spends as little time on laterRemovals as the follower of a copy does on removals.
func (f *follower) watchRemovals(ctx context.Context, t mirror.Topic) (err error) {
	if began := f.task.Now(); !began.Before(f.alignAt) {
		if f.onlyHere, err = f.laterRemovals(ctx, t, &f.search, readingTime); err != nil {
			return err
		}
		f.alignAt = began.Add(alignShare * f.task.Now().Sub(began))
	}
	f.now.warnings = append(f.now.warnings, f.onlyHere...)
	return nil
}

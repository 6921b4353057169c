package nats

// The source returns one message for each request: the first from a sequence on. To have many requests in flight without knowing where the
// gaps are, a page divides the offsets into lanes, and asks for the next message of each lane that is not finished. Lanes are as long as
// the messages of the previous page were apart, so a stream without gaps takes one request for each message.
//
//	messages   1 2 . . . . 7 . . .        lanes [0,4) [4,8) [8,12)
//	round 1    from 0: 1    from 4: 7    from 8: none
//	round 2    from 2: 2
//	round 3    from 3: 7, which is beyond the lane

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxLanes  = 256
	maxRounds = 6
	// pageBytes bounds the messages of a page, except for its first.
	pageBytes = 2 << 20
)

// page is all messages of the source between two offsets.
type page struct {
	messages []*message
	to       record.Offset
	bytes    int
}

// pager reads one stream. It is for one goroutine at a time.
type pager struct {
	next   func(context.Context, []record.Offset) ([]*message, error) // source.next
	budget int                                                        // pageBytes, or less

	lanes  int
	stride record.Offset
}

type lane struct {
	next, to record.Offset
	messages []*message
}

// read returns a page that begins at from, and ends after it and not after end.
func (p *pager) read(ctx context.Context, from, end record.Offset) (page, error) {
	p.lanes = max(p.lanes, 1)
	stride := min(max(p.stride, 1), (end-from)/record.Offset(p.lanes)+1)
	var lanes []*lane
	for at := from; at < end && len(lanes) < p.lanes; at += stride {
		lanes = append(lanes, &lane{next: at, to: min(at+stride, end)})
	}
	open := slices.Clone(lanes)
	for round, held := 0, 0; round < maxRounds && len(open) > 0 && held <= 2*p.budget; round++ {
		offsets := make([]record.Offset, len(open))
		for i, l := range open {
			offsets[i] = l.next
		}
		found, err := p.next(ctx, offsets)
		if errors.Is(err, errTooMuch) {
			p.lanes = 1
			return p.read(ctx, from, end)
		} else if err != nil {
			return page{}, err
		}
		for i, m := range found {
			held += open[i].take(m, end)
		}
		open = slices.DeleteFunc(open, func(l *lane) bool { return l.next >= l.to })
	}
	got := p.join(lanes)
	largest := 1
	for _, m := range got.messages {
		largest = max(largest, m.size())
	}
	p.lanes = min(2*p.lanes, maxLanes, max(p.budget/largest, 1))
	p.stride = (got.to - from) / record.Offset(max(len(got.messages), 1))
	return got, nil
}

// take applies the response to a lane's request, and returns the bytes that it keeps.
func (l *lane) take(m *message, end record.Offset) int {
	switch {
	case m == nil || m.offset() >= end:
		l.next = end
	case m.offset() >= l.to:
		l.next = m.offset()
	default:
		l.next, l.messages = m.offset()+1, append(l.messages, m)
		return m.size()
	}
	return 0
}

// join ends the page in the first lane that is not finished, or at the budget.
func (p *pager) join(lanes []*lane) (got page) {
	for _, l := range lanes {
		for _, m := range l.messages {
			if got.bytes+m.size() > p.budget && len(got.messages) > 0 {
				got.to = m.offset()
				return got
			}
			got.messages, got.bytes = append(got.messages, m), got.bytes+m.size()
		}
		if got.to = l.next; l.next < l.to {
			break
		}
	}
	return got
}

// each visits those of some offsets at which the source has a message, until visit returns false.
func (p *pager) each(ctx context.Context, offsets []record.Offset, visit func(*message) bool) error {
	for n := maxLanes; len(offsets) > 0; {
		some := offsets[:min(n, len(offsets))]
		found, err := p.next(ctx, some)
		if errors.Is(err, errTooMuch) {
			n = max(len(some)/16, 1)
			continue
		} else if err != nil {
			return err
		}
		for i, m := range found {
			if m != nil && m.offset() == some[i] && !visit(m) {
				return nil
			}
		}
		offsets = offsets[len(some):]
	}
	return nil
}

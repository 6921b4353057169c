package copier

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// A call waits for its slowest partition, so several may be in flight.
const (
	maxAppends  = 16
	maxAttaches = 4
	maxTrims    = 8
	// endCheckRounds is the number of refresh intervals between two looks at the ends of idle partitions.
	endCheckRounds = 6
)

// localJobs are the requests to this cluster.
type localJobs struct {
	ready             []*partition // those that have, or had, a queued frame
	appends, attaches int
	trimming          bool
	checkingEnds      bool
	endsCheckedAt     time.Time
}

func names(parts []*partition) []mirror.Partition {
	all := make([]mirror.Partition, len(parts))
	for i, p := range parts {
		all[i] = p.Partition
	}
	return all
}

// startAttach keeps the partitions that have failed more than once from delaying the others.
func (c *copier) startAttach(ctx context.Context, now time.Time, parts []*partition) {
	failing := func(p *partition) bool { return p.trouble.local && p.trouble.attempts > 1 }
	if healthy := slices.DeleteFunc(slices.Clone(parts), failing); len(healthy) > 0 {
		parts = healthy
	} else if c.local.attaches >= maxAttaches/2 {
		return
	}
	if len(parts) == 0 || c.local.attaches == maxAttaches {
		return
	}
	for _, p := range parts {
		p.phase, p.attachingSince = attaching, now
	}
	asked := names(parts)
	c.local.attaches++
	c.start(ctx, func() result {
		ranges := c.env.Target.Logs.Attach(ctx, asked)
		return func(now time.Time) {
			c.local.attaches, c.sweepDue = c.local.attaches-1, true
			for i, p := range parts {
				if p.phase == attaching {
					p.attached(now, ranges[i])
				}
			}
		}
	})
}

// startAppend appends all frames that may go now, in one call.
func (c *copier) startAppend(ctx context.Context, now time.Time) {
	if c.local.appends == maxAppends {
		return
	}
	var (
		parts   []*partition
		frames  []*frame
		copies  []mirror.Copy
		sizes   []int
		existed time.Time
	)
	waiting := c.local.ready
	c.local.ready = nil
	for _, p := range waiting {
		p.ready = false
		if f := p.take(now); f != nil {
			parts, frames, sizes = append(parts, p), append(frames, f), append(sizes, len(f.bytes))
			copies = append(copies, f.copyTo(p.Partition))
			if since := p.existed(now, f); since.After(existed) {
				existed = since
			}
			c.heldBytes, f.bytes = c.heldBytes+len(f.bytes), nil
		}
		c.relink(now, p)
	}
	if copies == nil {
		return
	}
	c.local.appends++
	c.start(ctx, func() result {
		errs := c.copyAfterSchemas(ctx, copies, existed)
		return func(now time.Time) {
			c.local.appends--
			for i, p := range parts {
				c.heldBytes -= sizes[i]
				p.appended(now, frames[i], sizes[i]-mirror.FrameRoom, errs[i])
				c.relink(now, p)
			}
		}
	})
}

// copyTo names a start only for a skip, which a deposed task cannot append because its checkpoint must be durable first. Any other frame
// may have records below the start that has been seen since.
func (f *frame) copyTo(p mirror.Partition) mirror.Copy {
	c := mirror.Copy{Partition: p, End: f.from, Frame: f.bytes}
	if f.skips {
		c.Start = f.to
	}
	return c
}

// existed returns the earliest time at which the records of a frame are known to have existed, and zero if it has none.
func (p *partition) existed(now time.Time, f *frame) time.Time {
	if f.records == 0 {
		return time.Time{}
	}
	if since := p.arrivals.knownSince(f.to); !since.IsZero() {
		return since
	}
	return now
}

func (c *copier) copyAfterSchemas(ctx context.Context, copies []mirror.Copy, existed time.Time) []error {
	if !existed.IsZero() {
		if err := c.awaitSchemas(ctx, existed); err != nil {
			return slices.Repeat([]error{schemaError{err}}, len(copies))
		}
	}
	return c.env.Target.Logs.Copy(ctx, copies)
}

// startTrim follows the log starts of the other cluster.
func (c *copier) startTrim(ctx context.Context, parts []*partition) {
	if c.local.trimming || len(parts) == 0 {
		return
	}
	asked, starts := names(parts), make([]record.Offset, len(parts))
	for i, p := range parts {
		starts[i] = p.trimTo()
	}
	c.local.trimming = true
	c.start(ctx, func() result {
		errs := make([]error, len(parts))
		site.Each(len(parts), maxTrims, func(i int) { errs[i] = c.env.Target.Logs.Trim(ctx, asked[i], starts[i]) })
		return func(now time.Time) {
			c.local.trimming = false
			for i, p := range parts {
				p.trimmed(now, starts[i], errs[i])
			}
		}
	})
}

func (p *partition) trimmed(now time.Time, start record.Offset, err error) {
	if p.trimErr = err; err != nil {
		p.trimAt = now.Add(p.topic.refresh)
		return
	}
	p.start = max(p.start, start)
}

// startEndCheck finds an idle partition that has lost its end here, as after a power cut. No append would show that. It also
// learns when retention here has deleted unproven records.
func (c *copier) startEndCheck(ctx context.Context, now time.Time) {
	if c.local.checkingEnds || now.Sub(c.local.endsCheckedAt) < endCheckRounds*c.refresh {
		return
	}
	var (
		parts []*partition
		ends  []record.Offset
	)
	for _, t := range c.ordered {
		for _, p := range t.parts {
			if p.phase == fetching && (p.idle() && p.End > 0 || p.hasUnproven()) {
				parts, ends = append(parts, p), append(ends, p.End)
			}
		}
	}
	if c.local.endsCheckedAt = now; parts == nil {
		return
	}
	asked := names(parts)
	c.local.checkingEnds = true
	c.start(ctx, func() result {
		ranges := c.env.Target.Logs.Ranges(ctx, asked)
		return func(now time.Time) {
			c.local.checkingEnds = false
			for i, p := range parts {
				if ranges[i].Err != nil {
					continue
				}
				p.start = max(p.start, ranges[i].Start)
				if unchanged := p.phase == fetching && p.idle() && p.End == ends[i]; unchanged && ranges[i].End != p.End {
					p.detach()
					c.relink(now, p)
				}
			}
		}
	})
}

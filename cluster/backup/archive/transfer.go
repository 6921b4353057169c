package archive

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	parallelJobs = 4
	jobBytes     = 2 * segmentBytes // a job holds a segment, and the object store a copy of it
	burstBytes   = 64 << 10
)

// Job is the work for one partition.
type Job func(context.Context) error

// Transfer runs jobs, limits their rate and counts their progress. It is safe for concurrent use.
type Transfer struct {
	// Memory is the node's share, for which jobs wait; nil means no limit. Set it before Run.
	Memory *budget.Bytes

	limit  *rate.Limiter // nil: none
	report func(backup.Progress)

	streams atomic.Bool // a copy on the server was not possible, so no job reads a segment for one again

	mu       sync.Mutex
	progress backup.Progress
	waiting  int // requests in Retry
}

// NewTransfer returns a Transfer with a limit in bytes per second, or none for 0. report may be nil.
func NewTransfer(bytesPerSecond int64, report func(backup.Progress)) *Transfer {
	t := &Transfer{report: report}
	if bytesPerSecond > 0 {
		t.limit = rate.NewLimiter(rate.Limit(bytesPerSecond), burstBytes)
	}
	return t
}

// Run starts jobs in order, a few at a time, and blocks until all have ended. The first error cancels the others.
func (t *Transfer) Run(ctx context.Context, jobs []Job) error {
	t.update(func(p *backup.Progress) { p.Partitions += len(jobs) })
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelJobs)
	for _, job := range jobs {
		group.Go(func() error {
			if _, ok := t.Memory.Take(ctx.Done(), jobBytes); !ok {
				return context.Cause(ctx)
			}
			defer t.Memory.Give(jobBytes)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := job(ctx); err != nil {
				return err
			}
			t.update(func(p *backup.Progress) { p.Done++ })
			return nil
		})
	}
	return group.Wait()
}

// Add blocks until the limit allows so many bytes, and counts them.
func (t *Transfer) Add(ctx context.Context, bytes int64) error {
	for left := bytes; t.limit != nil && left > 0; left -= burstBytes {
		if err := t.limit.WaitN(ctx, int(min(left, burstBytes))); err != nil {
			return err
		}
	}
	t.update(func(p *backup.Progress) { p.Bytes += bytes })
	return nil
}

// Progress returns the counts so far.
func (t *Transfer) Progress() backup.Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress
}

func (t *Transfer) update(change func(*backup.Progress)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if change(&t.progress); t.report != nil {
		t.report(t.progress)
	}
}

// copyOnServer copies a verified object. It reports false if the bytes would pass through this process, where nothing would check them.
func (t *Transfer) copyOnServer(ctx context.Context, to, from objectstore.Store, key, source string) (bool, error) {
	err := to.Copy(objectstore.OnServerOnly(ctx), key, from, source)
	if errors.Is(err, errors.ErrUnsupported) {
		t.streams.Store(true)
		return false, nil
	}
	return true, err
}

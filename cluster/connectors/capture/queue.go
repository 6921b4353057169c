package capture

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	queueBytes = 1 << 20
	readWait   = 200 * time.Millisecond
)

// queue passes records from the goroutine that reads the database to Read.
type queue struct {
	filled, moved chan struct{} // wake the goroutine that waits for records, and the one that waits for capacity or an acknowledgement

	sync.Mutex
	records []connect.Record
	bytes   int
	err     error
	acked   connect.Mark // of the log

	lastRead lastReadWriter

	checkpoint *capturestate.Checkpoint // holds after some or all of records
	outcomes   map[string]outcome       // passed in the other direction
	placements map[string][]placement   // likewise, by the topic before the transforms
}

func newQueue() *queue { return &queue{filled: make(chan struct{}, 1), moved: make(chan struct{}, 1)} }

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// put adds records, and then waits while the queue is full.
func (q *queue) put(ctx context.Context, bytes int, records ...connect.Record) error {
	if len(records) == 0 {
		return nil
	}
	q.Lock()
	if n := len(q.records); n == 0 {
		wake(q.filled)
	} else if last := &q.records[n-1]; last.Topic == "" && !last.Position.Gone && last.Position.Where == records[0].Position.Where {
		q.records = q.records[:n-1] // the later source offset supersedes it
	}
	q.records, q.bytes = append(q.records, records...), q.bytes+bytes
	if records[len(records)-1].Position.Where == whereLog {
		q.lastRead.queued = q.lastRead.current
	}
	full := q.bytes >= queueBytes
	q.Unlock()
	if !full {
		return nil
	}
	return q.await(ctx, func() bool { return q.bytes < queueBytes })
}

func (q *queue) move(ctx context.Context, p connect.Position) error {
	return q.put(ctx, 0, connect.Record{Position: p})
}

// await blocks until a condition holds. It evaluates the condition under the lock.
func (q *queue) await(ctx context.Context, fact func() bool) error {
	for {
		q.Lock()
		ok := fact()
		q.Unlock()
		if ok {
			return nil
		}
		select {
		case <-q.moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// end makes take return an error after the last record.
func (q *queue) end(err error) {
	q.Lock()
	defer q.Unlock()
	q.err = err
	wake(q.filled)
}

func (q *queue) acknowledge(at connect.Mark) {
	q.Lock()
	defer q.Unlock()
	q.acked = at
	wake(q.moved)
}

func (q *queue) putCheckpoint(c *capturestate.Checkpoint) {
	q.Lock()
	defer q.Unlock()
	q.checkpoint = c
	wake(q.filled)
}

func (q *queue) putOutcome(topic string, o outcome) {
	q.Lock()
	defer q.Unlock()
	if q.outcomes == nil {
		q.outcomes = map[string]outcome{}
	}
	q.outcomes[topic] = o
}

func (q *queue) takeOutcomes() (all map[string]outcome) {
	q.Lock()
	defer q.Unlock()
	all, q.outcomes = q.outcomes, nil
	return all
}

func (q *queue) take(ctx context.Context) ([]connect.Record, *capturestate.Checkpoint, error) {
	timer := time.NewTimer(readWait)
	defer timer.Stop()
	for {
		q.Lock()
		records, checkpoint, err := q.lastRead.addTo(q.records), q.checkpoint, q.err
		q.records, q.bytes, q.checkpoint = make([]connect.Record, 0, len(records)), 0, nil
		q.Unlock()
		if len(records) > 0 || checkpoint != nil {
			wake(q.moved)
			return records, checkpoint, nil
		} else if err != nil {
			return nil, nil, err
		}
		select {
		case <-q.filled:
		case <-timer.C:
			return nil, nil, nil
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

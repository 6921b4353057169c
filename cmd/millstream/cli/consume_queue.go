package cli

import (
	"context"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/record"
)

// queueRecords is how many records are taken at a time: few enough that other workers get some, and that a slow pipe accepts them
// within the ack wait.
const queueRecords = 256

// consumeQueue prints records as a worker of a queue, and acknowledges those that it has printed. It creates the queue if it is
// missing.
func (s *shell) consumeQueue(c *urfave.Context, where seek.Position, r *reading) error {
	settings, err := queueToConsume(c, where)
	if err != nil {
		return err
	}
	cl, err := s.connect(c.Context, c)
	if err != nil {
		return err
	}
	defer func() { _ = cl.Close() }() // nothing was produced
	topics, err := s.topicsToConsume(c, cl)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	q := cl.Queue(topics[0].Name, c.String("queue"))
	if err := q.Ensure(ctx, settings); err != nil {
		return queueRefused(q.Name(), "could not be made", err)
	}
	take := q.Take
	if c.Bool("exit-at-end") {
		take = q.TryTake
	}
	for r.left != 0 {
		most := int64(queueRecords)
		if r.left > 0 {
			most = min(most, r.left)
		}
		taken, err := take(c.Context, int(most))
		switch {
		case err != nil && c.Err() != nil:
			return c.Err()
		case err != nil:
			return queueRefused(q.Name(), "cannot be read", err)
		case len(taken) == 0:
			return nil
		}
		if err := s.printTaken(c, q, r, taken); err != nil {
			return err
		}
	}
	return nil
}

// queueToConsume checks the command line, and returns the settings of a new queue.
func queueToConsume(c *urfave.Context, where seek.Position) (settings client.QueueConfig, err error) {
	switch {
	case c.String("queue") == "":
		return settings, usage("--queue needs a name").hint("--queue workers")
	case c.NArg() > 1:
		return settings, usage("--queue takes one TOPIC").because("a queue belongs to one topic").hint("one command for each")
	case c.IsSet("group"):
		return settings, usage("--group and --queue exclude each other").hint("one of them")
	case c.IsSet("partition"):
		return settings, usage("--partition and --queue exclude each other").
			because("a queue hands out the records of all partitions").hint("leave --partition out")
	}
	switch where.Kind {
	case seek.Start:
	case seek.End:
		settings.Start = client.QueueFromNew
	case seek.Offset:
		settings.Start, settings.StartOffset = client.QueueFromOffset, record.Offset(where.N)
	case seek.Time:
		settings.Start, settings.StartTime = client.QueueFromTime, time.UnixMilli(where.N)
	default:
		return settings, usage("-o %s and --queue exclude each other", c.String("offset")).
			because("an existing queue resumes where it is; -o sets the start of a new one").hint("start, end, an offset or a time")
	}
	return settings, nil
}

// printTaken prints records and acknowledges them, even while the command is being interrupted.
func (s *shell) printTaken(c *urfave.Context, q *client.Queue, r *reading, taken []*client.Taken) error {
	records := make([]client.Record, len(taken))
	for i, t := range taken {
		records[i] = t.Record
	}
	_, err := s.print(r, records)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), c.Duration("timeout"))
	defer cancel()
	if err != nil {
		_ = q.Release(ctx, taken...) // if this fails, they are redelivered after their ack wait
		return err
	}
	if err := q.Ack(ctx, taken...); err != nil {
		return queueRefused(q.Name(), "did not confirm the acks of the printed records", err)
	}
	return nil
}

package cli

// The `group` commands also cover queues. A name means the group of that name if there is one, as in earlier releases. Otherwise
// it means the queue, provided that only one topic has a queue of that name.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// queueType is shown for a queue where a group shows its protocol type.
const queueType = "queue"

// unknownQueueState is the state of a queue of which a partition did not respond.
const unknownQueueState = "Unknown"

// queuesAtOnce is how many queues a listing describes at one time.
const queuesAtOnce = 16

func queueOfFlag() urfave.Flag {
	return &urfave.StringFlag{Name: "queue-of", Usage: "NAME is a queue of `TOPIC`; needed where a group or another queue has that name"}
}

// queuesOf lists the queues. A node of an earlier build has none.
func queuesOf(ctx context.Context, cl *client.Client) ([]client.QueueName, error) {
	all, err := cl.Queues(ctx)
	if errors.Is(err, fault.UnsupportedVersion) {
		return nil, nil
	}
	return all, err
}

// queueMeant returns the queue that a name on the command line refers to, or nil if it refers to a group or to nothing. With
// among, only queues of those topics are considered.
func (s *shell) queueMeant(ctx context.Context, c *urfave.Context, cl *client.Client, name string, among ...string) (*client.Queue, error) {
	if c.IsSet("queue-of") {
		return cl.Queue(c.String("queue-of"), name), nil
	}
	g, err := cl.DescribeGroup(ctx, name)
	group := err == nil
	if !group && !errors.Is(err, fault.GroupIDNotFound) { // another request would only time out too
		return nil, refused(fmt.Sprintf("group %q could not be looked up", name), err)
	}
	if group { // the list is needed only for the note, so its failure does not affect the group
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, min(c.Duration("timeout")/4, time.Second))
		defer cancel()
	}
	all, err := queuesOf(ctx, cl)
	if err != nil && !group {
		return nil, refused(fmt.Sprintf("there is no group %q, and the queues could not be listed", name), err)
	}
	var topics []string
	for _, q := range all {
		if q.Name == name && !slices.Contains(g.ShareTopics, q.Topic) && (len(among) == 0 || slices.Contains(among, q.Topic)) {
			topics = append(topics, q.Topic)
		}
	}
	switch {
	case len(topics) == 0:
		return nil, nil
	case group:
		s.notef("this is the group %s; --queue-of %s means the queue of that name", printable(name), strings.Join(topics, " or "))
		return nil, nil
	case len(topics) > 1:
		return nil, usage("%d topics have a queue %q", len(topics), name).because("they are %s", strings.Join(topics, ", ")).
			hint("--queue-of %s", topics[0])
	}
	return cl.Queue(topics[0], name), nil
}

// queueText names a queue in a sentence.
func queueText(q client.QueueName) string {
	return fmt.Sprintf("queue %q of topic %q", q.Name, q.Topic)
}

// queueRefused is like refused, with hints specific to queues. did says what did not happen to the queue.
func queueRefused(q client.QueueName, did string, err error) *failure {
	if errors.Is(err, fault.UnknownQueue) {
		return fail(exitNotFound, "there is no "+queueText(q)).hint("`millstream group ls`")
	}
	return refused(queueText(q)+" "+did, err)
}

// queueOf describes a queue, or returns the error that it does not exist.
func queueOf(ctx context.Context, q *client.Queue, oldest int) (client.QueueDescription, error) {
	d, err := q.Describe(ctx, oldest)
	if err != nil {
		return d, queueRefused(q.Name(), "could not be looked up", err)
	}
	return d, nil
}

// queueState says in one word whether a queue is in use, or Unknown if a partition did not respond.
func queueState(d client.QueueDescription) string {
	silent := func(p client.QueuePartition) bool { return p.Err != nil && !errors.Is(p.Err, fault.UnknownQueue) }
	switch {
	case len(d.Partitions) == 0 || slices.ContainsFunc(d.Partitions, silent):
		return unknownQueueState
	case !d.PausedUntil.IsZero():
		return "Paused"
	case d.Takers > 0 || d.Out > 0:
		return "Active"
	}
	return "Idle"
}

// queueRows returns the queues of `group ls`. Without describe, only their names are listed, and idle queues are not activated.
func queueRows(ctx context.Context, cl *client.Client, describe bool) ([]groupRow, error) {
	all, err := queuesOf(ctx, cl)
	rows, turns := make([]groupRow, len(all)), make(chan struct{}, queuesAtOnce)
	var wg sync.WaitGroup
	for i, q := range all {
		rows[i] = (groupRow{Name: q.Name, Type: queueType, Kind: queueType, Topic: q.Topic})
		if !describe {
			continue
		}
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			d, err := cl.Queue(q.Topic, q.Name).Describe(ctx, 0)
			if errors.Is(err, fault.UnknownQueue) || errors.Is(err, fault.UnknownTopicOrPartition) {
				rows[i] = groupRow{} // deleted meanwhile
			} else if rows[i].State = queueState(d); err == nil {
				rows[i].Waiting, rows[i].Out = &d.Waiting, &d.Out
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(rows, func(r groupRow) bool { return r.Name == "" }), err
}

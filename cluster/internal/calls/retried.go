package calls

// No store tells that an error policy retries a message, and there are two cases:
//
//   - The message is in the actor's queue, and the task goes on with others. The task is asked, because its last errors name only one of
//     the messages that fail alike.
//   - An inline handler has it, and the task reads nothing meanwhile, not even a command. Its last errors name that message.

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// inspectTime bounds the wait for a task's response, without which a description is still useful.
const inspectTime = 2 * time.Second

// findRetried sets q.Retrying if it can. hasReadMessages tells whether the task has any of the waiting messages in its queue.
func (c Session) findRetried(ctx context.Context, t call.Type, id string, q *mailbox.Queue, hasReadMessages bool) (err error) {
	if q.Waiting == 0 || q.Failure != nil || q.Retrying != nil {
		return nil
	}
	is := c.s.status(ctx, t.App)
	if isFromStore := is.queryable; hasReadMessages && isFromStore && is.status == call.Running {
		ctx, cancel := context.WithTimeout(ctx, inspectTime)
		defer cancel()
		var inTask mailbox.Queue
		if inTask, err = c.inspect(ctx, t, id); err == nil {
			q.Retrying = inTask.Retrying
			return nil
		}
	}
	if q.Retrying = c.s.lastRetried(t, id, q.First); q.Retrying != nil {
		return nil
	}
	return err
}

// lastRetried returns the failure of one of an actor's waiting messages that its task has among its last errors, or nil.
func (s *Service) lastRetried(t call.Type, id string, waiting []mailbox.Excerpt) *mailbox.Failure {
	if s.c.Jobs == nil {
		return nil
	}
	report, _ := s.c.Jobs.App(self, t.App) // an application that has stopped meanwhile retries nothing
	topic, p := mailbox.Topic(t.App, t.Name), record.PartitionFor([]byte(id), t.Partitions)
	for _, task := range report.Tasks {
		for _, e := range task.LastErrors {
			at := slices.IndexFunc(waiting, func(m mailbox.Excerpt) bool { return m.Offset == e.Offset })
			if e.Outcome == app.OutcomeRetried && e.Topic == topic && e.Partition == p && at >= 0 {
				return &mailbox.Failure{ID: id, Offset: e.Offset, Text: e.Message, Message: waiting[at]}
			}
		}
	}
	return nil
}

package host

import (
	"context"
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

// serve carries out a command of the cluster, and sends its reply.
func (c *control) serve(ctx context.Context, command jobreport.Command) {
	within, cancel := context.WithTimeout(ctx, time.Duration(command.TimeoutMs)*time.Millisecond)
	defer cancel()
	reply, err := c.execute(within, command)
	reply.Error = jobreport.Words(err)
	text, _ := json.Marshal(reply) // its numbers are finite
	if len(text) > jobreport.MaxReplyBytes {
		err = fault.New(fault.RecordTooLarge, "the job's response has %d bytes, and a node takes %d", len(text), jobreport.MaxReplyBytes)
		text, _ = json.Marshal(jobreport.Reply{Error: jobreport.Words(err)})
	}
	_, _ = c.exchange(ctx, jobreport.Message{ReplyTo: command.ID, Reply: text}) // after an error, the caller on the node times out
}

// execute applies a command to this run's application, whichever the command names: other applications of the host have their own ACLs.
func (c *control) execute(ctx context.Context, command jobreport.Command) (r jobreport.Reply, err error) {
	apps, name := c.h.apps, c.graph.App
	switch {
	case command.Describe != nil:
		r.Description, err = apps.DescribeApp(ctx, local, name, command.Describe.CountRows)
	case command.Draw != nil:
		var text string
		text, err = apps.DrawApp(local, name, *command.Draw)
		r.Drawing = []byte(text)
	case command.Pause != nil:
		err = c.pause(ctx, *command.Pause)
	case command.Skip != nil:
		at := command.Skip.Record
		r.Skip, err = apps.SkipRecord(ctx, local, name, at.Topic, at.Partition, at.Offset, command.Skip.Execute)
	case len(command.Gets) > 0:
		r.Rows = c.firstRows(ctx, command.Gets)
	case command.Scan != nil:
		command.Scan.App = name
		r.Page, err = apps.QueryPage(ctx, local, *command.Scan)
	case command.Trace != nil:
		r.Trace = c.traces(*command.Trace)
	default:
		err = fault.New(fault.UnsupportedVersion, "job %q does not know this command", name).WithHint("build it with a newer release")
	}
	return r, err
}

// pause returns when the group's table has the pause, the local tasks have complied, and the coordinator has been told so.
func (c *control) pause(ctx context.Context, paused bool) error {
	if err := c.group.setPaused(ctx, paused); err != nil {
		return err
	}
	if err := c.h.apps.PauseApp(ctx, local, c.graph.App, paused); err != nil {
		return err
	}
	_, err := c.sendStatus(ctx)
	return err
}

// firstRows reads as many of the rows as fit into one part.
func (c *control) firstRows(ctx context.Context, gets []query.Get) (rows []jobreport.Row) {
	for i := range gets {
		gets[i].App = c.graph.App
	}
	c.h.apps.QueryRows(ctx, local, gets)(func(part []query.Answer) bool {
		for _, a := range part {
			rows = append(rows, jobreport.Row{Index: a.Index, Got: a.Got, Error: jobreport.Words(a.Err)})
		}
		return false
	})
	return rows
}

func (c *control) traces(q trace.Request) trace.Response {
	q.Apps = []string{c.graph.App}
	if all := c.h.apps.Traces(q); len(all) > 0 {
		return all[0]
	}
	return trace.Response{}
}

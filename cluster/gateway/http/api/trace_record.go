package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// appTrace is the trace of a record in one application.
type appTrace struct {
	App string `json:"app"`
	*trace.Record
}

func (o Options) traceRecord(c *router.Call) error {
	t, err := readableTopic(c)
	if err != nil {
		return err
	}
	at, err := recordIn(t, c.PathValue("partition"), c.PathValue("offset"))
	if err != nil {
		return err
	}
	q := trace.Request{Apps: readers(c.Port.Apps(c.Who), t.Name), Topic: t.Name, Record: &at}
	responses, done, stands := o.requestTraces(c, q), map[string]*trace.Record{}, map[string]appProgress{}
	for _, name := range q.Apps {
		if r := best(responses, name); r != nil && r.State == trace.Done {
			done[name] = r
		} else {
			stands[name] = progressOf(c, name, t.Name, at.Partition)
		}
	}
	if len(stands) > 0 { // a task traces a record before it commits it: without a trace after the commit, there will be none
		responses = o.requestTraces(c, q)
	}
	all := []appTrace{}
	for _, name := range q.Apps {
		r, s := cmp.Or(done[name], best(responses, name)), stands[name]
		if r == nil && s.task != nil && s.input.End >= 0 && at.Offset >= s.input.End {
			return fault.New(fault.OffsetOutOfRange, "%s/%d has no record at offset %d", t.Name, at.Partition, at.Offset).
				WithHint("the next one will have offset %d", s.input.End)
		}
		r = s.explain(r, at.Offset, responses, name)
		r.Outputs = slices.DeleteFunc(r.Outputs, func(out trace.Output) bool {
			return !c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: out.Topic}).Has(access.Describe)
		})
		all = append(all, appTrace{name, r})
	}
	return c.JSON(http.StatusOK, map[string]any{"applications": all})
}

func recordIn(t broker.Topic, partition, offset string) (trace.Place, error) {
	p, errP := strconv.ParseUint(partition, 10, 31)
	at, errO := strconv.ParseUint(offset, 10, 63)
	switch {
	case errP != nil || errO != nil:
		return trace.Place{}, fault.New(fault.InvalidRequest, "partition %.30q and offset %.30q name no record", partition, offset).
			WithHint("give two non-negative integers")
	case int(p) >= len(t.Partitions):
		return trace.Place{}, fault.New(fault.UnknownTopicOrPartition, "topic %s has no partition %d", t.Name, p).
			WithHint("its last one is %d", len(t.Partitions)-1)
	}
	return trace.Place{Partition: record.Partition(p), Offset: record.Offset(at)}, nil
}

// best returns the most advanced trace of a record, or nil. Several nodes may have one, because its task may have moved.
func best(responses []nodeTraces, name string) (r *trace.Record) {
	ranks := []string{trace.Unknown, trace.Pending, trace.Done}
	for _, a := range responses {
		for _, told := range a.Apps {
			if told.App == name && told.Record != nil && (r == nil || slices.Index(ranks, told.Record.State) > slices.Index(ranks, r.State)) {
				r = told.Record
			}
		}
	}
	return r
}

// appProgress is an application's progress in one partition.
type appProgress struct {
	task  *app.Task // that reads the partition; nil: unknown, because of err or because the task is moving to another node
	input app.Input
	err   error
}

func progressOf(c *router.Call, name, topic string, p record.Partition) appProgress {
	d, err := c.Port.DescribeApp(c.Context(), c.Who, name, false)
	for _, t := range d.Tasks {
		if i := slices.IndexFunc(t.Inputs, func(in app.Input) bool { return in.Topic == topic && in.Partition == p }); i >= 0 {
			return appProgress{task: &t.Task, input: t.Inputs[i]}
		}
	}
	return appProgress{err: err}
}

// explain returns the trace of a record, or why there is none.
func (s appProgress) explain(r *trace.Record, at record.Offset, responses []nodeTraces, name string) *trace.Record {
	passed := s.task != nil && s.input.Committed > at
	failed := r != nil && slices.ContainsFunc(r.Steps, trace.Step.Failed)
	switch {
	case failed && passed && r.State != trace.Done:
		return trace.Untraced(trace.Unknown, "its task failed on it while it was traced, and has since passed it without a trace")
	case r != nil && (r.State != trace.Unknown || passed):
		return r
	case s.err != nil:
		return trace.Untraced(trace.Unknown, fmt.Sprintf("it has no trace, and the application's offsets are not known: %v", s.err))
	case s.task == nil:
		return trace.Untraced(trace.Unknown, "it has no trace, and no task that reads its partition is running now")
	}
	notYet := fmt.Sprintf("task %s is %s and has not committed it yet", s.task.Task, s.task.State)
	told, err := reportedBy(responses, s.task.Member, name)
	switch {
	case told.Error != "":
		return trace.Untraced(trace.Unknown, told.Error)
	case err != nil:
		return trace.Untraced(trace.Unknown, fmt.Sprintf("node %d, which runs its task, did not respond: %v", s.task.Member, err))
	case !passed && told.LeftMs > 0:
		return trace.Untraced(trace.Pending, notYet)
	case !passed:
		return trace.Untraced(trace.Unknown, notYet+", and tracing is off")
	case told.Kept:
		return trace.Untraced(trace.Unknown, "it has no trace: the application passed it while tracing was off or among too many others, "+
			"or newer traces have replaced it")
	}
	return trace.Untraced(trace.Unknown, "it has no trace: switch tracing on before a record is written")
}

// reportedBy returns what a job instance or a node has reported about an application. Node 0 means the only node.
func reportedBy(responses []nodeTraces, member record.MemberID, name string) (trace.Response, error) {
	for _, a := range responses {
		for _, t := range a.Apps {
			if t.App == name && t.Instance != 0 && t.Instance == member {
				return t, nil
			}
		}
	}
	for _, a := range responses {
		if a.Member != member && member != 0 {
			continue
		}
		if i := slices.IndexFunc(a.Apps, func(t trace.Response) bool { return t.App == name }); i >= 0 {
			return a.Apps[i], nil
		}
		return trace.Response{}, a.Err
	}
	return trace.Response{}, nil
}

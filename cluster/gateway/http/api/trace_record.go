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

// followed is what has become of a record in one application.
type followed struct {
	App string `json:"app"`
	*trace.Record
}

func (o Options) traceRecord(c *router.Call) error {
	t, err := readable(c)
	if err != nil {
		return err
	}
	at, err := placeIn(t, c.PathValue("partition"), c.PathValue("offset"))
	if err != nil {
		return err
	}
	q := trace.Question{Apps: readers(c.Port.Apps(c.Who), t.Name), Topic: t.Name, Record: &at}
	answers, done, stands := o.requestTraces(c, q), map[string]*trace.Record{}, map[string]standing{}
	for _, name := range q.Apps {
		if r := best(answers, name); r != nil && r.State == trace.Done {
			done[name] = r
		} else {
			stands[name] = standingOf(c, name, t.Name, at.Partition)
		}
	}
	if len(stands) > 0 { // a task tells of a record before it commits it: what had no trace after its commit will never have one
		answers = o.requestTraces(c, q)
	}
	all := []followed{}
	for _, name := range q.Apps {
		r, s := cmp.Or(done[name], best(answers, name)), stands[name]
		if r == nil && s.task != nil && s.input.End >= 0 && at.Offset >= s.input.End {
			return fault.New(fault.OffsetOutOfRange, "%s/%d has no record at offset %d", t.Name, at.Partition, at.Offset).
				WithHint("the next one will have offset %d", s.input.End)
		}
		r = s.explain(r, at.Offset, answers, name)
		r.Outputs = slices.DeleteFunc(r.Outputs, func(out trace.Output) bool {
			return !c.Port.Operations(c.Who, access.Resource{Kind: access.Topic, Name: out.Topic}).Has(access.Describe)
		})
		all = append(all, followed{name, r})
	}
	return c.JSON(http.StatusOK, map[string]any{"applications": all})
}

func placeIn(t broker.Topic, partition, offset string) (trace.Place, error) {
	p, errP := strconv.ParseUint(partition, 10, 31)
	at, errO := strconv.ParseUint(offset, 10, 63)
	switch {
	case errP != nil || errO != nil:
		return trace.Place{}, fault.New(fault.InvalidRequest, "partition %.30q and offset %.30q name no record", partition, offset).
			WithHint("give two whole numbers from 0 on")
	case int(p) >= len(t.Partitions):
		return trace.Place{}, fault.New(fault.UnknownTopicOrPartition, "topic %s has no partition %d", t.Name, p).
			WithHint("its last one is %d", len(t.Partitions)-1)
	}
	return trace.Place{Partition: record.Partition(p), Offset: record.Offset(at)}, nil
}

// best is the trace that has got furthest, of those that members have of a record: its task may have moved. nil: there is none.
func best(answers []nodeTraces, name string) (r *trace.Record) {
	ranks := []string{trace.Unknown, trace.Pending, trace.Done}
	for _, a := range answers {
		for _, told := range a.Apps {
			if told.App == name && told.Record != nil && (r == nil || slices.Index(ranks, told.Record.State) > slices.Index(ranks, r.State)) {
				r = told.Record
			}
		}
	}
	return r
}

// standing is where an application stands in one partition.
type standing struct {
	task  *app.Task // that reads it; nil: not known, for err or because it is on its way to a member
	input app.Input
	err   error
}

func standingOf(c *router.Call, name, topic string, p record.Partition) standing {
	d, err := c.Port.DescribeApp(c.Context(), c.Who, name, false)
	for _, t := range d.Tasks {
		if i := slices.IndexFunc(t.Inputs, func(in app.Input) bool { return in.Topic == topic && in.Partition == p }); i >= 0 {
			return standing{task: &t.Task, input: t.Inputs[i]}
		}
	}
	return standing{err: err}
}

// explain returns the trace of a record, or why there is none.
func (s standing) explain(r *trace.Record, at record.Offset, answers []nodeTraces, name string) *trace.Record {
	passed := s.task != nil && s.input.Committed > at
	failed := r != nil && slices.ContainsFunc(r.Steps, trace.Step.Failed)
	switch {
	case failed && passed && r.State != trace.Done:
		return trace.Untraced(trace.Unknown, "its task stopped at it while it was traced, and has got over it since without a trace")
	case r != nil && (r.State != trace.Unknown || passed):
		return r
	case s.err != nil:
		return trace.Untraced(trace.Unknown, fmt.Sprintf("it has no trace, and where the application stands is not known: %v", s.err))
	case s.task == nil:
		return trace.Untraced(trace.Unknown, "it has no trace, and no task that reads its partition is at work now")
	}
	notYet := fmt.Sprintf("task %s is %s and has not committed it yet", s.task.Task, s.task.State)
	told, err := toldBy(answers, s.task.Member, name)
	switch {
	case err != nil:
		return trace.Untraced(trace.Unknown, fmt.Sprintf("member %d, which has its task, tells nothing: %v", s.task.Member, err))
	case !passed && told.LeftMs > 0:
		return trace.Untraced(trace.Pending, notYet)
	case !passed:
		return trace.Untraced(trace.Unknown, notYet+", and tracing is off")
	case told.Kept:
		return trace.Untraced(trace.Unknown, "it has no trace: the application passed it while tracing was off or among too many others, "+
			"or newer traces have taken its place")
	}
	return trace.Untraced(trace.Unknown, "it has no trace: switch tracing on before a record is written")
}

// toldBy is what a member has told of an application. Member 0 is the only one.
func toldBy(answers []nodeTraces, member record.MemberID, name string) (trace.Told, error) {
	for _, a := range answers {
		if a.Member != member && member != 0 {
			continue
		}
		if i := slices.IndexFunc(a.Apps, func(t trace.Told) bool { return t.App == name }); i >= 0 {
			return a.Apps[i], nil
		}
		return trace.Told{}, a.Err
	}
	return trace.Told{}, nil
}

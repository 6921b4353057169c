package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

// traceTimeout is how long a node may take to return the traces that it has in memory.
const traceTimeout = 2 * time.Second

// nodeTraces is the response of one node, or why there is none.
type nodeTraces struct {
	Member record.MemberID
	Apps   []trace.Response
	Err    error
}

// requestTraces sends q to all nodes.
func (o Options) requestTraces(c *router.Call, q trace.Request) (all []nodeTraces) {
	if len(q.Apps) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), traceTimeout)
	defer cancel()
	for _, response := range o.Traces(ctx, router.AppendJSON(nil, q)) {
		traces := nodeTraces{Member: response.Member, Err: response.Err}
		if response.Err == nil {
			traces.Err = json.Unmarshal(response.Report, &traces.Apps)
		}
		all = append(all, traces)
	}
	return all
}

// tracing says which applications are traced, and until when tracing is on for all of them.
type tracing struct {
	UntilMs int64              `json:"until_ms"` // 0: tracing is off for at least one of them
	Apps    []string           `json:"applications"`
	Untold  []unresponsiveNode `json:"untold"`
}

// unresponsiveNode is a node that has not responded.
type unresponsiveNode struct {
	Member record.MemberID `json:"member"`
	Error  string          `json:"error"`
}

// readableTopic returns the topic of the path, if the caller may read it.
func readableTopic(c *router.Call) (broker.Topic, error) {
	name := c.PathValue("topic")
	if err := c.Port.Authorize(c.Who, access.Read, access.Resource{Kind: access.Topic, Name: name}); err != nil {
		return broker.Topic{}, err
	}
	return c.Port.Topic(c.Who, broker.TopicRef{Name: name})
}

// readers names the applications that read a topic.
func readers(all []app.Report, topic string) []string {
	names := []string{}
	for _, a := range all {
		if slices.ContainsFunc(a.Inputs, func(in app.Traffic) bool { return in.Topic == topic }) {
			names = append(names, a.Name)
		}
	}
	return names
}

// downstream names the applications that a record of a topic may reach, directly or through other applications.
func downstream(all []app.Report, topic string) []string {
	recordReader := map[string][]*app.Report{}
	for i, a := range all {
		for _, in := range a.Inputs {
			recordReader[in.Topic] = append(recordReader[in.Topic], &all[i])
		}
	}
	names, seen := []string{}, map[string]bool{}
	for topics := []string{topic}; len(topics) > 0; topics = topics[1:] {
		for _, a := range recordReader[topics[0]] {
			if seen[a.Name] {
				continue
			}
			names, seen[a.Name] = append(names, a.Name), true
			for _, out := range a.Outputs {
				topics = append(topics, out.Topic)
			}
		}
	}
	slices.Sort(names)
	return names
}

func (o Options) startTracing(c *router.Call) error {
	t, err := readableTopic(c)
	if err != nil {
		return err
	}
	q := trace.Request{Apps: downstream(c.Port.Apps(c.Who), t.Name), SwitchOn: true}
	return c.JSON(http.StatusOK, o.tracing(q.Apps, o.requestTraces(c, q)))
}

func (o Options) tracing(apps []string, responses []nodeTraces) tracing {
	t, left := tracing{Apps: apps, Untold: []unresponsiveNode{}}, []int64{}
	for _, a := range responses {
		if a.Err != nil {
			t.Untold = append(t.Untold, unresponsiveNode{a.Member, a.Err.Error()})
		}
		for _, told := range a.Apps {
			if told.Error != "" {
				t.Untold = append(t.Untold, unresponsiveNode{told.Instance, told.Error})
				continue
			}
			left = append(left, told.LeftMs)
		}
	}
	if len(left) > 0 && slices.Min(left) > 0 {
		t.UntilMs = o.Now().UnixMilli() + slices.Min(left)
	}
	return t
}

func (o Options) listTraces(c *router.Call) error {
	t, err := readableTopic(c)
	if err != nil {
		return err
	}
	q := trace.Request{Apps: readers(c.Port.Apps(c.Who), t.Name), Topic: t.Name}
	responses := o.requestTraces(c, q)
	return c.JSON(http.StatusOK, struct {
		tracing
		Records []trace.Place `json:"records"`
	}{o.tracing(q.Apps, responses), newest(responses)})
}

// newest returns the records that were traced last, the newest first and each once.
func newest(responses []nodeTraces) []trace.Place {
	var all []trace.Recent
	for _, a := range responses {
		for _, told := range a.Apps {
			all = append(all, told.Newest...)
		}
	}
	slices.SortFunc(all, func(a, b trace.Recent) int {
		return cmp.Or(cmp.Compare(a.AgeMs, b.AgeMs), cmp.Compare(b.Offset, a.Offset), cmp.Compare(a.Partition, b.Partition))
	})
	places := []trace.Place{}
	for _, r := range all {
		if len(places) < trace.MaxRecent && !slices.Contains(places, r.Place) {
			places = append(places, r.Place)
		}
	}
	return places
}

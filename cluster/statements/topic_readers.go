package statements

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

const (
	// readersAge is for how long a listing of readers serves, since it takes a request for each group.
	readersAge = 10 * time.Second
	// readersTimeout is how long a listing may take.
	readersTimeout = 3 * time.Second
)

// topicReaders has the groups, queues and applications of all topics, except the queries, which report for themselves. It is immutable
// once it is listed.
type topicReaders struct {
	byTopic map[string][]topicReader
	partial bool
	at      time.Time
}

type topicReader struct{ kind, name string }

func (e *Engine) topicReaders(ctx context.Context, maxAge time.Duration) *topicReaders {
	if r := e.readers.Load(); r != nil && time.Since(r.at) < maxAge {
		return r
	}
	limited, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()
	r, c := &topicReaders{byTopic: map[string][]topicReader{}}, e.lineage(nil).of
	for _, a := range e.ports.Port.ListApps(engineCaller) {
		if c.queries[a.Name] == nil {
			text, _ := e.ports.Port.DrawApp(engineCaller, a.Name, "json") // it may have stopped
			var g plan.GraphJSON
			_ = json.Unmarshal([]byte(text), &g)
			for _, table := range g.Globals { // these commit no offsets
				r.add(table.Topic, "application", a.Name)
			}
		}
	}
	queues, errQueues := e.ports.Client.Queues(limited)
	for _, q := range queues {
		r.add(q.Topic, "queue", q.Name)
	}
	groups, err := e.ports.Client.Groups(limited)
	for _, g := range groups {
		if c.queries[g.Name] == nil && g.Kind != client.GroupShare { // a share group has queues
			err = cmp.Or(err, r.addGroup(limited, e.ports.Client, g))
		}
	}
	if r.partial, r.at = cmp.Or(err, errQueues) != nil, time.Now(); ctx.Err() == nil {
		e.readers.Store(r)
	}
	return r
}

func (r *topicReaders) addGroup(ctx context.Context, c *client.Client, g client.GroupListing) error {
	offsets, err := c.GroupOffsets(ctx, g.Name)
	for _, o := range offsets {
		if o.Offset >= 0 && o.OfTask {
			r.add(o.Topic, "application", g.Name)
		} else if o.Offset >= 0 {
			r.add(o.Topic, "group", g.Name)
		}
	}
	if err != nil || g.Members == 0 {
		return err
	}
	d, err := c.DescribeGroup(ctx, g.Name)
	for _, m := range d.Members {
		for _, p := range m.Partitions {
			r.add(p.Topic, "group", g.Name)
		}
	}
	if errors.Is(err, fault.GroupIDNotFound) {
		return nil
	}
	return err
}

func (r *topicReaders) add(topic, kind, name string) {
	if reader := (topicReader{kind, name}); !slices.Contains(r.byTopic[topic], reader) {
		r.byTopic[topic] = append(r.byTopic[topic], reader)
	}
}

// shownTo names the readers of a topic that a principal may see, and counts the others. "" means that there is none.
func (r *topicReaders) shownTo(a requester, topic string) string {
	var names []string
	for _, reader := range r.byTopic[topic] {
		if len(names) < maxProblems && a.may(access.Describe, access.Resource{Kind: access.Group, Name: reader.name}) {
			names = append(names, reader.kind+" "+reader.name)
		}
	}
	if more := len(r.byTopic[topic]) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d not shown", more))
	}
	if r.partial {
		names = append(names, "not all could be listed")
	}
	return strings.Join(names, ", ")
}

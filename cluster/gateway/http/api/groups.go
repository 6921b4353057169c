package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

type listedGroup struct {
	Name    string `json:"name"`
	State   string `json:"state"`
	Type    string `json:"type"`
	Members int    `json:"members"`
	Kind    string `json:"kind"`
}

type shownGroup struct {
	broker.GroupReport
	Lag     int64         `json:"lag"`
	Offsets []shownOffset `json:"offsets"`
}

// shownOffset has -1 for a value that is absent or unknown.
type shownOffset struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Committed record.Offset    `json:"committed"`
	End       record.Offset    `json:"end"`
	Lag       int64            `json:"lag"`
	Member    string           `json:"member"`
	Error     string           `json:"error,omitempty"`
	*shareCounts
}

func (c call) groups() ([]broker.ListedGroup, error) {
	type answer struct {
		groups []broker.ListedGroup
		err    error
	}
	a, err := broker.Await(c.Context(), func(done func(answer)) {
		c.Port.ListGroups(c.Who, c.Now().Add(lookupTimeout), func(g []broker.ListedGroup, err error) { done(answer{g, err}) })
	})
	return a.groups, cmp.Or(err, a.err)
}

func (c call) listGroups() error {
	listed, err := c.groups()
	if err != nil {
		return err
	}
	groups := []listedGroup{}
	for _, g := range listed {
		groups = append(groups, listedGroup{g.Name, g.State.String(), g.ProtocolType, g.Members, g.Kind.String()})
	}
	return c.JSON(http.StatusOK, map[string]any{"groups": groups})
}

func (c call) inspect(name string) (broker.GroupReport, error) {
	ctx, cancel := context.WithTimeout(c.Context(), lookupTimeout)
	defer cancel()
	return c.Port.InspectGroup(ctx, c.Who, name)
}

func (c call) committed(name string) (map[broker.PartitionName]broker.CommitOffset, error) {
	a, err := broker.Await(c.Context(), func(done func(broker.Committed)) {
		c.Port.Committed(broker.CommittedQuery{Who: c.Who, Group: name, Deadline: c.Now().Add(lookupTimeout)}, done)
	})
	all := map[broker.PartitionName]broker.CommitOffset{}
	for _, o := range a.Offsets {
		if o.Offset >= 0 {
			all[broker.PartitionName{Topic: o.Topic, Partition: o.Partition}] = o
		}
	}
	return all, cmp.Or(err, a.Err)
}

func ascending[V any](byPartition map[broker.PartitionName]V) []broker.PartitionName {
	return slices.SortedFunc(maps.Keys(byPartition), func(a, b broker.PartitionName) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// showGroup reports the partitions that have a committed offset or a consumer. Without a committed offset, all records count as
// lag.
func (c call) showGroup() error {
	report, err := c.inspect(c.PathValue("group"))
	if err != nil {
		return err
	}
	if isShare(report) {
		return c.showShareGroup(report)
	}
	committed, err := c.committed(report.Name)
	if err != nil {
		return err
	}
	readers := map[broker.PartitionName]string{}
	for p := range committed {
		readers[p] = ""
	}
	for _, a := range report.Assignments {
		for topic, numbers := range a.Partitions {
			if !c.Port.Operations(c.Who, topicNamed(topic)).Has(access.Describe) {
				continue
			}
			for _, n := range numbers {
				readers[broker.PartitionName{Topic: topic, Partition: record.Partition(n)}] = a.Member
			}
		}
	}
	partitions := ascending(readers)
	held, err := c.extents(partitions, false)
	if err != nil {
		return err
	}
	g := shownGroup{GroupReport: report, Offsets: []shownOffset{}}
	for i, p := range partitions {
		o := shownOffset{Topic: p.Topic, Partition: p.Partition, Committed: -1, End: -1, Lag: -1, Member: readers[p]}
		if at, ok := committed[p]; ok {
			o.Committed = at.Offset
		}
		if held[i].err == nil {
			o.End, o.Lag = held[i].end, seek.Lag(o.Committed, held[i].start, held[i].end)
			g.Lag += o.Lag
		}
		g.Offsets = append(g.Offsets, o)
	}
	return c.JSON(http.StatusOK, g)
}

func (c call) deleteGroup() error {
	if err := c.checkNoState(c.PathValue("group")); err != nil {
		return err
	}
	err := only(c.Context(), func(done func([]error)) {
		c.Port.DeleteGroups(c.Who, []string{c.PathValue("group")}, c.by(), done)
	}, func(err error) error { return err })
	if err != nil {
		return err
	}
	return c.Done()
}

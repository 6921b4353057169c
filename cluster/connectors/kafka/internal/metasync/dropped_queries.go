package metasync

// To drop or replace a SQL query deletes its changelogs, its repartition topics and its group, which is routine. The copies of those
// topics are of no use without the query, so they are deleted too. After an accident they may be all that is left, so they stay unless:
//
//	the other cluster has all the mirror's other topics   it has not come back empty or restored, and is not half started
//	the query's group has no offsets there                the query is gone, and not just its topic
//	a task has committed the group's copied offsets       the topic is not just named like a query's; an empty copy needs no such proof
//
// A copy that stays is stopped, as that of any deleted topic. A query resumes a group only if all its internal topics are here.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
)

// droppedTime is how long a topic must be gone, so that a deletion of many topics reaches others too.
const droppedTime = time.Second

// dropQueryTopics follows survey. It leaves topics alone that a promotion or source.topics names.
func (p *pass) dropQueryTopics(ctx context.Context) error {
	if len(p.named)+len(p.env.Listed) > 0 {
		return nil
	}
	var gone, others []mirror.Topic
	for _, t := range p.env.Target.Logs.Topics() {
		_, listed := p.there[t.Name]
		switch {
		case !p.env.HasTopic(t.Name):
		case !site.IsOfQuery(t.Name):
			others = append(others, t)
		case t.Mirrored() && !listed:
			gone = append(gone, t)
		}
	}
	if len(others) == 0 || slices.ContainsFunc(others, func(t mirror.Topic) bool { return p.verdicts[t.Name] != follow }) {
		return nil
	}
	gone, err := p.goneThere(ctx, p.ofDroppedQueries(ctx, gone), others)
	if err != nil || len(gone) == 0 {
		return err
	}
	if err := backoff.Sleep(ctx, droppedTime); err != nil {
		return err
	}
	gone, err = p.goneThere(ctx, gone, others)
	for _, t := range gone {
		if err := p.env.Target.Logs.Drop(ctx, t); err != nil && !errors.Is(err, mirror.ErrNotMirrored) {
			p.issues.add(issue{kind: kindTopic, what: fmt.Sprintf("its query is dropped, and it cannot be deleted here (%v)", err)}, t.Name)
			continue
		}
		p.env.Task.Logger.Info("internal topic of a query is deleted, as in the other cluster", "topic", t.Name)
	}
	return err
}

// ofDroppedQueries returns the topics whose groups are those of queries, and are gone in the other cluster.
func (p *pass) ofDroppedQueries(ctx context.Context, topics []mirror.Topic) (dropped []mirror.Topic) {
	byGroup := map[string][]mirror.Topic{}
	var names []string
	var there []sourceGroup
	for _, t := range topics {
		name := site.QueryGroup(t.Name)
		if byGroup[name] == nil {
			names, there = append(names, name), append(there, sourceGroup{name: name})
		}
		byGroup[name] = append(byGroup[name], t)
	}
	if len(names) == 0 {
		return nil
	}
	readOffsets(ctx, p.env.Source, there, p.followed, false)
	for i, here := range p.env.Target.Groups.Describe(ctx, names) {
		if there[i].err != nil || len(there[i].offsets) > 0 {
			continue
		}
		isQuery := isOfTasks(here)
		for _, t := range byGroup[names[i]] {
			if isQuery || p.isUnwritten(ctx, t) {
				dropped = append(dropped, t)
			}
		}
	}
	return dropped
}

func (p *pass) isUnwritten(ctx context.Context, t mirror.Topic) bool {
	parts := make([]mirror.Partition, t.Partitions)
	for i := range parts {
		parts[i] = t.Partition(i)
	}
	return !slices.ContainsFunc(p.env.Target.Logs.Ranges(ctx, parts), func(r mirror.Range) bool { return r.Err != nil || r.End > 0 })
}

// goneThere returns the topics whose originals are deleted, or none if one of the others has changed too. It asks by name, since a
// listing of all omits the denied ones.
func (p *pass) goneThere(ctx context.Context, topics, others []mirror.Topic) ([]mirror.Topic, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	var names []string
	for _, t := range slices.Concat(topics, others) {
		names = append(names, t.Name)
	}
	listing, err := site.ListTopics(ctx, p.env.Source, names)
	if err != nil {
		return nil, err
	}
	hasChanged := func(t mirror.Topic) bool {
		return listing.Topics[t.Name].Err != nil || !isCopyOf(t, listing.Topics[t.Name])
	}
	if listing.ClusterID != p.clusterID || slices.ContainsFunc(others, hasChanged) {
		return nil, nil
	}
	return slices.DeleteFunc(topics, func(t mirror.Topic) bool { return !listing.Topics[t.Name].Missing() }), nil
}

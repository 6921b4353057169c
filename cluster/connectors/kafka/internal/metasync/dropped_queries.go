package metasync

// To drop or replace a SQL query deletes its changelogs and repartition topics, which is routine. Their copies are of no use without the
// query, so they are deleted too. A query resumes a group only if all its internal topics are here, so it cannot resume a part of them.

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

// droppedTime is how long a topic must be gone. A node that has just started may know none.
const droppedTime = time.Second

// dropQueryTopics follows survey. It leaves topics alone that a promotion or source.topics names.
func (p *pass) dropQueryTopics(ctx context.Context) error {
	if len(p.named)+len(p.env.Listed) > 0 {
		return nil
	}
	gone := slices.DeleteFunc(p.env.Target.Logs.Topics(), func(t mirror.Topic) bool {
		return !t.Mirrored() || !site.IsOfQuery(t.Name) || !p.env.HasTopic(t.Name) || p.verdicts[t.Name] == follow
	})
	gone, err := p.goneThere(ctx, gone)
	if err != nil || len(gone) == 0 {
		return err
	}
	if err := backoff.Sleep(ctx, droppedTime); err != nil {
		return err
	}
	gone, err = p.goneThere(ctx, gone)
	for _, t := range gone {
		if err := p.env.Target.Logs.Drop(ctx, t); err != nil && !errors.Is(err, mirror.ErrNotMirrored) {
			p.issues.add(issue{kind: kindTopic, what: fmt.Sprintf("its query is dropped, and it cannot be deleted here (%v)", err)}, t.Name)
			continue
		}
		p.env.Task.Logger.Info("internal topic of a query is deleted, as in the other cluster", "topic", t.Name)
		if p.verdicts[t.Name] == replaced {
			p.verdicts[t.Name] = create
			p.issues.remove(replacement, t.Name)
		}
	}
	return err
}

// goneThere returns the topics whose originals are deleted or recreated. It asks by name, since a listing of all omits the denied ones.
func (p *pass) goneThere(ctx context.Context, topics []mirror.Topic) ([]mirror.Topic, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	listing, err := site.ListTopics(ctx, p.env.Source, names)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(topics, func(t mirror.Topic) bool {
		there := listing.Topics[t.Name]
		return listing.ClusterID != t.Origin.Cluster || !there.Missing() && !there.Replaces(t.Origin.Topic)
	}), nil
}

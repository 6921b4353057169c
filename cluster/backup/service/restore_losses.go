package service

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// recordLosses records what the topic will lack, before it serves. A restore with another plan replaces the topic, which ends them.
func (r *topicRestore) recordLosses(ctx context.Context, topic *placement.Topic) error {
	losses := r.plan.LossesOf(r.original.Name, topic.ID)
	if topic.ID != r.original.ID { // otherwise its losses, queues and offsets are from the restore of the cluster
		for _, l := range meta.Losses(r.plan.Manifest.Table) { // the backup has the same holes
			if l.Topic == r.original.ID {
				l.Topic, l.Number, l.Dropped = topic.ID, 0, nil
				losses = append(losses, l)
			}
		}
		for _, internal := range []string{config.OffsetsTopic, config.QueuesTopic} {
			for _, l := range r.plan.LossesOf(internal, topic.ID) {
				l.In = internal
				losses = append(losses, l)
			}
		}
		if r.withheld.Withheld && len(r.applications()) > 0 {
			l := r.plan.LossOf(topic.ID, meta.AllPartitions)
			l.In, l.Detail = config.OffsetsTopic, "the withheld topic was replaced: run `millstream app reset` for each application that reads it, "+
				"and drop and create each such SQL query"
			losses = append(losses, l)
		}
	}
	foreign := r.withheld.Backup != r.plan.Manifest.ID || r.original.Name != topic.Name
	if foreign && r.original.Name == topic.Name { // it goes back in time, and its producers do not
		losses = append(losses, r.plan.LaterLosses(topic.Name, topic.ID)...)
	}
	if r.withheld.Withheld && foreign && archive.OfApplication(topic.Name) {
		l := r.plan.LossOf(topic.ID, meta.AllPartitions)
		l.Detail = "it was filled from another backup or topic"
		losses = append(losses, l)
	}
	err := patiently(ctx, func(ctx context.Context) error { return meta.RecordLosses(ctx, r.Cluster.Table, r.Define, losses) })
	if errors.Is(err, fault.UnsupportedVersion) {
		return r.KeepLosses(losses)
	}
	return err
}

// acknowledgeWithheld follows the restore of a withheld topic, which may have deleted it to replace it.
func (r *topicRestore) acknowledgeWithheld(ctx context.Context) {
	filled := func(l meta.Loss) bool {
		return r.withheld.Withheld && l.Cause == meta.LostWithheld && l.Name == r.options.As
	}
	if err := r.Define(ctx, meta.AcknowledgeLosses(r.Cluster.Table(), filled)); err != nil {
		r.Logger.Warn("health may report a restored topic as deleted", "topic", r.options.As, "err", err)
	}
}

package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Download writes the logs of one node's replicas from a backup. With equal ClusterID and NowMs, all nodes get equal logs.
type Download struct {
	Store    objectstore.Store
	Manifest *Manifest
	Logs     state.LogStore
	Remote   objectstore.Store // of tiered storage; nil without one
	Transfer *Transfer

	Node      record.MemberID
	ClusterID string
	NowMs     int64 // retention counts from here

	Aborted atomic.Int64 // open transactions, once for each of their partitions
}

// Jobs returns a job for each replica that the node has of a topic, which is called original in the backup. The replicas must
// never have run. newMachine is nil for a plain topic.
func (d *Download) Jobs(original string, topic *placement.Topic, newMachine func() partition.Machine) (jobs []Job) {
	for n, l := range d.Manifest.Topics[original] {
		c := partition.RebuildConfig{Start: l.Start, NowMs: d.NowMs}
		for _, r := range topic.Partitions[n].Replicas {
			if c.Voters = append(c.Voters, r.ID); r.Member == d.Node {
				c.Replica = r.ID
			}
		}
		if c.Replica == 0 {
			continue
		}
		for _, e := range l.Epochs {
			c.Epochs = append(c.Epochs, segment.EpochStart(e))
		}
		jobs = append(jobs, func(ctx context.Context) error {
			if newMachine != nil {
				c.Machine = newMachine()
			}
			if err := d.rebuild(ctx, PartitionOf(d.Manifest.Table.Topics[original], n), l, topic, c); err != nil {
				return fmt.Errorf("restore %s/%d: %w", original, n, err)
			}
			return nil
		})
	}
	return jobs
}

func (d *Download) rebuild(
	ctx context.Context, from record.TopicPartition, l Log, topic *placement.Topic, c partition.RebuildConfig,
) error {
	var rows []state.Row
	remote := slices.DeleteFunc(slices.Clone(l.Segments), func(s Segment) bool { return !s.Tiered || topic.Config.Tiering == nil })
	if len(remote) > 0 {
		list, err := d.copyTiered(ctx, from, PartitionOf(topic, int(from.Partition)), l.Start, remote)
		if err != nil {
			return err
		}
		c.Start, rows = list.End(), []state.Row{partition.RemoteRow(list)}
	}
	log := partition.NewRebuild(c)
	write := func(w state.Write) error {
		done := make(chan error, 1)
		d.Logs.Append(topic.Config.Class(), w, func(err error) { done <- err })
		return <-done
	}
	for _, s := range l.Segments[len(remote):] {
		err := readSegment(ctx, d.Store, s.Ref(from), d.Transfer, func(batches []byte) error {
			if err := log.Add(batches); err != nil {
				return objectstore.Damaged(d.Store.URL(s.Ref(from).Key), err.Error())
			}
			if w := log.Take(); len(w.Entries) > 0 {
				return write(w)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	d.Aborted.Add(int64(log.End(l.End, l.LastEpoch()+meta.TermGap, l.Commit)))
	if groups, ok := c.Machine.(*group.Machine); ok {
		for _, batch := range groups.Renewals(d.NowMs) {
			log.Append(batch)
		}
	}
	last := log.Finish()
	last.Carried = append(last.Carried, rows...)
	return write(last)
}

// copyTiered copies segments to the new cluster's prefix. Each replica makes sure of all of them, since it cannot know whether the
// other nodes finish their restores.
func (d *Download) copyTiered(ctx context.Context, from, to record.TopicPartition, start record.Offset, segments []Segment) (
	*tiered.List, error,
) {
	if d.Remote == nil {
		return nil, fault.New(fault.InvalidConfig, "the topic is tiered, and node %d has no object store", d.Node).WithHint(tieredHint)
	}
	var copies []tiered.Segment
	for _, s := range segments {
		reader, err := segmentfile.Open(ctx, d.Store, s.Ref(from))
		if err != nil {
			return nil, err
		}
		copied := tiered.Segment{
			Name: tiered.Name{Dir: tiered.PartitionDir(d.ClusterID, to), Base: s.From, ID: s.ID}, End: s.To,
			Size: s.Size, FooterSize: reader.Ref("").FooterSize, MaxTimestampMs: reader.MaxTimestampMs(), AppendTimeMs: d.NowMs,
		}
		if _, err = d.Remote.Stat(ctx, copied.Key()); errors.Is(err, objectstore.ErrNotFound) {
			// A server-side copy would pass damage on unnoticed.
			if err = readSegment(ctx, d.Store, s.Ref(from), d.Transfer, func([]byte) error { return nil }); err == nil {
				err = d.Remote.Copy(ctx, copied.Key(), d.Store, s.Ref(from).Key)
			}
		}
		if err != nil {
			return nil, err
		}
		copies = append(copies, copied)
	}
	return tiered.Restored(start, copies, func(key string, page []byte) error { return objectstore.PutBytes(ctx, d.Remote, key, page) })
}

package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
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

// Download writes the logs of one node's replicas from a backup. With equal ClusterID, NowMs and Gaps, all nodes get equal logs.
type Download struct {
	Store    objectstore.Store
	Manifest *Manifest
	Logs     state.LogStore
	Remote   objectstore.Store // of tiered storage; nil without one
	Transfer *Transfer

	Node      record.MemberID
	ClusterID string
	NowMs     int64                   // retention counts from here
	Gaps      map[string]map[int]Gaps // by the topic's name in the backup, and partition

	Aborted atomic.Int64 // open transactions, once for each of their partitions
}

// Jobs returns a job for each replica that the node has of a topic, which is called original in the backup. The replicas must
// never have run. They keep what an interrupted, equal Download has written. newMachine is nil for a plain topic.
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
		jobs = append(jobs, func(ctx context.Context) error {
			own := c // the job outlives its run, and must not keep the machine
			if newMachine != nil {
				own.Machine = newMachine()
			}
			if err := d.writeReplica(ctx, d.reader(original, n), topic, own); err != nil {
				return withRemedy(fmt.Errorf("restore %s/%d: %w", original, n, err))
			}
			return nil
		})
	}
	return jobs
}

func (d *Download) reader(topic string, n int) *logReader {
	return &logReader{
		Log: d.Manifest.Topics[topic][n], store: d.Store, transfer: d.Transfer,
		partition: PartitionOf(d.Manifest.Table.Topics[topic], n), gaps: d.Gaps[topic][n],
	}
}

func (d *Download) writeReplica(ctx context.Context, r *logReader, topic *placement.Topic, c partition.RebuildConfig) error {
	written, rows, err := d.Logs.Load(c.Replica)
	if err == nil {
		err = d.checkWritten(ctx, c.Replica, written, r.End)
	}
	if err != nil || len(rows) > 0 { // only the last write has rows
		return err
	}
	remote := slices.DeleteFunc(slices.Clone(r.Segments), func(s Segment) bool { return !s.Tiered || topic.Config.Tiering == nil })
	if len(remote) > 0 {
		list, err := d.copyTiered(ctx, r, PartitionOf(topic, int(r.partition.Partition)), remote)
		if err != nil {
			return err
		}
		c.Start, rows = list.End(), []state.Row{partition.RemoteRow(list)}
	}
	write := func(w state.Write) error {
		if w.Entries = slices.DeleteFunc(w.Entries, func(e state.Entry) bool { return e.Index <= written.Last }); len(w.Entries) == 0 {
			return nil
		}
		done := make(chan error, 1)
		d.Logs.Append(topic.Config.Class(), w, func(err error) { done <- err })
		return <-done
	}
	log, aborted, err := r.rebuild(ctx, c, r.Segments[len(remote):], write)
	if err != nil {
		return err
	}
	d.Aborted.Add(int64(aborted))
	if groups, ok := c.Machine.(*group.Machine); ok {
		for _, batch := range groups.Renewals(d.NowMs) {
			log.Append(batch)
		}
	}
	last := log.Finish() // it has at least the first entry of the new term
	last.Carried = append(last.Carried, rows...)
	return write(last)
}

// checkWritten verifies what an interrupted restore has left of a log, and counts the aborts that it has added after the end.
func (d *Download) checkWritten(ctx context.Context, replica record.ReplicaID, tail state.Tail, end record.Offset) error {
	count := func(b record.Batch) {
		if b.Control() {
			if m, err := b.Marker(); err == nil && !m.Commit {
				d.Aborted.Add(1)
			}
		}
	}
	for index := max(tail.First, 1); index <= tail.Last && ctx.Err() == nil; {
		entries, err := d.Logs.Entries(replica, index, min(index+readEntries, tail.Last+1), readBytes, nil)
		for _, e := range entries {
			if index = e.Through() + 1; err == nil && e.Type == state.EntryRecords && e.Base >= end {
				err = eachBatch(e.Payload(), count)
			}
		}
		if err != nil {
			return fault.New(fault.StorageError, "read the log of the interrupted restore: %w", err).
				WithHint("delete the half-restored topic or data directory, and run the restore again")
		}
	}
	return ctx.Err()
}

// rebuild adds segments to a new log and ends it. The caller finishes it.
func (r *logReader) rebuild(ctx context.Context, c partition.RebuildConfig, segments []Segment, write func(state.Write) error) (
	_ *partition.Rebuild, aborted int, _ error,
) {
	for _, e := range r.Epochs {
		c.Epochs = append(c.Epochs, segment.EpochStart(e))
	}
	log := partition.NewRebuild(c)
	for _, s := range segments {
		err := r.read(ctx, s, func(batches []byte) error {
			if err := log.Add(batches); err != nil {
				return objectstore.Damaged(r.store.URL(s.Ref(r.partition).Key), err.Error())
			}
			return write(log.Take())
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return log, log.End(r.End, r.LastEpoch()+meta.TermGap, r.Commit), nil
}

// copyTiered copies segments to the new cluster's prefix. Each replica makes sure of all of them, since it cannot know whether the
// other nodes finish their restores.
func (d *Download) copyTiered(ctx context.Context, r *logReader, to record.TopicPartition, segments []Segment) (*tiered.List, error) {
	if d.Remote == nil {
		return nil, fault.New(fault.InvalidConfig, "the topic is tiered, and node %d has no object store", d.Node).WithHint(tieredHint)
	}
	var copies []tiered.Segment
	for _, s := range segments {
		name, store := tiered.Name{Dir: tiered.PartitionDir(d.ClusterID, to), Base: s.From, ID: s.ID}, d.copySegment
		if r.gaps.overlap(s.From, s.To) {
			sum := sha256.Sum256(fmt.Append(nil, s.ID, r.gaps)) // an id stands for one content
			name.ID, store = segmentfile.ID(sum[:]), d.rewriteSegment
		}
		copied := tiered.Segment{Name: name, End: s.To, AppendTimeMs: d.NowMs}
		footer, err := store(ctx, r, s, copied)
		if err != nil {
			return nil, err
		}
		copied.Size, copied.FooterSize, copied.MaxTimestampMs = footer.Ref("").Size, footer.Ref("").FooterSize, footer.MaxTimestampMs()
		copies = append(copies, copied)
	}
	return tiered.Restored(r.Start, copies, func(key string, page []byte) error {
		return d.createRemote(ctx, key, int64(len(page)), func() error { return objectstore.PutBytes(ctx, d.Remote, key, page) })
	})
}

// copySegment verifies a segment and has the server copy it, or else uploads the very bytes that it has verified.
func (d *Download) copySegment(ctx context.Context, r *logReader, s Segment, to tiered.Segment) (*segmentfile.Footer, error) {
	file, err := r.open(ctx, s)
	if err != nil {
		return nil, err
	}
	fill := func(w *segmentfile.Writer) (segmentfile.Description, error) {
		chunks := file.Chunks // the copy keeps them, and so its footer
		return file.Description, r.read(ctx, s, func(batches []byte) error {
			var failed error
			err := eachBatch(batches, func(b record.Batch) {
				if w.ChunkBytes = math.MaxInt; len(chunks) > 0 && chunks[0].Position == w.Size() {
					w.ChunkBytes, chunks = 0, chunks[1:]
				}
				failed = w.Append(b) // a Writer repeats its first error
			})
			return cmp.Or(failed, err)
		})
	}
	return file.Footer, d.createRemote(ctx, to.Key(), s.Size, func() error {
		if !d.Transfer.streams.Load() {
			if err := r.read(ctx, s, func([]byte) error { return nil }); err != nil {
				return err
			}
			if tried, err := d.Transfer.copyOnServer(ctx, d.Remote, d.Store, to.Key(), s.Ref(r.partition).Key); tried {
				return err
			}
		}
		_, err := segmentfile.Put(ctx, d.Remote, to.Key(), fill)
		return err
	})
}

// rewriteSegment stores a segment without its gaps. It streams the segment twice, first to learn the footer.
func (d *Download) rewriteSegment(ctx context.Context, r *logReader, s Segment, to tiered.Segment) (footer *segmentfile.Footer, _ error) {
	description := segmentfile.Description{Partition: r.partition, From: s.From, To: s.To}
	if !r.gaps.cover(s.From, s.To) {
		file, err := r.open(ctx, s)
		if err != nil {
			return nil, err
		}
		description = file.Description
	}
	description.ID = to.ID
	write := func(out io.Writer) (*segmentfile.Footer, error) {
		w := segmentfile.NewWriter(out)
		if err := r.read(ctx, s, w.Append); err != nil {
			return nil, err
		}
		return w.Finish(description)
	}
	footer, err := write(io.Discard)
	if err != nil {
		return nil, err
	}
	return footer, d.createRemote(ctx, to.Key(), footer.Ref("").Size, func() error {
		return d.Remote.Put(ctx, to.Key(), func(out io.Writer) error {
			_, err := write(out)
			return err
		})
	})
}

// createRemote stores an object unless it exists. Another node may come first, and the bucket may forbid overwriting.
func (d *Download) createRemote(ctx context.Context, key string, size int64, put func() error) error {
	exists := func() (bool, error) {
		o, err := d.Remote.Stat(ctx, key)
		if errors.Is(err, objectstore.ErrNotFound) {
			return false, nil
		}
		return err == nil && o.Size == size && !o.Archived, err
	}
	return d.Transfer.Retry(ctx, func() error {
		if ok, err := exists(); ok || err != nil {
			return err
		}
		failed := put()
		if errors.Is(failed, objectstore.ErrDenied) {
			if ok, err := exists(); ok || err != nil {
				return err
			}
		}
		return failed
	})
}

package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

var pollBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 250 * time.Millisecond}

// uploadedLog is what this process has last uploaded of a log. It only saves reading: a restarted node or another leader finds the
// same segments by their hashes.
type uploadedLog struct {
	revision partition.Revision
	segments []archive.Segment
}

// upload copies the logs that this node has cut, and then writes its part of the manifest.
func (s *session) upload(ctx context.Context, q uploadRequest) error {
	if _, err := s.store.Stat(ctx, q.Lease); errors.Is(err, objectstore.ErrNotFound) {
		return fault.New(fault.InvalidConfig, "it does not see what another node has written to %s", s.store.URL("")).
			WithHint("all nodes must share the location: use S3, or a network file system")
	} else if err != nil {
		return err
	}
	pins, mine := s.confirmed()
	stored, suspect, err := archive.Stored(ctx, s.store, func(tp record.TopicPartition) bool { return mine[tp] })
	if err != nil {
		return err
	}
	share := part{Logs: make([]partLog, len(pins))}
	var jobs []archive.Job
	for i, p := range pins {
		share.Logs[i] = partLog{Partition: p.Partition(), Log: archive.EmptyLog(p.cut)}
		if p.snapshotOnly() {
			p.actor.Tell(partition.Query{Question: partition.EndCut{ID: s.id}})
			if err := share.addSnapshot(p); err != nil {
				return err
			}
			continue
		}
		if archive.Excludes(q.Exclude, p.Topic().Name) {
			p.actor.Tell(partition.Query{Question: partition.EndCut{ID: s.id}})
			share.Logs[i].Log, share.Logs[i].Missing = p.excluded()
			continue
		}
		jobs = append(jobs, func(ctx context.Context) (err error) {
			u := &archive.Upload{
				Store: s.store, Logs: s.Logs, Remote: s.Remote, Transfer: s.transfer, Partition: p.Partition(), Cut: p.cut,
				Stored: stored[p.Partition()], Suspect: suspect, Full: q.Full, SkipDamage: q.SkipDamage && !config.Reserved(p.Topic().Name),
				OnRemoteDamage: func(at record.Offset) { s.ScrubNext(p.Partition(), at) },
			}
			if p.readOnly != nil {
				share.Logs[i].Log, share.Logs[i].Missing, err = p.uploadReadOnly(ctx, u)
			} else {
				share.Logs[i].Log, err = s.uploadLog(ctx, p, u)
			}
			if err != nil {
				return fmt.Errorf("copy %s: %w", p.Name(), err)
			}
			return nil
		})
	}
	if err := s.transfer.Run(ctx, jobs); err != nil {
		return err
	}
	object, err := archive.Encode(share)
	if err != nil {
		return err
	}
	return archive.PutOnce(ctx, s.store, archive.PartKey(s.id, s.Self), object)
}

// confirmed returns the logs to upload, and forgets the uploads of all others. Compacted logs are first, because they grow while
// they are pinned.
func (s *session) confirmed() (pins []*pin, partitions map[record.TopicPartition]bool) {
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	var compacted []*pin
	partitions = map[record.TopicPartition]bool{}
	for _, p := range s.pins {
		switch {
		case p.cut == nil:
			continue
		case p.Topic() != nil && p.Topic().Config.Compact:
			compacted = append(compacted, p)
		default:
			pins = append(pins, p)
		}
		partitions[p.Partition()] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.uploaded, func(tp record.TopicPartition, _ uploadedLog) bool { return !partitions[tp] })
	return slices.Concat(compacted, pins), partitions
}

// addSnapshot takes what a restore needs of the metadata, or of the transaction coordinators.
func (share *part) addSnapshot(p *pin) error {
	if p.Topic() == nil {
		share.Metadata = p.cut.Machine
		return nil
	}
	machine := txn.New()
	if err := machine.Restore(p.cut.Machine); err != nil {
		return err
	}
	for _, row := range machine.Query(txn.List{}).([]txn.Row) {
		if row.State != txn.PrepareCommit {
			continue
		}
		for _, at := range row.Partitions {
			share.Commits = append(share.Commits, decidedCommit{Topic: at.Topic, Partition: at.Partition, Producer: row.Producer.ID})
		}
	}
	return nil
}

func (s *session) uploadLog(ctx context.Context, p *pin, u *archive.Upload) (archive.Log, error) {
	ask := func(question any) (partition.CutState, error) {
		return await(ctx, func(done func(partition.CutState, error)) {
			broker.QueryMachine(p.actor, question, s.Deadline(ctx), done)
		})
	}
	var pinned partition.CutState
	err := backoff.Retry(ctx, pollBackoff, func() (retry bool, err error) {
		pinned, err = ask(partition.CheckCut{ID: s.id})
		return pinned.Rewriting, err
	})
	if err != nil {
		return archive.Log{}, err
	}
	s.mu.Lock()
	if last := s.uploaded[u.Partition]; last.revision == pinned.Revision {
		u.Unchanged = last.segments
	}
	s.mu.Unlock()
	log, err := u.Run(ctx)
	if err == nil {
		_, err = ask(partition.EndCut{ID: s.id})
	}
	if err != nil {
		return archive.Log{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uploaded[u.Partition] = uploadedLog{revision: pinned.Revision, segments: log.Segments}
	return log, nil
}

// minFreeBytes is the free disk space below which pins must not keep deleted records.
const minFreeBytes = 64 << 20

// checkRoom fails the attempt before its pins make the node reject writes.
func (s *session) checkRoom() error {
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	if s.Logs.Free() >= minFreeBytes {
		return nil
	}
	for _, p := range s.pins {
		if v := p.View(); v != nil && v.Pinned && p.cut != nil && v.LogStart > p.cut.View.LogStart {
			return fault.New(fault.DiskFull, "the disk has no room to keep deleted records of %s for the backup", p.Name()).
				WithHint("free some space, or raise the backup's rate")
		}
	}
	return nil
}

package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// setAsideBackoff paces the attempts to copy a dropped replica.
var setAsideBackoff = backoff.Policy{Min: 10 * time.Second, Max: 10 * time.Minute}

// GiveUp makes a replica intact before it first starts as the survivor of a recovery in a term. At any later start it does nothing. If
// it fails, the replica stays damaged, and can be recovered again. It blocks on the disk. Error: context.Canceled after Stop.
func (s *Service) GiveUp(r broker.LocalReplica, recoveredIn uint64) error {
	log := Log{s.c.Store, r.ID()}
	if tail, _, err := log.Store.Load(log.ID); err != nil || tail.Term >= recoveredIn {
		return nil // the replica reports the error when it loads
	}
	if len(meta.UpgradeOf(s.c.Table()).Behind) > 0 && meta.KnowLosses(s.c.Table()) != nil { // a node of 0.3.0 may have run the command
		if err := s.keepGivenUp(r.Partition(), recoveredIn, Losses{{From: log.end(), Open: true}}); err != nil {
			s.loggerOf(r).Error("loss not saved: health warns of it only until the node stops", "err", err)
		}
	}
	s.mu.Lock()
	last := s.jobs[log.ID]
	delete(s.jobs, log.ID)
	s.mu.Unlock()
	if last != nil && last.finished() && last.intact() && time.Now().Before(last.validUntil) {
		return nil
	}
	folder := Folder(s.c.Dir, r.TopicName(), r.Partition().Partition, log.ID)
	keep := func(lost Losses) error { return s.keepGivenUp(r.Partition(), recoveredIn, lost) }
	switch result, err := (Pass{Log: log, GiveUpTo: folder, BeforeLoss: keep}).Run(s.ctx); {
	case s.ctx.Err() != nil:
		return s.ctx.Err()
	case err != nil:
		s.loggerOf(r).Error("damaged entries not given up: remove the cause, and run topic recover again", "err", err)
	case len(result.Lost) > 0:
		s.loggerOf(r).Error("recovery has given up damaged entries", "lost", result.Lost.String(), "set_aside", folder)
		s.c.Recheck(log.ID)
	}
	return nil
}

// KeepDropped returns the replicas that the store must keep although the table now does not name them, because a recovery has dropped
// them: some of stopped, and some that an earlier run has left. Call it with every table, and setAside once the store knows; that does
// not block. KeepDropped writes an empty file for each such replica.
func (s *Service) KeepDropped(old, now *placement.Table, stopped []placement.Hosted, first bool) (_ []record.ReplicaID, setAside func()) {
	s.noteClasses(old, now, first)
	folders, unmarked := map[record.ReplicaID]string{}, map[record.ReplicaID]bool{}
	keep := func(id record.ReplicaID, topic string, p record.Partition) {
		folders[id] = Folder(s.c.Dir, topic, p, id)
		unmarked[id] = save(folders[id], pendingName, nil) != nil // the copy reports the cause
	}
	if first {
		folders, s.unnamed = pendingIn(s.c.Dir), s.c.Store.Replicas()
		// The table may be older than the recovery, and then drops the replica again.
		for _, h := range placement.ReplicasOf(now, s.c.Self) {
			delete(folders, h.Replica)
		}
	}
	s.pruneUnnamed(now)
	var recorded map[record.ReplicaID]meta.Loss
	if len(stopped)+len(s.unnamed) > 0 {
		recorded = lossesByDropped(now)
	}
	for _, h := range stopped {
		if _, is := recorded[h.Replica]; is || hostedOf(h).looksDropped(now, meta.KnowLosses(old) != nil) {
			keep(h.Replica, h.Topic.Name, h.Partition.Partition)
		}
	}
	if first || !s.hostedStays(old, now) {
		for _, r := range s.trackHosted(now) {
			if folders[r.ID] == "" && !s.kept[r.ID] {
				keep(r.ID, now.ByID[r.Topic].Name, r.Partition)
			}
		}
	}
	s.unnamed = slices.DeleteFunc(s.unnamed, func(id record.ReplicaID) bool {
		l, is := recorded[id]
		if is && folders[id] == "" && !s.released(id) {
			keep(id, l.Name, l.Partition)
		}
		return is || folders[id] != ""
	})
	return slices.Sorted(maps.Keys(folders)), func() {
		for id, folder := range folders {
			s.kept[id] = true
			s.queueCopy(dropped{id: id, folder: folder, marked: !unmarked[id]})
		}
	}
}

// pruneUnnamed forgets the logs that are in use, and those that the store has given up after engine.Options.DeadAfter.
func (s *Service) pruneUnnamed(now *placement.Table) {
	if len(s.unnamed) == 0 {
		return
	}
	stored, running, named := s.c.Store.Replicas(), s.c.Replicas(), map[record.ReplicaID]bool{}
	for _, h := range placement.ReplicasOf(now, s.c.Self) {
		named[h.Replica] = true
	}
	s.unnamed = slices.DeleteFunc(s.unnamed, func(id record.ReplicaID) bool {
		_, has := slices.BinarySearch(stored, id)
		return !has || named[id] || running.ByID(id) != nil
	})
}

func lossesByDropped(t *placement.Table) map[record.ReplicaID]meta.Loss {
	losses := map[record.ReplicaID]meta.Loss{}
	for _, l := range meta.Losses(t) {
		for _, id := range l.Dropped {
			losses[id] = l
		}
	}
	return losses
}

// releasedName is an empty file in notesName. The store may show remains of a replica long after it was set aside.
func releasedName(id record.ReplicaID) string { return fmt.Sprintf("released-%d", id) }

func (s *Service) released(id record.ReplicaID) bool {
	_, err := os.Stat(filepath.Join(s.c.Dir, notesName, releasedName(id)))
	return err == nil
}

func lastRecovery(replicas []placement.Replica) (term uint64) {
	for _, r := range replicas {
		term = max(term, r.RecoveredIn)
	}
	return term
}

// dropped is a replica that waits to be set aside.
type dropped struct {
	id       record.ReplicaID
	folder   string
	marked   bool // its folder has had the file pendingName
	attempts int
}

func (s *Service) queueCopy(d dropped) {
	_ = s.copies.Submit(func() { s.copyDropped(d) }) // fails only at the end, and the next start resumes
}

// copyDropped sets a replica aside, and then lets the store delete it.
func (s *Service) copyDropped(d dropped) {
	log, mark := s.c.Logger.With("replica", uint64(d.id), "set_aside", d.folder), filepath.Join(d.folder, pendingName)
	if _, err := os.Stat(mark); d.marked && errors.Is(err, fs.ErrNotExist) {
		log.Warn("a replica that a recovery has dropped is deleted, because its folder was removed")
	} else if err := (Log{s.c.Store, d.id}).SetAside(s.ctx, d.folder, 0); err == nil {
		_ = os.Remove(mark) // otherwise the next start copies what is left
		log.Warn("a replica that a recovery has dropped is set aside")
	} else {
		if s.ctx.Err() == nil {
			log.Error("a replica that a recovery has dropped stays in the log store until it is set aside, or its folder is removed", "err", err)
			d.attempts++
			time.AfterFunc(setAsideBackoff.Delay(d.attempts), func() { s.queueCopy(d) })
		}
		return
	}
	_ = save(filepath.Join(s.c.Dir, notesName), releasedName(d.id), nil) // otherwise the next start copies what is left
	ids := []record.ReplicaID{d.id}
	s.c.Store.ChangeLive(nil, ids)
	s.c.Store.Ended(slices.Values(ids))
}

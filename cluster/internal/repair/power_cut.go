package repair

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
)

// With flush.policy=interval, a power cut takes acknowledged records without a trace in the store. So a marker file has the machine's
// boot id while the store is open. A start finds:
//
//	no marker                  a clean stop, or release 0.3.0
//	the present boot id        a killed process, whose writes the page cache has kept
//	another, or an empty one   a possible loss: NoteStart saves where the logs end, and RecordAccepted records that
//
// Every node writes the marker, because a topic may get the policy at any time.

const (
	runningName = "running"
	stoppedName = "stopped" // the marker after a clean stop, kept for a start on a full volume
)

// powerCut is what the store had after a power cut. Its keys are a stored format.
type powerCut struct {
	TimeMs int64                              `json:"time_ms"` // of the next start
	Ends   map[record.ReplicaID]record.Offset `json:"ends"`    // of the logs that end in state.ClassRelaxed
}

// NoteStart notes a power cut since the last start, and writes the marker. Call it before the store's first write. It blocks on the disk.
func (f *LossFile) NoteStart(store *engine.Store, now time.Time) error {
	folder := filepath.Join(f.dataDir, notesName)
	boot := bootID()
	was, err := os.ReadFile(filepath.Join(folder, runningName))
	sameBoot := len(boot) > 0 && slices.Equal(was, boot)
	if !sameBoot && !errors.Is(err, fs.ErrNotExist) {
		if err := f.notePowerCut(store, now); err != nil {
			return err // the old marker stays for the next start
		}
	}
	f.ownsMarker = true
	if sameBoot {
		return nil
	}
	return f.mark()
}

// bootID is empty where it is unknown.
func bootID() []byte {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return boot
}

func (f *LossFile) mark() error {
	folder := filepath.Join(f.dataDir, notesName)
	err := saveFrom(folder, runningName, func(w io.Writer) error { _, err := w.Write(bootID()); return err })
	if err != nil {
		err = markWithoutSpace(folder)
	}
	f.marked.note(err)
	return err
}

// retryMarker writes the marker if that has failed so far, but never after NoteStop.
func (f *LossFile) retryMarker() {
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.ownsMarker && f.marked.err() != nil {
		_ = f.mark() // FailedWrites reports it
	}
}

// markWithoutSpace brings the last marker back, or creates an empty one. Unless that has the present boot id, a kill counts as a power cut.
func markWithoutSpace(folder string) error {
	path := filepath.Join(folder, runningName)
	if os.Rename(filepath.Join(folder, stoppedName), path) != nil {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			return err
		}
	}
	return syncFolder(folder)
}

func (f *LossFile) notePowerCut(store *engine.Store, now time.Time) error {
	ends := map[record.ReplicaID]record.Offset{}
	for _, id := range store.Replicas() {
		if store.EndsRelaxed(id) {
			ends[id] = Log{store, id}.end()
		}
	}
	if len(ends) == 0 {
		return nil
	}
	return f.change(func(n *lossNotes) {
		for id, earlier := range n.PowerCut.Ends { // of an interrupted start
			if end, has := ends[id]; !has || earlier < end {
				ends[id] = earlier
			}
		}
		n.PowerCut = powerCut{TimeMs: now.UnixMilli(), Ends: ends}
	})
}

// NoteStop removes the marker once the store is closed, or empties it if the store has failed to sync. It accepts a nil LossFile, needs
// no free space, and blocks on the disk.
func (f *LossFile) NoteStop(synced bool) {
	if f == nil {
		return
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	if !f.ownsMarker {
		return
	}
	f.ownsMarker = false
	path := filepath.Join(f.dataDir, notesName, runningName)
	if !synced {
		_ = os.Truncate(path, 0) // otherwise only a reboot shows the loss
	} else if os.Rename(path, filepath.Join(filepath.Dir(path), stoppedName)) == nil || os.Remove(path) == nil {
		_ = syncFolder(filepath.Dir(path)) // a marker that stays causes a needless warning at worst
	}
}

// keepPowerCut replaces the note of a power cut with pending losses. It blocks on the disk.
func (s *Service) keepPowerCut() {
	cut, t := s.c.Losses.notes.Load().PowerCut, s.c.Table()
	if len(cut.Ends) == 0 {
		return
	}
	var losses []meta.Loss
	for _, h := range placement.ReplicasOf(t, s.c.Self) {
		_, p, _ := t.Partition(h.Partition)
		alone := slices.ContainsFunc([][]placement.Replica{p.Replicas, p.Next}, func(group []placement.Replica) bool {
			return len(group) == 1 && group[0].ID == h.Replica
		})
		if end, has := cut.Ends[h.Replica]; has && alone {
			losses = append(losses, meta.Loss{
				Topic: h.Topic.ID, Partition: h.Partition.Partition, Cause: meta.LostByPowerCut, TimeMs: cut.TimeMs,
				Ranges: []meta.LostRange{{From: end, To: meta.OpenEnd}},
				Detail: fmt.Sprintf("check its connectors too; node %d did not stop cleanly, and the topic had flush.policy=interval", s.c.Self),
			})
		}
	}
	if err := s.c.Losses.change(func(n *lossNotes) { n.add(t, losses); n.PowerCut = powerCut{} }); err != nil {
		s.c.Logger.Warn("note of a power cut not cleared: the next start may report the loss again", "err", err)
	}
}

package repair

import (
	"maps"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/engine"
)

// The LossFile has each storage class's progress as of some seconds ago or a clean stop, and a class that is behind it opens as damaged.
// For example, log/long is copied at group 40, the node stops at 70, and the copy is put back: groups 41 to 70 are lost.
//
// The numbers come from the sidecars, so no crash leaves them ahead of the log. An accepted loss continues after them, even
// that of a whole folder.

// progressInterval limits the writes before a crash that a copy can lack without a sign.
const progressInterval = 5 * time.Second

// Reached returns engine.Options.Reached for a data directory. It blocks on the disk.
func Reached(dataDir string) engine.Progress {
	f, err := OpenLossFile(dataDir)
	if err != nil {
		return nil // a start or a recovery reports it
	}
	return f.notes.Load().Reached
}

// NoteOpened saves the progress of a store that was opened with Reached. Call it before the first write. It blocks on the disk.
func (f *LossFile) NoteOpened(store *engine.Store) error {
	all, _ := store.Progress()
	return f.noteReached(all)
}

// NoteGrown saves the progress since NoteOpened. It skips classes with nothing but elections, so that intact files can be put back after
// a start on damaged ones. It blocks on the disk.
func (f *LossFile) NoteGrown(store *engine.Store) error {
	reached := engine.Progress{}
	_, grown := store.Progress()
	maps.Copy(reached, f.notes.Load().Reached)
	maps.Copy(reached, grown)
	return f.noteReached(reached)
}

func (f *LossFile) noteReached(p engine.Progress) error {
	if maps.Equal(p, f.notes.Load().Reached) && f.saved.err() == nil {
		return nil
	}
	return f.change(func(n *lossNotes) {
		for class, sequence := range n.Reached { // a stop may overtake followProgress
			p[class] = max(p[class], sequence)
		}
		n.Reached = p
	})
}

// progress is the sum over all classes. It never falls while the files stay in place.
func (f *LossFile) progress() (sum uint64) {
	for _, sequence := range f.notes.Load().Reached {
		sum += sequence
	}
	return sum
}

// followProgress saves the progress and renews the stamp until Stop, since a crash does neither. An idle node only repeats the writes
// that have failed.
func (s *Service) followProgress() {
	stamped, failed := s.c.Losses.progress(), false
	for backoff.Sleep(s.ctx, progressInterval) == nil {
		err := s.c.Losses.NoteGrown(s.c.Store)
		if err != nil && !failed {
			s.c.Logger.Warn("progress not noted: an older copy may go unnoticed after a crash", "err", err)
		}
		failed = err != nil
		now := s.c.Losses.progress()
		isCopySaved := s.c.Losses.saved.err() == nil && s.owesStamp.Swap(false)
		if outdated := now != stamped || s.stampWritten.err() != nil; isCopySaved || outdated && s.stamped.Load() {
			stamped = now
			s.renewStamp()
		}
		s.c.Losses.retryMarker()
	}
}

package repair

import (
	"maps"

	"github.com/millstream-io/millstream/state/engine"
)

// The LossFile has each storage class's progress as of the last start or clean stop, and a class that is behind it opens as damaged.
// For example, log/long is copied at group 40, the node stops at 70, and the copy is put back: groups 41 to 70 are lost.
//
// The numbers come from the sidecars, so no crash leaves them ahead of the log. An accepted loss continues after them, even
// that of a whole folder.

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

// NoteClosed saves the progress of a closed store. It skips classes with nothing but elections, so that intact files can be put back after
// a start on damaged ones. It blocks on the disk.
func (f *LossFile) NoteClosed(store *engine.Store) error {
	reached := engine.Progress{}
	_, grown := store.Progress()
	maps.Copy(reached, f.notes.Load().Reached)
	maps.Copy(reached, grown)
	return f.noteReached(reached)
}

func (f *LossFile) noteReached(p engine.Progress) error {
	if maps.Equal(p, f.notes.Load().Reached) && !f.unsaved.Load() {
		return nil
	}
	return f.change(func(n *lossNotes) { n.Reached = p })
}

package repair

// A node serves although it cannot write the files by which its next start would notice an older copy or a power cut. Health names each
// such file, and followProgress tries it again until that succeeds.

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors/tiering"
)

// lastWrite is the result of the last attempt to write a file. It is safe for concurrent use.
type lastWrite struct{ failure atomic.Pointer[error] }

// note reports whether err begins a series of failures.
func (w *lastWrite) note(err error) (began bool) {
	if err == nil {
		w.failure.Store(nil)
		return false
	}
	return w.failure.Swap(&err) == nil
}

// err leaves out a limit of the file system, which neither a retry nor the operator can change. The log has it.
func (w *lastWrite) err() error {
	if err := w.failure.Load(); err != nil && !errors.Is(*err, tiering.ErrNoStamps) {
		return *err
	}
	return nil
}

// FailedWrite is a file that a node cannot write, in the words of a health check. Its keys are wire format.
type FailedWrite struct {
	Says   string `json:"says"`
	Remedy string `json:"remedy"`
}

// FailedWrites lists the files whose last write has failed. It does not block.
func (s *Service) FailedWrites() (failed []FailedWrite) {
	const retried = "the node tries again every few seconds"
	notes := filepath.Join(s.c.Dir, notesName)
	for _, file := range []struct {
		last               *lastWrite
		path, risk, ending string
	}{
		{&s.c.Losses.saved, filepath.Join(notes, lossFileName), "an older copy of its log, or a pending loss, may go unnoticed", retried},
		{&s.c.Losses.marked, filepath.Join(notes, runningName), "a power cut may go unnoticed", retried},
		{&s.stampWritten, "its stamp in " + s.c.AnchorDir, "an older copy of its data directory may go unnoticed", retried},
		{&s.anchorOpened, "its anchor in " + s.c.AnchorDir, "a copy of its data directory may go unnoticed", "then restart the node"},
	} {
		if err := file.last.err(); err != nil {
			failed = append(failed, FailedWrite{
				Says:   fmt.Sprintf("node %d cannot write %s, so %s: %.300q", s.c.Self, file.path, file.risk, err),
				Remedy: "free space on that volume, or repair the folder and its permissions; " + file.ending,
			})
		}
	}
	return failed
}

//go:build node || integration

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Goal: the health of any node names a file that another cannot write, until that succeeds again without new records. Method: a folder
// takes the name of the file's temporary one.
func TestHealthNamesFailedWrites(t *testing.T) {
	withRecords(t, 3, func(w *trio) {
		for blocked, says := range map[string]string{"recovery/losses.json": "%s/recovery/losses.json", "tiering/stamp.json": "its stamp in %s"} {
			obstacle := filepath.Join(w.dirs[2], blocked+".partial")
			w.within(time.Minute, "the obstacle", func() (any, bool) { err := os.Mkdir(obstacle, 0o700); return err, err == nil })
			w.writeUncompressed(1)
			w.awaitHealth(1, 0, "node 2 cannot write "+fmt.Sprintf(says, w.dirs[2]))
			w.succeeds(os.Remove(obstacle))
			w.awaitNoFailedWrite()
		}
		w.stop(2)
		w.writeFile(2, "recovery/running.partial/obstacle", "")
		w.removeFolder(2, "recovery/stopped")
		w.succeeds(os.Symlink("missing/folder", filepath.Join(w.dirs[2], "recovery/running")))
		w.start(2)
		w.awaitHealth(1, 0, "a power cut may go unnoticed")
		w.removeFolder(2, "recovery/running.partial")
		w.awaitNoFailedWrite()
	})
}

func (w *trio) awaitNoFailedWrite() {
	w.t.Helper()
	w.within(time.Minute, "the end of the warning", func() (any, bool) {
		checks := fmt.Sprint(w.state(1).Checks)
		return checks, !strings.Contains(checks, "cannot write")
	})
}

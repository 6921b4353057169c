package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/millstream-io/millstream/state/interrupt"
)

// Badger writes each row to a log of its own, through the mapping of a file with holes. Where the volume has no block
// for a hole, the process ends. So the blocks are taken before the group is written, also for the rows that wait: a
// reader may put those into the index when another program has long filled the volume.

const (
	// rowLogStep is what is taken at a time: the largest folio of the page cache, which needs all its blocks at once.
	rowLogStep = 2 << 20
	// rowLogSlack is for the rows that wait, and for those that are only replaced.
	rowLogSlack = 256 << 10
	// rowLogBytes is the size that Badger gives to a log.
	rowLogBytes = 2 * memTableBytes
)

// rowLog follows the log that Badger writes to. But for the atomics, it belongs to who writes groups or has locked rowStore.mu.
type rowLog struct {
	number int          // of its file
	next   string       // the file that follows when the memtable is full
	taken  int64        // from the beginning of the file
	last   int64        // bytes of the last group, which may have begun the next file
	sent   atomic.Int64 // bytes in the file, at the most
	grown  atomic.Bool  // Badger has taken rows since the last look for next
}

func rowLogName(dir string, number int) string {
	return filepath.Join(dir, fmt.Sprintf("%05d.mem", number))
}

// find looks for the newest log in dir.
func (l *rowLog) find(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	l.number, l.taken = 0, 0
	for _, e := range entries {
		var number int
		if _, err := fmt.Sscanf(e.Name(), "%d.mem", &number); err == nil {
			l.number = max(l.number, number)
		}
	}
	l.next = rowLogName(dir, l.number+1)
	return nil
}

// left reports whether Badger may have gone on to another file. Most small groups send it no rows, and need not ask.
func (l *rowLog) left() bool {
	if l.next == "" {
		return true
	}
	if !l.grown.Swap(false) {
		return false
	}
	_, err := os.Lstat(l.next)
	return err == nil
}

// take takes the blocks for n more bytes.
func (l *rowLog) take(dir string, n int64) error {
	if l.left() {
		if err := l.find(dir); err != nil {
			return err
		}
		l.sent.Store(l.last)
	}
	l.last = n
	to := min(alignUp(l.sent.Load()+n+rowLogSlack, rowLogStep), rowLogBytes)
	if to <= l.taken {
		return nil
	}
	f, err := os.OpenFile(rowLogName(dir, l.number), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) { // it was full, and is a table by now
		l.next = ""
		return nil
	}
	if err != nil {
		return err
	}
	if err := errors.Join(allocate(f, l.taken, to), interrupt.Close(f)); err != nil {
		return err
	}
	l.taken = to
	return nil
}

// reserve takes from the volume what the index needs for the rows of a group. Error: errNoRoom, or one that is final.
func (s *rowStore) reserve(rows []row) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	var n int64
	for _, r := range rows {
		n += int64(len(r.key)) + rowOverhead
		if isLarge(len(r.value)) {
			n += pointerBytes
		} else {
			n += int64(len(r.value))
		}
	}
	switch err := s.log.take(s.options.Dir, n); {
	case noSpace(err):
		return errNoRoom
	case err != nil:
		return fmt.Errorf("take room for rows: %w", err)
	}
	return nil
}

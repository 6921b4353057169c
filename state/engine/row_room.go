package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/millstream-io/millstream/state/interrupt"
)

// Badger writes each row to its own log, through the mapping of a sparse file. If the volume has no block for a hole, the process
// crashes. So the blocks are allocated before the group is written, also for the pending rows: a reader may put those into the
// index long after another program has filled the volume.

const (
	// rowLogStep is the unit of allocation: the largest folio of the page cache, which needs all its blocks at once.
	rowLogStep = 2 << 20
	// rowLogSlack is for the rows that wait, and for those that are only replaced.
	rowLogSlack = 256 << 10
	// rowLogBytes is the size that Badger gives to a log.
	rowLogBytes = 2 * memTableBytes
)

// rowLog tracks the log that Badger writes to. Except for the atomics, it belongs to the writer of groups or the holder of
// rowStore.mu.
type rowLog struct {
	number int          // of its file
	next   string       // the file that follows when the memtable is full
	taken  int64        // bytes allocated, from the beginning of the file
	last   int64        // bytes of the last group, which may have begun the next file
	sent   atomic.Int64 // bytes in the file, at the most
	grown  atomic.Bool  // Badger has received rows since the last check for next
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

// left reports whether Badger may have gone on to another file. Most small groups send it no rows, and need no check.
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

// take allocates the blocks for n more bytes.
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

// reserve allocates the disk space that the index needs for the rows of a group. Error: errNoRoom, or one that is final.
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

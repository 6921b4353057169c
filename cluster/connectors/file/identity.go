package file

import (
	"hash/crc32"
	"io/fs"
	"os"
	"time"
)

// A file is the cursor's file if it begins with the bytes that the cursor has read. Names, inodes and times cannot tell
// that: a copy has other ones, and a rewritten file may keep them. compare tries the cheap tests first:
//
//	1. The probes, checksums of the first and the last probeBytes that were read. If one differs, it is another file.
//	2. Size, time and inode. If they are those of the last check, it is the same file.
//	3. A check, which reads all those bytes again and compares their checksum. It may take many turns.
//
// For example, a log is read up to 20 MiB when the task restarts. The probes match, but the new attempt has never
// checked the file. It sums 8 MiB in each turn, and reads on in the third. The log then grows, which needs another
// check. That one allows the next only 20 seconds later; until then, growth under the same inode is trusted and marked
// stale. The check that follows runs in the background, 1 MiB in each turn, while rows are read.
//
// Special cases:
//
//   - Two changes within tickTime may leave the same size and time, so a small file that was checked so soon after a
//     change is checked again.
//   - A source offset of release 0.2.0 has no checksum, and one that a user has set has no probes either. What is
//     missing is taken from the file that matches the rest.
//   - A name whose file has failed a check is remembered, so that the file is not summed again in every turn.

const (
	probeBytes = 1024
	// A file of up to smallBytes is verified at every change. A larger file is verified at most once per second for each
	// smallBytes; otherwise a growing log would be reread for each line.
	smallBytes = 1 << 20
	checkBytes = 8 << 20 // of one turn, while the file waits for the result

	tickTime  = 2 * time.Second  // the timestamp resolution of the coarsest file systems: two changes within it may have the same time
	quietTime = 5 * time.Second  // without a change, after which a file is assumed to be complete
	copyTime  = 10 * time.Minute // that rewriting a file may take
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// identity distinguishes a cursor's file from others by the bytes up to probes.end. Times and inodes only decide when to check.
type identity struct {
	probes probes
	sum    uint32 // of all those bytes
	summed bool   // false: sum is still to be computed from the file that matches the probes

	known  fs.FileInfo // the file's state when it was last assumed to have those bytes
	stale  bool        // without a check
	fresh  bool        // so soon after a change that a second change may not be visible
	due    time.Time   // when a large file may be checked again
	check  *check
	others map[string]bool // names whose files have failed the check
}

// check is a comparison of a file with a sum, which may take many turns.
type check struct {
	name       string
	file       fs.FileInfo // when it began
	at, end    int64
	sum, want  uint32
	background bool // rows are read in the meantime
}

type verdict uint8

const (
	differs verdict = iota
	undecided
	agrees
)

// probes are checksums of the first bytes of a file and of those before end.
type probes struct {
	end        int64
	head, tail uint32
}

func probe(f *os.File, end int64) (p probes, err error) {
	b := make([]byte, min(end, probeBytes))
	if _, err = f.ReadAt(b, 0); err == nil {
		p.head = crc32.ChecksumIEEE(b)
		_, err = f.ReadAt(b, end-int64(len(b)))
	}
	p.end = end
	p.tail = crc32.ChecksumIEEE(b)
	return p, err
}

func unchanged(a, b fs.FileInfo) bool {
	return a != nil && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && os.SameFile(a, b)
}

// age is the time since a file has changed. The clock of a file may be ahead.
func (s *source) age(info fs.FileInfo) time.Duration { return s.task.Now().Sub(info.ModTime()).Abs() }

func (s *source) quiet(info fs.FileInfo) bool {
	return s.age(info) >= min(quietTime, s.task.Config.Duration("last.line.after.ms"))
}

// trust records that a file has the bytes of a cursor.
func (s *source) trust(c *cursor, info fs.FileInfo) {
	c.known = info
	c.stale = false
	c.fresh = info.Size() <= smallBytes && s.age(info) < tickTime
}

// certain reports whether a file needs no check until it changes.
func (id *identity) certain(info fs.FileInfo) bool {
	return id.summed && id.check == nil && !id.stale && !id.fresh && unchanged(id.known, info)
}

// compare tells whether a file begins with the bytes that the cursor has read.
func (s *source) compare(c *cursor, name string, f *os.File, info fs.FileInfo) (verdict, error) {
	if c.others[name] {
		return differs, nil
	}
	now, err := probe(f, c.probes.end)
	if err != nil || now != c.probes || info.Size() < c.at {
		if c.check != nil && c.check.name == name {
			c.check = nil
		}
		return differs, unlessGone(err)
	}
	if c.probes.end < c.at { // a source offset that a user has set
		if now, err = probe(f, c.at); err != nil {
			return undecided, unlessGone(err)
		}
		c.probes = now
		c.summed = false
	}
	same := c.known != nil && os.SameFile(c.known, info)
	// A check in the background relies on the inode, so it starts over if that has changed.
	continues := c.check != nil && c.check.name == name && (!c.check.background || same)
	if !continues {
		large := same && c.summed && c.probes.end > smallBytes
		c.check = nil
		if c.certain(info) {
			return agrees, nil
		} else if large && s.task.Now().Before(c.due) {
			c.known = info
			c.stale = true
			return agrees, nil
		}
		c.check = &check{name: name, file: info, end: c.probes.end, want: c.sum, background: large && c.stale}
	}
	return s.checkOn(c, f, info, same)
}

// checkOn advances the cursor's check by one step. same means that the file has the inode that was trusted before.
func (s *source) checkOn(c *cursor, f *os.File, info fs.FileInfo, same bool) (_ verdict, err error) {
	k := c.check
	to := min(k.end, k.at+checkBytes)
	if k.background {
		to = min(k.end, k.at+smallBytes)
	} else if !same || k.end > smallBytes {
		s.checked += to - k.at // Read then does not sleep before the next turn
	}
	if k.sum, err = s.sumOf(f, k.sum, k.at, to); err != nil {
		c.check = nil
		return undecided, unlessGone(err)
	}
	k.at = to
	if k.at < k.end && k.background {
		return agrees, nil
	} else if k.at < k.end {
		return undecided, nil
	}
	c.check = nil
	if !c.summed {
		c.sum = k.sum
		c.summed = true
	} else if k.sum != k.want {
		if c.others == nil {
			c.others = map[string]bool{}
		}
		c.others[k.name] = true
		return differs, nil
	}
	s.trust(c, k.file) // as it was when the check began, so a change since then needs another
	if changing := same || !unchanged(k.file, info); changing {
		c.due = s.task.Now().Add(time.Duration(k.end/smallBytes) * time.Second)
	}
	return agrees, nil
}

// sumOf adds the bytes [from, to) of a file to a sum.
func (s *source) sumOf(f *os.File, sum uint32, from, to int64) (uint32, error) {
	if s.scratch == nil {
		s.scratch = make([]byte, 64<<10)
	}
	for from < to {
		b := s.scratch[:min(int64(len(s.scratch)), to-from)]
		if _, err := f.ReadAt(b, from); err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, b)
		from += int64(len(b))
	}
	return sum, nil
}

// advance moves a cursor past bytes that were read at from. The sum covers exactly those bytes, even if the file has changed
// since.
func (s *source) advance(c *cursor, f *os.File, from int64, read []byte) (err error) {
	c.at = from + int64(len(read))
	end := c.probes.end
	if c.at < end && end > probeBytes { // the source offset was that of a record in the middle of a Read
		return nil
	} else if c.at < end { // begin has summed the first bytes ahead of the rows, so the sum starts over
		end = 0
		c.sum = 0
	}
	if c.sum, err = s.sumOf(f, c.sum, end, from); err != nil {
		return err
	}
	c.sum = crc32.Update(c.sum, castagnoli, read[max(0, end-from):])
	c.probes, err = probe(f, c.at)
	return err
}

// beingCopied reports whether a file that is shorter than what was read, and has just changed, may become the same file again.
func (s *source) beingCopied(c *cursor, info fs.FileInfo) bool {
	if info.Size() >= c.probes.end || s.quiet(info) {
		return false
	}
	if c.shorter.IsZero() {
		c.shorter = s.task.Now()
	}
	now, ok := s.probeOf(c.name, info.Size())
	overdue := s.task.Now().Sub(c.shorter) > copyTime
	beginsDifferently := ok && now.end >= probeBytes && now.head != c.probes.head
	if overdue || beginsDifferently {
		return false
	}
	// If the former file was found under another name, it shows what a copy of this length must look like.
	former, ok := s.probeOf(c.rotated, info.Size())
	return !ok || former == now
}

func (s *source) probeOf(name string, end int64) (probes, bool) {
	f, err := s.root.Open(name)
	if err != nil {
		return probes{}, false
	}
	defer func() { _ = f.Close() }()
	p, err := probe(f, end)
	return p, err == nil
}

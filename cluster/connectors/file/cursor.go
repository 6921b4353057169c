package file

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

const probeBytes = 1024

// cursor is how far the file of one name has been read. Its Mark is the generation, then the next byte.
type cursor struct {
	name       string
	generation uint64 // grows when another file takes the name; 0: none was seen yet
	at         int64
	probes     probes
	inode      uint64
	announced  bool // the generation is not durable yet

	layout  *layout
	seen    fs.FileInfo // at the last turn
	idle    bool        // and there was nothing more to do
	missing time.Time   // since when
	rotated string      // the name that the file of this generation was last found under
}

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
	p.end, p.tail = end, crc32.ChecksumIEEE(b)
	return p, err
}

const noteFormat = "%d %08x %08x %d"

// resume takes a position without a note, as people write it, to mean the file that has the name.
func resume(p connect.Position) (*cursor, error) {
	c := &cursor{name: p.Where, generation: max(1, p.At[0]), at: int64(p.At[1])}
	var err error
	if p.Note != "" {
		_, err = fmt.Sscanf(p.Note, noteFormat, &c.probes.end, &c.probes.head, &c.probes.tail, &c.inode)
	}
	if err != nil || c.at < 0 || c.probes.end < 0 {
		return nil, fmt.Errorf("the position of %s is none of this connector: stop it and delete its offsets", p.Where)
	}
	return c, nil
}

func (c *cursor) position() connect.Position {
	p := c.before(c.at)
	p.Note = fmt.Sprintf(noteFormat, c.probes.end, c.probes.head, c.probes.tail, c.inode)
	return p
}

// turn adds what is new in one file.
func (s *source) turn(c *cursor, records []connect.Record) ([]connect.Record, error) {
	info, err := s.root.Stat(c.name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return s.absent(c, records)
	} else if err != nil && c.generation == 0 && c.name != s.pattern {
		return records, nil // a link that leads outside is none of the pattern's files
	} else if err != nil {
		return nil, err
	}
	same := c.seen != nil && info.Size() == c.seen.Size() && info.ModTime().Equal(c.seen.ModTime()) && os.SameFile(info, c.seen)
	if c.seen, c.missing = info, (time.Time{}); c.announced || same && c.idle {
		return records, nil
	}
	c.idle = false
	if c.generation > 0 {
		if !s.renamed(c, info) {
			if more, found, err := s.readIfSame(c, c.name, false, records); found || err != nil {
				c.idle = c.at >= info.Size()
				return more, err
			}
		}
		// A writer goes on with the old file until it has opened the new one.
		before := c.at
		if records, err = s.readRotated(c, info.Size() > 0, records); err != nil || c.at > before {
			return records, err
		}
	}
	if info.Size() == 0 {
		return records, nil
	}
	return s.announce(c, info.Size(), records)
}

// absent finishes a file that has lost its name. Only what this life has seen go is forgotten: the folder may be the wrong one.
func (s *source) absent(c *cursor, records []connect.Record) ([]connect.Record, error) {
	if c.generation == 0 {
		delete(s.cursors, c.name)
		return records, nil
	}
	first := c.missing.IsZero()
	if first {
		c.missing, c.idle = s.task.Now(), false
	}
	before := c.at
	var err error
	if !c.announced && (first || c.rotated != "") {
		records, err = s.readRotated(c, false, records)
	}
	if c.at == before && c.seen != nil && s.task.Now().Sub(c.missing) > forgetAfter {
		delete(s.cursors, c.name)
		gone := c.position()
		gone.Gone = true
		records = append(records, connect.Record{Position: gone})
	}
	return records, err
}

// announce begins a generation. Its number is the time, so that it lies above those of a name that was forgotten.
func (s *source) announce(c *cursor, size int64, records []connect.Record) ([]connect.Record, error) {
	f, err := s.root.Open(c.name)
	if err != nil {
		return records, unlessGone(err)
	}
	defer func() { _ = f.Close() }()
	first, err := probe(f, min(size, probeBytes))
	if err != nil {
		return records, unlessGone(err)
	}
	if c.generation > 0 {
		s.task.Logger.Info("another file has the name, and is read from its start", "file", c.name, "former_found", c.rotated != "")
	}
	generation := max(c.generation+1, uint64(max(0, s.task.Now().Unix())))
	*c = cursor{name: c.name, generation: generation, probes: first, inode: inodeOf(c.seen), announced: !s.task.Preview, seen: c.seen}
	return append(records, connect.Record{Position: c.position()}), nil
}

// unlessGone drops the error of a file that was removed or cut while it was looked at: the next turn sees what has become of it.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// siblings are the files that the cursor's may have become: app.log.1, app-2026-01-02.log. The likeliest is first. One that the
// pattern has is none, since it is read under its own name.
func (s *source) siblings(c *cursor) (alike []fs.FileInfo) {
	dir, base := path.Split(c.name)
	entries, _ := fs.ReadDir(s.root.FS(), path.Clean(dir)) // the folder may be gone too
	for _, e := range entries {
		if matches, _ := path.Match(s.pattern, dir+e.Name()); matches || !strings.HasPrefix(e.Name(), strings.TrimSuffix(base, path.Ext(base))) {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			alike = append(alike, info)
		}
	}
	slices.SortFunc(alike, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	if i := slices.IndexFunc(alike, func(info fs.FileInfo) bool { return inodeOf(info) == c.inode }); i > 0 {
		alike = slices.Insert(alike, 0, alike[i])
	}
	return alike
}

// renamed asks the inode where so little was read that the probes may fit the next file too: all begin with one header, say.
func (s *source) renamed(c *cursor, named fs.FileInfo) bool {
	if c.probes.end > probeBytes || c.inode == 0 || inodeOf(named) == c.inode {
		return false
	}
	alike := s.siblings(c)
	return len(alike) > 0 && inodeOf(alike[0]) == c.inode && (alike[0].Size() > c.at || c.rotated != "")
}

// readRotated reads on in the file under its new name.
func (s *source) readRotated(c *cursor, closed bool, records []connect.Record) ([]connect.Record, error) {
	if c.rotated != "" {
		if more, found, err := s.readIfSame(c, c.rotated, closed, records); found || err != nil {
			return more, err
		}
	}
	if c.rotated = ""; c.probes.end == 0 {
		return records, nil
	}
	for _, info := range s.siblings(c) {
		name := path.Join(path.Dir(c.name), info.Name())
		if more, found, err := s.readIfSame(c, name, closed, records); found || err != nil {
			c.rotated = name
			return more, err
		}
	}
	return records, nil
}

// readIfSame reads on where name is the file of the cursor. closed says that nothing will be added to it.
func (s *source) readIfSame(c *cursor, name string, closed bool, records []connect.Record) (_ []connect.Record, found bool, err error) {
	f, err := s.root.Open(name)
	if err != nil {
		return records, false, unlessGone(err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	if now, err := probe(f, c.probes.end); err != nil || now != c.probes || info.Size() < c.at {
		return records, false, unlessGone(err)
	}
	c.inode = inodeOf(info)
	// The clock of a file may be ahead.
	closed = closed || s.task.Preview || s.task.Now().Sub(info.ModTime()).Abs() >= s.task.Config.Duration("last.line.after.ms")
	records, err = s.readOn(c, f, info.Size(), closed, records)
	return records, true, unlessGone(err)
}

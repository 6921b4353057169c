package file

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// A cursor follows one file name, under which different files may appear. Each file is a generation. In every turn the
// cursor looks for the file that it was reading, and moves on only when that one is finished:
//
//	1. If the name still has that file, read on. identity.go decides what the same file is.
//	2. Otherwise look among the siblings, such as app.log.1, and read the rest there.
//	3. When that gives nothing more, announce a new generation for the file that has the name now.
//
// For example, app.log is read up to byte 100. Its writer appends 30 bytes, renames it to app.log.1, and writes a line
// to a new app.log. The next turn finds the old file as app.log.1 and reads the 30 bytes. The turn after it returns
// only the source offset of a new generation, at byte 0. The new line is read once that offset is acknowledged, so that
// no record in the topic belongs to a file which the stored offset does not identify.
//
// Special cases:
//
//   - An empty file begins no generation. It has no bytes to identify it, and the writer may still be writing to the
//     old file.
//   - A file that has just become shorter may be a copy of the same file in progress. The cursor waits, or it would
//     repeat all rows.
//   - A name that stays missing is forgotten after forgetAfter, with its source offset.
//   - A preview gets no acknowledgements, so it reads a generation at once.

// cursor is the read position in the file of one name. Its Mark is the generation, then the next byte.
type cursor struct {
	name       string
	generation uint64 // grows when another file takes the name; 0: none was seen yet
	at         int64
	inode      uint64
	announced  bool // the generation is not durable yet
	identity

	open       int64 // the length of the last row, if it had no line ending
	head       int64 // the bytes that the layout was detected from; 0: any
	headClosed bool  // and their last row needed no line end
	refused    bool  // the file is a dead letter

	written []int64 // the ends of records that are in the topic although they follow the stored source offset
	layout  *layout
	passed  int64       // the bytes before the first row
	seen    fs.FileInfo // at the last turn
	idle    bool        // and there was nothing more to do
	missing time.Time   // since when
	shorter time.Time   // since when the file lacks bytes that were read
	rotated string      // the name that the file of this generation was last found under

	held      string    // why reading is suspended
	doubted   string    // a warning about the rows that are read
	retry     time.Time // until then a row that is too long is not read again,
	retrySize int64     // unless the file shrinks below this size
}

// noteFormat is the part of the note that release 0.2.0 writes and reads. That release ignores further words, and resume ignores
// words that it does not know.
const noteFormat = "%d %08x %08x %d"

// resume treats a source offset without a note, as a user writes it, as referring to the file that now has the name.
func resume(p connect.Position) (*cursor, error) {
	c := &cursor{name: p.Where, generation: max(1, p.At[0]), at: int64(p.At[1])}
	var err error
	if p.Note != "" {
		_, err = fmt.Sscanf(p.Note, noteFormat, &c.probes.end, &c.probes.head, &c.probes.tail, &c.inode)
	}
	for word := range strings.FieldsSeq(p.Note) {
		var bad error
		switch key, value, _ := strings.Cut(word, "="); key {
		case "sum":
			_, bad = fmt.Sscanf(value, "%x", &c.sum)
			c.summed = true
		case "open":
			c.open, bad = strconv.ParseInt(value, 10, 64)
		case "head", "whole":
			c.head, bad = strconv.ParseInt(value, 10, 64)
			c.headClosed = key == "whole"
		case "refused":
			c.refused = true
		}
		err = errors.Join(err, bad)
	}
	if err != nil || c.at < 0 || c.probes.end < 0 || c.open < 0 {
		return nil, fmt.Errorf("the source offset of %s does not belong to this connector: stop it and delete its offsets", p.Where)
	}
	return c, nil
}

func (c *cursor) position() connect.Position {
	p := c.before(c.at)
	p.Note = fmt.Sprintf(noteFormat, c.probes.end, c.probes.head, c.probes.tail, c.inode)
	if c.summed {
		p.Note += fmt.Sprintf(" sum=%08x", c.sum)
	}
	if c.open > 0 {
		p.Note += fmt.Sprintf(" open=%d", c.open)
	}
	if c.head > 0 && c.headClosed {
		p.Note += fmt.Sprintf(" whole=%d", c.head)
	} else if c.head > 0 {
		p.Note += fmt.Sprintf(" head=%d", c.head)
	}
	if c.refused {
		p.Note += " refused"
	}
	return p
}

// turn appends the new records of one file.
func (s *source) turn(c *cursor, records []connect.Record) ([]connect.Record, error) {
	info, err := s.root.Stat(c.name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return s.absent(c, records)
	} else if err != nil && c.generation == 0 && c.name != s.pattern {
		return records, nil // a link that leads outside the directory does not count as a match
	} else if err != nil {
		return nil, err
	}
	same := unchanged(c.seen, info)
	if !c.missing.IsZero() { // the name is back, perhaps with a file other than the one that failed the check
		c.others = nil
	}
	c.seen = info
	c.missing = time.Time{}
	if c.announced || same && c.idle {
		return records, nil
	}
	c.idle = false
	if c.generation > 0 {
		if !s.renamed(c, info) {
			if more, found, err := s.readIfSame(c, c.name, false, records); found || err != nil {
				c.shorter = time.Time{}
				c.rotated = ""
				return more, err
			}
		}
		// A writer continues with the old file until it has opened the new one.
		before := len(records)
		records, err = s.readRotated(c, info.Size() > 0, records)
		if err != nil || len(records) > before || c.awaitsRotated() {
			return records, err
		}
	}
	if info.Size() == 0 || s.beingCopied(c, info) {
		return records, nil
	}
	return s.announce(c, records)
}

// awaitsRotated reports whether the rotated file has given no records only because it is being checked, or is held at a row.
func (c *cursor) awaitsRotated() bool { return c.rotated != "" && (c.check != nil || c.held != "") }

// absent finishes a file whose name has disappeared. An offset is deleted only if this task attempt saw the file disappear, since
// the directory may be the wrong one.
func (s *source) absent(c *cursor, records []connect.Record) ([]connect.Record, error) {
	if c.generation == 0 {
		delete(s.cursors, c.name)
		return records, nil
	}
	first := c.missing.IsZero()
	if first {
		c.missing = s.task.Now()
		c.idle = false
		c.others = nil
	}
	before := len(records)
	var err error
	if !c.announced && (first || c.rotated != "") {
		records, err = s.readRotated(c, false, records)
	}
	busy := len(records) > before || c.awaitsRotated()
	sawItDisappear := c.seen != nil
	if !busy && sawItDisappear && s.task.Now().Sub(c.missing) > forgetAfter {
		s.logUnread(c)
		delete(s.cursors, c.name)
		gone := c.position()
		gone.Gone = true
		records = append(records, connect.Record{Position: gone})
	}
	return records, err
}

func (s *source) logUnread(c *cursor) {
	if c.held != "" {
		s.task.Logger.Warn("a file is gone that was not read to its end", "file", c.name, "offset", c.at, "err", c.held)
	}
}

// announce switches to the file that now has the name.
func (s *source) announce(c *cursor, records []connect.Record) ([]connect.Record, error) {
	f, err := s.root.Open(c.name)
	if err != nil {
		return records, unlessGone(err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return records, err
	}
	if c.generation > 0 && !unchanged(c.seen, info) && !c.others[c.name] {
		// A copy over the file may have begun or ended during this turn.
		now, err := probe(f, c.probes.end)
		copyEnded := err == nil && now == c.probes
		copyBegan := err != nil && c.seen.Size() >= c.probes.end // the file had those bytes when the turn began
		if copyEnded || copyBegan {
			return records, nil
		}
	}
	former := *c
	if records, err = s.begin(c, f, info, records); err == nil && former.generation > 0 {
		s.logUnread(&former)
		s.task.Logger.Info("another file has the name, and is read from its start", "file", c.name, "former_found", former.rotated != "")
	}
	return records, unlessGone(err)
}

// begin starts a generation. Its number is the current time, so that it exceeds the generations of a name whose offset was
// deleted.
func (s *source) begin(c *cursor, f *os.File, info fs.FileInfo, records []connect.Record) (_ []connect.Record, err error) {
	id := identity{summed: true}
	if id.probes, err = probe(f, min(info.Size(), probeBytes)); err != nil {
		return records, err
	}
	if id.sum, err = s.sumOf(f, 0, 0, id.probes.end); err != nil {
		return records, err
	}
	generation := max(c.generation+1, uint64(max(0, s.task.Now().Unix())))
	*c = cursor{
		name: c.name, generation: generation, identity: id, inode: inodeOf(info), announced: !s.task.Preview, seen: c.seen, missing: c.missing,
	}
	s.trust(c, info)
	return append(records, connect.Record{Position: c.position()}), nil
}

// unlessGone drops the error of a file that was removed or truncated during the check. The next turn handles that.
func unlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// siblings returns the names that the cursor's file may have been rotated to, such as app.log.1 or app-2026-01-02.log, the
// likeliest first. Names that match the pattern are excluded, since they are read on their own.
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

// renamed compares inodes if so little was read that the probes could match the next file too, as when all files start with the
// same header.
func (s *source) renamed(c *cursor, named fs.FileInfo) bool {
	if c.probes.end > probeBytes || c.inode == 0 || inodeOf(named) == c.inode {
		return false
	}
	alike := s.siblings(c)
	return len(alike) > 0 && inodeOf(alike[0]) == c.inode && (alike[0].Size() > c.at || c.rotated != "")
}

// readRotated continues reading the file under its new name.
func (s *source) readRotated(c *cursor, closed bool, records []connect.Record) ([]connect.Record, error) {
	if c.rotated != "" {
		name := c.rotated
		if more, found, err := s.readIfSame(c, name, closed, records); found || err != nil {
			c.rotated = name
			return more, err
		}
	}
	c.rotated = ""
	if c.probes.end == 0 { // without any bytes to compare, every sibling would match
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

// readIfSame continues reading if name is the cursor's file. The file counts as found while it is being checked. final means that
// nothing will be appended to it.
func (s *source) readIfSame(c *cursor, name string, final bool, records []connect.Record) (_ []connect.Record, found bool, err error) {
	f, err := s.root.Open(name)
	if err != nil {
		return records, false, unlessGone(err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	before := len(records)
	summed := c.summed
	if v, err := s.compare(c, name, f, info); v != agrees || err != nil {
		return records, v == undecided, err
	}
	c.inode = inodeOf(info)
	if !summed { // compare has just computed the checksum, which the stored offset lacks
		records = append(records, connect.Record{Position: c.position()})
	}
	end := ending{closed: final || s.task.Preview || s.age(info) >= s.task.Config.Duration("last.line.after.ms")}
	end.quiet = end.closed || s.quiet(info)
	end.final = end.closed && (s.task.Preview || name != c.name)
	records, err = s.readOn(c, f, info, end, records)
	// An idle file is not opened again until it changes. So it is not idle if the mere passing of time can give a row.
	waitsForTime := c.at < info.Size() && !end.closed || s.task.Now().Before(c.retry)
	nothingRead := err == nil && len(records) == before
	c.idle = name == c.name && nothingRead && !waitsForTime && c.certain(info)
	return records, true, unlessGone(err)
}

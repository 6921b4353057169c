package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	lookEvery   = 100 * time.Millisecond
	forgetAfter = time.Minute // a missing file, which may come back unchanged until then
	enough      = 256 << 10   // bytes for one Read

	// csvLastLineMs outlasts a stalled upload, since a row that is cut off in its last cell looks complete.
	csvLastLineMs = "30000"
)

// Source returns the plugin file-source, which reads lines, JSON values or CSV rows from files, and follows the files as they
// grow and are rotated.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "file-source", Aliases: []string{"org.apache.kafka.connect.file.FileStreamSourceConnector", "FileStreamSource"},
		Doc: "Reads lines, JSON or CSV from files, and follows them as they grow.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "string", ValueConverter: "string",
		Keys: []connect.Key{
			{Name: "file", Required: true, Doc: "a file below the node's connect.files, or a pattern such as logs/*.log"},
			{Name: "topic", Required: true, Doc: "the topic to write"},
			{Name: "format", Default: "lines", Choices: []string{"lines", "json", "csv"}, Doc: "what one record is"},
			{Name: "encoding", Default: "auto", Choices: encodingNames(), Doc: "auto reads UTF-8 and UTF-16"},
			{Name: "csv.delimiter", Doc: "one character, tab, or none for one column; detected if not set"},
			{Name: "csv.quote", Doc: `one character, or none; where it is not set ", which a tab-separated file may do without`},
			{Name: "csv.escape", Doc: `one character, such as \, that makes text of a quote, a delimiter or a line end after it`},
			{Name: "csv.comment", Doc: "the prefix of lines to skip, such as #"},
			{Name: "csv.header.row", Type: connect.Int, Min: 1, Max: topRows, Doc: "which row is the header; empty rows do not count"},
			{Name: "csv.columns", Type: connect.List, Doc: "the names of the columns; the file has no header, unless csv.header.row is set"},
			{
				Name: "last.line.after.ms", Type: connect.Duration, Default: "5000",
				Doc: "read a last line without a line ending once the file is this old; with format=csv the default is " + csvLastLineMs,
			},
			{Name: "batch.size", Type: connect.Int, Doc: "accepted for compatibility with Kafka Connect, and ignored"},
		},
		Adapt: adaptSource, Validate: validateSource, Check: checkSource,
		Tasks: func(c connect.Config, limit int) int {
			if strings.ContainsAny(c["file"], "*?[") {
				return limit
			}
			return 1
		},
		Writes: func(c connect.Config) []string { return []string{c["topic"]} },
		Source: func(t connect.Task) connect.Source { return &source{task: t, cursors: map[string]*cursor{}} },
	}
}

func adaptSource(c connect.Config) {
	if strings.EqualFold(strings.TrimSpace(c["format"]), "csv") && strings.TrimSpace(c["last.line.after.ms"]) == "" {
		c["last.line.after.ms"] = csvLastLineMs
	}
}

func validateSource(c connect.Config) []connect.Problem {
	if _, err := path.Match(c["file"], ""); err != nil {
		return connect.Problemf("file", "is no pattern: put a backslash before a [ that is part of the name")
	}
	t, d := dialectOf(c, '\n'), c["csv.delimiter"]
	sign := func(s string) bool { return s == "" || len(s) == 1 && s > " " && s < "\x7f" && s != d }
	switch {
	case d != "" && d != "tab" && d != "none" && (len(d) != 1 || strings.Contains("\r\n", d) || d == t.quote):
		return connect.Problemf("csv.delimiter", "takes one character such as ; that is not the quote, or the word tab or none")
	case !sign(t.quote):
		return connect.Problemf("csv.quote", "takes one ASCII character such as ' or the word none")
	case !sign(t.escape):
		return connect.Problemf("csv.escape", `takes one ASCII character such as \ that is not the delimiter, or the word none`)
	case strings.ContainsAny(t.comment, "\r\n") || begins(t.comment, t.quote) || begins(t.comment, d):
		return connect.Problemf("csv.comment", "takes what comments begin with, such as # or //, which is no quote, delimiter or line end")
	}
	return nil
}

func checkSource(_ context.Context, t connect.Task) []connect.Problem {
	root, pattern, err := openRoot(t)
	if err != nil {
		return connect.Problemf("file", "%v", err)
	}
	defer func() { _ = root.Close() }()
	if info, err := root.Stat(pattern); err == nil && !info.Mode().IsRegular() {
		return connect.Problemf("file", "is not a regular file: for the files of a folder, write %s/*", pattern)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(pattern, "*?[") {
		return connect.Problemf("file", "%v", err)
	}
	return nil
}

// openRoot opens the task's folder, and returns the setting file as a name below it.
func openRoot(t connect.Task) (*os.Root, string, error) {
	root, err := t.Files()
	if err != nil {
		return nil, "", err
	}
	name := t.Config["file"]
	if dir, err := filepath.Abs(root.Name()); err == nil && filepath.IsAbs(name) {
		if below, err := filepath.Rel(dir, name); err == nil {
			name = below
		}
	}
	if !filepath.IsLocal(name) {
		_ = root.Close()
		return nil, "", connect.Fatal(fmt.Errorf("%q is not below the node's connect.files: name a file in that folder", t.Config["file"]))
	}
	return root, path.Clean(filepath.ToSlash(name)), nil
}

type source struct {
	task    connect.Task
	root    *os.Root
	pattern string
	cursors map[string]*cursor
	round   []*cursor // whose turn is still to come
	busy    bool      // something was read in this round
	checked int64     // the bytes that this turn has read only to identify the file
	buffer  []byte

	emptyRows, headerRows int64            // of CSV, skipped by this attempt
	scratch               []byte           // for checksums
	list                  []connect.Record // of the last Read, for reuse
}

func (s *source) Open(_ context.Context, from connect.Resume) (err error) {
	if s.root, s.pattern, err = openRoot(s.task); err != nil {
		return err
	}
	for name, p := range from.Positions {
		if matches, _ := path.Match(s.pattern, name); matches && s.owns(name) {
			if s.cursors[name], err = resume(p); err != nil {
				return connect.Fatal(err)
			}
		}
	}
	for _, p := range from.Written {
		if c := s.cursors[p.Where]; c != nil && p.At[0] == c.generation {
			c.written = append(c.written, int64(p.At[1]))
		}
	}
	return nil
}

func (s *source) owns(name string) bool {
	return int(crc32.ChecksumIEEE([]byte(name))>>1)%s.task.Count == s.task.Number
}

func (s *source) Read(ctx context.Context) (records []connect.Record, err error) {
	if len(s.round) == 0 {
		if err := s.beginRound(); err != nil {
			return nil, err
		}
	}
	clear(s.list)
	records = s.list[:0]
	for read := int64(0); len(s.round) > 0 && read < enough && len(records) < 1000; s.round = s.round[1:] {
		c := s.round[0]
		before := c.at
		if records, err = s.turn(c, records); err != nil {
			return nil, fmt.Errorf("reading %s: %w", c.name, err)
		}
		read += max(0, c.at-before) + s.checked
		s.busy, s.checked = s.busy || s.checked > 0, 0
	}
	s.list = records
	s.busy = s.busy || len(records) > 0
	if !s.busy && s.task.Preview { // a whole round has found nothing, and a preview does not follow the files
		return nil, io.EOF
	}
	if !s.busy {
		s.list = nil // an idle task keeps no buffer
		if err := backoff.Sleep(ctx, lookEvery); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// beginRound gives every file one turn, so that a large one keeps no other waiting.
func (s *source) beginRound() error {
	names, err := fs.Glob(s.root.FS(), s.pattern)
	if err != nil {
		return err
	}
	for _, name := range names {
		hidden := strings.HasPrefix(path.Base(name), ".") && !strings.HasPrefix(path.Base(s.pattern), ".")
		if s.cursors[name] == nil && !hidden && s.owns(name) {
			s.cursors[name] = &cursor{name: name}
		}
	}
	s.busy = false
	for _, c := range s.cursors {
		s.round = append(s.round, c)
	}
	slices.SortFunc(s.round, func(a, b *cursor) int { return strings.Compare(a.name, b.name) })
	return nil
}

func (s *source) Acked(_ context.Context, up []connect.Position) error {
	for _, p := range up {
		if c := s.cursors[p.Where]; c != nil && p.At[0] == c.generation {
			c.announced = false
		}
	}
	return nil
}

func (s *source) Figures() map[string]int64 {
	var files, lag int64
	for _, c := range s.cursors {
		if c.seen != nil && c.missing.IsZero() {
			if files++; !c.refused {
				lag += max(0, c.seen.Size()-max(c.at, c.passed))
			}
		}
	}
	figures := map[string]int64{"found_files": files, "lag_bytes": lag}
	if s.emptyRows+s.headerRows > 0 {
		figures["skipped_empty_rows"], figures["skipped_header_rows"] = s.emptyRows, s.headerRows
	}
	return figures
}

// Warnings names the files whose reading is suspended, and those whose header is in doubt.
func (s *source) Warnings() (all []string) {
	for _, c := range s.cursors {
		if c.held != "" {
			all = append(all, cmp.Or(c.rotated, c.name)+" "+c.held)
		}
		if c.doubted != "" {
			all = append(all, c.doubted)
		}
	}
	slices.Sort(all)
	return all
}

func (s *source) Close() error {
	if s.root == nil {
		return nil
	}
	return s.root.Close()
}

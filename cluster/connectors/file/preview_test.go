package file

import (
	"io"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a preview ends with its files, and not before their last row. Method: a table of folders, each read until io.EOF; a task, which
// must go on waiting, is the control.
func TestPreviewEndsWithTheFiles(t *testing.T) {
	for name, c := range map[string]struct {
		format  string
		files   []string
		records int
	}{
		"no file":            {"lines", nil, 0},
		"an empty file":      {"lines", []string{""}, 0},
		"no last line end":   {"lines", []string{"a\nb"}, 2},
		"only a header":      {"csv", []string{"id,name\n"}, 0},
		"two files":          {"csv", []string{"id,name\n1,ada\n", "id,name\n2,bob\n3,cy"}, 3},
		"a refused file":     {"lines", []string{"\x1f\x8b packed"}, 1},
		"reads without rows": {"json", []string{strings.Repeat("\n", 20_000) + "{}\n"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFolder(t, Source(), connect.Config{"file": "*", "topic": "t", "format": c.format})
			f.task.Preview = true
			for i, text := range c.files {
				f.add(string(rune('a'+i)), text)
			}
			if records, ended := f.readUpTo(20); records != c.records || !ended {
				t.Errorf("%d records, want %d; ended: %t", records, c.records, ended)
			}
		})
	}
	task := newFolder(t, Source(), connect.Config{"file": "*", "topic": "t"})
	if _, ended := task.readUpTo(2); ended {
		t.Error("a task does not wait for files")
	}
}

// readUpTo calls Read until io.EOF, or else so many times.
func (f *folder) readUpTo(reads int) (records int, ended bool) {
	s := f.open(nil)
	defer func() { f.must(s.Close()) }()
	for range reads {
		got, err := s.Read(f.t.Context())
		if err == io.EOF {
			return records, true
		}
		f.must(err)
		for _, r := range got {
			if r.Topic != "" {
				records++
			}
		}
	}
	return records, false
}

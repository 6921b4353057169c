//go:build integration

package protocol

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	kafkaMark      = "  -> "
	differenceMark = "  != "
)

// step is one request of a script.
type step struct {
	line         int // counted from 1
	member, verb string
	args         map[string]string
	kafka        string // the recorded response
	difference   string // Millstream's response, if it is known to differ
}

type script struct {
	name  string
	steps []*step
}

type scriptFile struct {
	path    string
	lines   []string
	scripts []*script
}

func readScriptFiles(t *testing.T) (files []*scriptFile) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, parse(t, path, string(text)))
	}
	return files
}

func parse(t *testing.T, path, text string) *scriptFile {
	f := &scriptFile{path: path, lines: strings.Split(text, "\n")}
	abbreviations := map[string][]string{}
	expand := func(words []string) []string {
		if long, ok := abbreviations[words[0]]; ok {
			return slices.Concat(long, words[1:])
		}
		return words
	}
	var last *step
	for i, line := range f.lines {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0] == "#":
		case words[0] == "let":
			abbreviations[words[1]] = expand(words[3:])
		case words[0] == "==":
			f.scripts = append(f.scripts, &script{name: words[1]})
		case strings.HasPrefix(line, kafkaMark):
			last.kafka = line[len(kafkaMark):]
		case strings.HasPrefix(line, differenceMark):
			var explained bool
			if last.difference, _, explained = strings.Cut(line[len(differenceMark):], " # "); !explained {
				t.Fatalf("%s:%d: a difference needs a reason after #", path, i+1)
			}
		default:
			request := expand(words[1:])
			last = &step{line: i + 1, member: words[0], verb: request[0], args: map[string]string{}}
			for _, arg := range request[1:] {
				name, value, _ := strings.Cut(arg, "=")
				last.args[name] = value
			}
			s := f.scripts[len(f.scripts)-1]
			s.steps = append(s.steps, last)
		}
	}
	return f
}

// write saves the file with the responses that its steps have now.
func (f *scriptFile) write() error {
	lines := slices.Clone(f.lines)
	for _, s := range f.scripts {
		for _, step := range s.steps {
			lines[step.line-1] += "\n" + kafkaMark + step.kafka
		}
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, kafkaMark) })
	return os.WriteFile(f.path, []byte(strings.Join(lines, "\n")), 0o644)
}

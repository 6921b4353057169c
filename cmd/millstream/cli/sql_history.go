package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// historyLines is how many statements are remembered.
const historyLines = 1000

// sqlHistory is the typed statements, oldest first. They may contain data, so only the user can read their file.
type sqlHistory struct {
	s     *shell
	file  string // "": the history is not saved
	lines []string
}

func (s *shell) openHistory() *sqlHistory {
	h := &sqlHistory{s: s}
	if beside := s.contextsFile(); beside != "" {
		h.file = filepath.Join(filepath.Dir(beside), "sql_history")
	}
	h.read()
	return h
}

// read loads the file, including what other prompts have added.
func (h *sqlHistory) read() {
	if text, err := os.ReadFile(h.file); err == nil { // on an error there is no history yet
		h.lines = slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || printable(line) != line })
	}
}

// keep saves a statement as one line, or line by line if joining the lines would change its meaning. It omits one that may
// have a password.
func (h *sqlHistory) keep(text string) {
	if syntax.HasSecrets(text) {
		return
	}
	h.read()
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if !strings.Contains(text, "--") && !breaksInQuotes(lines) {
		for i := range lines {
			lines[i] = strings.TrimSpace(lines[i])
		}
		lines = []string{strings.Join(lines, " ")}
	}
	h.lines = slices.Compact(append(h.lines, lines...))
	h.lines = h.lines[max(0, len(h.lines)-historyLines):]
	if h.file == "" {
		return
	}
	err := os.MkdirAll(filepath.Dir(h.file), 0o700)
	if err == nil {
		err = replaceFile(h.file, []byte(strings.Join(h.lines, "\n")+"\n"))
	}
	if err != nil {
		h.s.notef("the history is not kept: %v", err)
		h.file = ""
	}
}

func breaksInQuotes(lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return !syntax.Complete(line + ";") })
}

// Add implements term.History. It ignores single lines, because keep saves whole statements.
func (h *sqlHistory) Add(string) {}

// Len implements term.History.
func (h *sqlHistory) Len() int { return len(h.lines) }

// At implements term.History: 0 is the newest.
func (h *sqlHistory) At(i int) string { return h.lines[len(h.lines)-1-i] }

package logbuffer

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/record"
)

// The limits of a line. Truncated text ends in "…".
const (
	MaxLineBytes    = 8 << 10 // message and attributes together: room for a stack
	maxMessageBytes = 1 << 10
	maxValueBytes   = 6 << 10
	maxNameBytes    = 256 // of an attribute key, and of an owner's name
	maxAttrs        = 32
)

// Line is one log line. Lines returned by a Buffer are read-only.
type Line struct {
	TimeMs  int64           `json:"time_ms"`
	Member  record.MemberID `json:"member"` // the node that stores it
	Level   slog.Level      `json:"level"`  // "INFO" in JSON
	Message string          `json:"message"`
	// App or Connector is the owner of the line; if both are empty, it is the node. Task is one of the owner's tasks, as in
	// "0_3".
	App       string `json:"app,omitempty"`
	Connector string `json:"connector,omitempty"`
	Task      string `json:"task,omitempty"`
	// Instance is the job instance that sent the line; see host.Host.ID.
	Instance string            `json:"instance,omitempty"`
	Attrs    map[string]string `json:"attrs"` // never nil; those in groups are "group.key"
}

// pair is an attribute as text.
type pair struct{ key, value string }

// fill sets the message and attributes of the line, within the limits. It copies them.
func (l *Line) fill(message string, attrs []pair) {
	l.Message = clip(message, maxMessageBytes)
	l.App, l.Connector, l.Task = clip(l.App, maxNameBytes), clip(l.Connector, maxNameBytes), clip(l.Task, maxNameBytes)
	l.Attrs = make(map[string]string, min(len(attrs), maxAttrs))
	room := MaxLineBytes - len(l.Message)
	for _, a := range attrs {
		key := clip(a.key, maxNameBytes)
		room -= len(key)
		if room < len(ellipsis) || len(l.Attrs) == maxAttrs {
			return
		}
		l.Attrs[key] = clip(a.value, min(room, maxValueBytes))
		room -= len(l.Attrs[key])
	}
}

func pairsOf(attrs map[string]string) []pair {
	all := make([]pair, 0, len(attrs))
	for _, key := range slices.Sorted(maps.Keys(attrs)) {
		all = append(all, pair{key, attrs[key]})
	}
	return all
}

const ellipsis = "…"

// clip returns a copy of s as valid UTF-8 of at most n bytes.
func clip(s string, n int) string {
	s = strings.ToValidUTF8(s[:min(len(s), n+utf8.UTFMax)], "?")
	if len(s) <= n {
		return strings.Clone(s)
	}
	return strings.ToValidUTF8(s[:n-len(ellipsis)], "") + ellipsis
}

// weight is an upper bound on the line's size in JSON, and about its size in memory.
func (l *Line) weight() int {
	n := 400 + Weigh(l.Message) + Weigh(l.App) + Weigh(l.Connector) + Weigh(l.Task) + Weigh(l.Instance)
	for key, value := range l.Attrs {
		n += 16 + Weigh(key) + Weigh(value)
	}
	return n
}

// Weigh returns an upper bound on the size of valid UTF-8 text in JSON, without its quotes.
func Weigh(s string) int {
	n := len(s)
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"', c == '\\', c == '\n', c == '\t':
			n++
		case c < ' ', c == '<', c == '>', c == '&', c == 0xe2: // the last is the first byte of U+2028
			n += 5
		}
	}
	return n
}

// contains reports whether any text of the line has a word, which is in lower case.
func (l *Line) contains(word string) bool {
	has := func(s string) bool { return strings.Contains(strings.ToLower(s), word) }
	for key, value := range l.Attrs {
		if has(key + "=" + value) {
			return true
		}
	}
	return slices.ContainsFunc([]string{l.Message, l.App, l.Connector, l.Task, l.Instance}, has)
}

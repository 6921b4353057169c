package file

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
)

const spaces = " \t\r\n"

// jsonLayout distinguishes JSON lines, one array (whose bracket it skips), and objects that span lines.
func jsonLayout(text, newline string) (spread bool, skip int) {
	trimmed := strings.TrimLeft(text, spaces)
	line, rest, _ := strings.Cut(trimmed, newline)
	_, taken := nextJSON(line + " ")
	switch {
	case strings.HasPrefix(line, "["):
		if taken > 0 && strings.Trim(rest, spaces) != "" {
			return false, 0 // an array in each line
		}
		return true, len(text) - len(trimmed) + 1
	case strings.Trim(line, spaces) == "{":
		return true, 0
	}
	return spansLines(trimmed, newline), 0
}

// spansLines reports whether an object continues in a second line, before anything in text is broken.
func spansLines(text, newline string) bool {
	for d := json.NewDecoder(strings.NewReader(text)); ; {
		rest := strings.TrimLeft(text[d.InputOffset():], spaces)
		var value json.RawMessage
		switch err := d.Decode(&value); {
		case !strings.HasPrefix(rest, "{"):
			return false
		case errors.Is(err, io.ErrUnexpectedEOF):
			// A truncated line may be followed by a separate value, so that proves nothing.
			_, more, ended := strings.Cut(rest, newline)
			if strings.Trim(more, spaces) == "" {
				return ended && len(rest) == len(text)
			}
			return more[0] != '{' && more[0] != '['
		case err != nil:
			return false
		case strings.Contains(string(value), newline):
			return true
		}
	}
}

// nextJSON splits off one value, or the text between two values. It only counts brackets; the parser validates.
func nextJSON(text string) (row string, taken int) {
	if between := len(text) - len(strings.TrimLeft(text, spaces+",]")); between > 0 {
		return "", between
	}
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == '\\':
			i++
		case c == '"', quoted && c == '\n': // a string does not span lines, so a quote that is missing costs little
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case depth == 0 && strings.IndexByte(spaces+",]", c) >= 0:
			return text[:i], i
		case c == '}' || c == ']':
			if depth--; depth <= 0 {
				return text[:i+1], i + 1
			}
		}
	}
	return "", 0
}

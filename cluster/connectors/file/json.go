package file

import "strings"

const spaces = " \t\r\n"

// jsonLayout tells values with a line each from one array, whose bracket it skips, and from objects that are spread over lines.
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
	return false, 0
}

// nextJSON cuts off one value, or what stands between two. It only counts brackets: the parser judges.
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

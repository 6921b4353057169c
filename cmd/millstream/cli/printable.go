package cli

// Clients choose group names, transactional IDs and client IDs, which may contain any bytes. Printed unescaped, these could forge
// a line or a column, or inject escape sequences into the operator's terminal.

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// isControl reports whether a character is a control character, which affects the text around it.
func isControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// printable returns text unchanged, or quoted and escaped if it contains control characters.
func printable(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isControl) {
		return text
	}
	return strconv.Quote(text)
}

// printableJSON escapes the control characters that the encoder leaves alone. In JSON, non-ASCII characters occur only inside
// strings.
func printableJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r >= unicode.MaxASCII && isControl(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// printableYAML quotes strings with control characters, which the encoder would leave bare and thereby invalid as YAML.
type printableYAML struct{}

// Visit implements ast.Visitor.
func (v printableYAML) Visit(n ast.Node) ast.Visitor {
	if s, ok := n.(*ast.StringNode); ok && strings.ContainsFunc(s.Value, func(r rune) bool { return r != '\n' && isControl(r) }) {
		s.Token.Type = token.DoubleQuoteType
	}
	return v
}

package cli

// Clients choose the names of groups and transactions, and their own, of any bytes. Printed as they are, those could forge a line
// or a column, or steer the terminal of who looks.

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// steering reports whether a character acts on the text around it.
func steering(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// printable is text as it is, or in quotes and with escapes where it could do more than be read.
func printable(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, steering) {
		return text
	}
	return strconv.Quote(text)
}

// printableJSON escapes what the encoder leaves as it is. Beyond ASCII there is nothing outside of strings.
func printableJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r >= unicode.MaxASCII && steering(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// printableYAML has the strings quoted that the encoder would leave bare, which is no YAML either.
type printableYAML struct{}

// Visit implements ast.Visitor.
func (v printableYAML) Visit(n ast.Node) ast.Visitor {
	if s, ok := n.(*ast.StringNode); ok && strings.ContainsFunc(s.Value, func(r rune) bool { return r != '\n' && steering(r) }) {
		s.Token.Type = token.DoubleQuoteType
	}
	return v
}

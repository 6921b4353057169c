package topology

import (
	"fmt"
	"strings"
	"unicode"
)

// maxLabelRunes keeps a label short enough for a line of a diagram.
const maxLabelRunes = 120

// Label sets what diagrams, traces and errors call the nodes that are added from now on; "" returns to their names. Unlike a name,
// a label need not be unique, and nothing that is stored depends on it. It is cut to one short line.
func (b *Builder) Label(label string) {
	b.label = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, fmt.Sprintf("%.*s", maxLabelRunes, label))
}

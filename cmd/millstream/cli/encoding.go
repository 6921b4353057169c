package cli

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/transform"

	"github.com/millstream-io/millstream/proto/bom"
)

// textEncoding is how the bytes of text input are read. Text that is marked says it itself; the option
// --encoding is for text that is not.
type textEncoding struct {
	name    string            // "" is none that was named: bytes are taken as they are, without the mark
	asIs    bool              // every byte stays, marks and carriage returns too
	strict  bool              // lines that are no UTF-8 are refused
	decoder encoding.Encoding // nil: nothing to decode
}

// asItIs is the name of no encoding at all.
const asItIs = "none"

// parseEncoding reads the option --encoding.
func parseEncoding(name string) (textEncoding, error) {
	switch strings.ToLower(name) {
	case "":
		return textEncoding{}, nil
	case asItIs:
		return textEncoding{name: asItIs, asIs: true}, nil
	case "utf-8", "utf8":
		return textEncoding{name: "UTF-8", strict: true}, nil
	}
	e, err := htmlindex.Get(name)
	if err != nil {
		return textEncoding{}, usage("--encoding %q is unknown", name).
			hint("utf-8, utf-16le, latin1, windows-1252, shift_jis and so on, or none: every byte stays")
	}
	return textEncoding{name: name, decoder: e}, nil
}

// open begins to read text: it takes the mark away and returns what is behind it in UTF-8, and how it was
// encoded. It blocks until there is something to read, and never for more than a mark has.
func (e textEncoding) open(in io.Reader) (io.Reader, textEncoding, error) {
	if e.asIs {
		return in, e, nil
	}
	b := bufio.NewReaderSize(in, 64<<10)
	if m, ok := bom.Of(beginning(b)); ok && (m.Name != bom.UTF16 || !halfACharacter(b)) {
		e = textEncoding{name: m.Name, decoder: m.Encoding}
		if _, err := b.Discard(len(m.Bytes)); err != nil {
			return nil, e, fmt.Errorf("read the mark: %w", err)
		}
	}
	if e.name == "" && looksLikeUTF16(b) {
		return nil, e, usage("the input looks like UTF-16 without a byte-order mark").
			hint("--encoding utf-16le (or utf-16be), or --encoding none to take every byte as it is")
	}
	if e.decoder == nil {
		return b, e, nil
	}
	return transform.NewReader(b, e.decoder.NewDecoder()), e, nil
}

// readText reads a file of settings, in whichever encoding its mark names: an editor or PowerShell's `>`
// may have chosen.
func readText(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	in, _, err := textEncoding{}.open(f)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(in)
}

// halfACharacter reports whether all that stands behind the mark of UTF-16 is one byte: then it is none.
func halfACharacter(b *bufio.Reader) bool {
	head, _ := b.Peek(4) // fewer at the end
	return len(head) == 3
}

// beginning reads as much as is needed to tell which mark stands at the beginning, so that a line that
// somebody has just typed does not wait for the next one.
func beginning(b *bufio.Reader) (head []byte) {
	for err := error(nil); err == nil && bom.Undecided(head); {
		head, err = b.Peek(len(head) + 1)
	}
	return head
}

// looksLikeUTF16 reports whether what has come so far is plain letters with a zero beside each.
func looksLikeUTF16(b *bufio.Reader) bool {
	head, err := b.Peek(min(b.Buffered(), 64) &^ 1)
	if err != nil || len(head) < 4 {
		return false
	}
	zeros := 0 // at which place of a pair
	if head[1] == 0 {
		zeros = 1
	}
	for i, c := range head {
		plain := ' ' <= c && c <= '~' || c == '\t' || c == '\r' || c == '\n'
		if i%2 == zeros && c != 0 || i%2 != zeros && !plain {
			return false
		}
	}
	return true
}

// check refuses a line that is not what the encoding says. A decoder puts a sign of its own in the place of
// what it cannot read: a line with one would be stored garbled.
func (e textEncoding) check(line []byte, n int64) error {
	switch {
	case e.decoder != nil && bytes.ContainsRune(line, utf8.RuneError):
	case e.strict && !utf8.Valid(line):
	default:
		return nil
	}
	return fail(exitFailure, fmt.Sprintf("line %d is not in the encoding %s", n, e.name)).
		hint("--encoding with the right one, such as latin1; or --encoding none to take every byte as it is")
}

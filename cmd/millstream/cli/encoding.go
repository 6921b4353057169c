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

// textEncoding is how the bytes of text input are decoded. A byte-order mark decides if there is one; --encoding is for text
// without one.
type textEncoding struct {
	name    string            // "": none was named, and bytes are taken as they are, except for the byte-order mark
	asIs    bool              // keep every byte, including byte-order marks and carriage returns
	strict  bool              // reject lines that are not UTF-8
	decoder encoding.Encoding // nil: nothing to decode
}

// noEncoding is the value of --encoding that disables decoding.
const noEncoding = "none"

// parseEncoding reads the option --encoding.
func parseEncoding(name string) (textEncoding, error) {
	switch strings.ToLower(name) {
	case "":
		return textEncoding{}, nil
	case noEncoding:
		return textEncoding{name: noEncoding, asIs: true}, nil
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

// open starts reading text. It strips the byte-order mark, and returns the rest as UTF-8 together with the detected encoding. It
// blocks until there is input, but never waits for more bytes than a mark has.
func (e textEncoding) open(in io.Reader) (io.Reader, textEncoding, error) {
	if e.asIs {
		return in, e, nil
	}
	b := bufio.NewReaderSize(in, 64<<10)
	if m, ok := bom.Of(beginning(b)); ok && (m.Name != bom.UTF16 || !oneByteAfterMark(b)) {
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

// readText reads a settings file in the encoding that its byte-order mark names, which an editor or PowerShell's `>` may have
// chosen.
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

// oneByteAfterMark reports whether only one byte follows a UTF-16 byte-order mark, in which case it is not a mark.
func oneByteAfterMark(b *bufio.Reader) bool {
	head, _ := b.Peek(4) // fewer at the end
	return len(head) == 3
}

// beginning peeks only as far as needed to identify a byte-order mark, so that a line typed at a terminal does not wait for the
// next one.
func beginning(b *bufio.Reader) (head []byte) {
	for err := error(nil); err == nil && bom.Undecided(head); {
		head, err = b.Peek(len(head) + 1)
	}
	return head
}

// looksLikeUTF16 reports whether the input so far is ASCII characters alternating with zero bytes.
func looksLikeUTF16(b *bufio.Reader) bool {
	head, err := b.Peek(min(b.Buffered(), 64) &^ 1)
	if err != nil || len(head) < 4 {
		return false
	}
	zeros := 0 // which byte of a pair is zero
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

// check rejects a line that is not valid in the encoding. A decoder substitutes U+FFFD for bytes that it cannot read, so such a
// line would be stored garbled.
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

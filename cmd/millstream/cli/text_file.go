package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"
)

// maxTextBytes leaves room in a request for the escapes of JSON.
const maxTextBytes = 4 << 20

func cannotRead(name, what string) *failure {
	if name == "-" {
		name = "standard input"
	}
	return fail(exitFailure, name+" cannot be read as "+what)
}

// readWhole reads a text file, or standard input for "-". For errors, what describes the expected content, and ifLarge is the
// hint for input that is too large.
func (s *shell) readWhole(name, what, ifLarge string) (string, error) {
	return s.readAtMost(maxTextBytes, name, what, ifLarge)
}

// readAtMost is readWhole with a size limit, which must be a whole number of MiB.
func (s *shell) readAtMost(most int, name, what, ifLarge string) (string, error) {
	in, bad := s.Stdin, cannotRead(name, what)
	if name != "-" {
		f, err := os.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			bad.code = exitNotFound
		}
		if err != nil {
			return "", bad.because("%v", errors.Unwrap(err))
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	in, encoded, err := textEncoding{}.open(in)
	if err != nil {
		return "", bad.because("it looks like UTF-16 without a byte-order mark").hint("save it as UTF-8")
	}
	b, err := io.ReadAll(io.LimitReader(in, int64(most)+1))
	switch {
	case err != nil:
		return "", bad.because("%v", err)
	case len(b) > most:
		return "", bad.because("it has more than %d MiB", most>>20).hint("%s", ifLarge)
	}
	number := int64(0)
	for line := range strings.Lines(string(b)) {
		number++
		if !utf8.ValidString(line) || strings.ContainsRune(line, 0) || encoded.check([]byte(line), number) != nil {
			return "", bad.because("line %d is not text in UTF-8 or UTF-16", number).hint("save it as UTF-8")
		}
	}
	return string(b), nil
}

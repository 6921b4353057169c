package cli

// Secrets come from files, the environment or the terminal. Errors about them name the place, and never what stands there.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"golang.org/x/term"
)

// mostSecretBytes bounds a password or a token; the largest tokens have a few KiB.
const mostSecretBytes = 64 << 10

// readSecret reads a file with one password or token.
func readSecret(name string) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // it was only read
	secret, err := secretFrom(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return secret, nil
}

// secretFrom reads one line as editors and shells save it: the mark of its encoding and the space around it are no part of it.
func secretFrom(in io.Reader) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(in, mostSecretBytes+1))
	if err != nil {
		return "", err
	}
	if len(raw) > mostSecretBytes {
		return "", fmt.Errorf("it has more than %d bytes", mostSecretBytes)
	}
	decoded, _, err := textEncoding{}.open(bytes.NewReader(raw))
	if err == nil {
		raw, err = io.ReadAll(decoded)
	}
	secret := strings.Trim(string(raw), " \t\r\n")
	switch {
	case err == nil && secret == "":
		return "", errors.New("it is empty")
	case err != nil, strings.ContainsAny(secret, "\x00"+string(utf8.RuneError)):
		return "", errors.New("it is neither UTF-8 nor UTF-16 with a byte-order mark; save it as UTF-8")
	case strings.ContainsAny(secret, "\r\n"):
		return "", errors.New("it has more than one line")
	case strings.ContainsFunc(secret, unicode.IsControl):
		return "", errors.New("it has a tab or another control character")
	}
	return secret, nil
}

var nearSecret = regexp.MustCompile(`(?i)secret|admin|password|token`)

// yamlFault says what is wrong with a text. The parser quotes what it stumbles over, so of a text that may hold a secret it
// tells the place alone.
func yamlFault(text []byte, err error) string {
	if !nearSecret.Match(text) {
		return yaml.FormatError(err, false, false)
	}
	const advice = "a value with signs such as * @ : # or { needs quotes, and each key stands once"
	if at, ok := errors.AsType[yaml.Error](err); ok && at.GetToken() != nil {
		return fmt.Sprintf("see line %d, column %d: %s", at.GetToken().Position.Line, at.GetToken().Position.Column, advice)
	}
	return advice
}

// askSecret asks on the terminal, which shows nothing of the answer; asked is false where there is none, or nobody waits for a
// question. Standard input may be the records of produce meanwhile.
func (s *shell) askSecret(question string) (answer string, asked bool, err error) {
	in := s.Stdin
	if _, isFile := s.Stderr.(*os.File); isFile && !isTerminal(in) && isTerminal(s.Stderr) {
		if tty, err := os.Open("/dev/tty"); err == nil {
			defer func() { _ = tty.Close() }() // it was only read
			in = tty
		}
	}
	if s.completing || !isTerminal(in) {
		return "", false, nil
	}
	if f, ok := in.(*os.File); ok { // raw, so that Ctrl-C ends the question and leaves the terminal as it was
		before, err := term.MakeRaw(int(f.Fd()))
		if err != nil {
			return "", true, unreadable("terminal", err)
		}
		defer func() { _ = term.Restore(int(f.Fd()), before) }() // nothing else could be done
	}
	answer, err = term.NewTerminal(byteWise{in, s.Stderr}, "").ReadPassword(question)
	if err != nil && !errors.Is(err, term.ErrPasteIndicator) {
		fmt.Fprint(s.Stderr, "\r\n")
		return "", true, silent(exitInterrupted)
	}
	return answer, true, nil
}

// byteWise is a terminal that is read byte by byte: what is typed behind an answer belongs to the next who reads.
type byteWise struct {
	in io.Reader
	io.Writer
}

// Read is as io.Reader's.
func (k byteWise) Read(p []byte) (int, error) { return k.in.Read(p[:min(len(p), 1)]) }

package cli

// Secrets come from files, the environment or the terminal. Errors about them name the source, never the content.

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

// maxSecretBytes bounds a password or a token; the largest tokens have a few KiB.
const maxSecretBytes = 64 << 10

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

// secretFrom reads one line as editors and shells save it, without its byte-order mark and surrounding white space.
func secretFrom(in io.Reader) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(in, maxSecretBytes+1))
	if err != nil {
		return "", err
	}
	if len(raw) > maxSecretBytes {
		return "", fmt.Errorf("it has more than %d bytes", maxSecretBytes)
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

// yamlFault describes a YAML syntax error. The parser quotes the offending text, so for a file that may hold a secret only the
// line and column are reported.
func yamlFault(text []byte, err error) string {
	if !nearSecret.Match(text) {
		return yaml.FormatError(err, false, false)
	}
	const advice = "a value with characters such as * @ : # or { needs quotes, and keys must be unique"
	if at, ok := errors.AsType[yaml.Error](err); ok && at.GetToken() != nil {
		return fmt.Sprintf("see line %d, column %d: %s", at.GetToken().Position.Line, at.GetToken().Position.Column, advice)
	}
	return advice
}

// promptSecret prompts on the terminal without echo. asked is false if there is no terminal, or during shell completion. If
// standard input is not a terminal, it may carry the records of produce, and /dev/tty is read instead.
func (s *shell) promptSecret(question string) (answer string, asked bool, err error) {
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
	if f, ok := in.(*os.File); ok { // raw mode, so that Ctrl-C ends the prompt and the terminal is restored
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

// byteWise reads a terminal one byte at a time, so that input typed after the secret is left for the next reader.
type byteWise struct {
	in io.Reader
	io.Writer
}

// Read implements io.Reader.
func (k byteWise) Read(p []byte) (int, error) { return k.in.Read(p[:min(len(p), 1)]) }

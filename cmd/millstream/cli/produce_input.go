package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/proto/backoff"
)

// maxLine bounds the memory that one line of input may take.
const maxLine = 64 << 20

// returnWindow is how many bytes without a line feed must follow the first carriage return before carriage returns count as line
// ends.
const returnWindow = 64 << 10

// cutGrace is how long to wait for an interrupt after a pipe has ended. Ctrl-C also ends the program that writes into the pipe,
// and the end of input may arrive before the signal.
const cutGrace = 250 * time.Millisecond

// The input formats.
const (
	inputLines  = "lines"
	inputJSON   = "json"
	inputBinary = "binary"
)

// inputForm returns the input format that the flags select.
func inputForm(c *urfave.Context) (string, error) {
	form := c.String("input")
	switch {
	case form != inputLines && form != inputJSON && form != inputBinary:
		return "", usage("unknown form %q for --input", form).hint("lines, json or binary")
	case form != inputLines && c.IsSet("format"):
		return "", usage("--input %s and --format exclude each other", form).hint("one of them")
	case form == inputBinary && c.IsSet("encoding"):
		return "", usage("--input binary and --encoding exclude each other").hint("one of them")
	case c.Bool("null") && (c.IsSet("input") || c.IsSet("file") || c.IsSet("format")):
		return "", usage("--null reads no input").hint("--empty-as-null, for input with empty values")
	case c.Bool("keep-partition") && (form != inputJSON || c.IsSet("partition")):
		return "", usage("--keep-partition is for --input json, without --partition").hint("--partition P")
	}
	return form, nil
}

// input splits what produce reads into pieces: lines, or the whole input as one. If an interrupt or an error cuts the input off,
// the unterminated last line is not returned.
type input struct {
	ctx   context.Context
	in    io.Reader
	file  *os.File // closed by the command, if the command opened it
	live  bool     // the writer may have been interrupted together with this process
	whole bool     // the whole input is one piece
	text  textEncoding
	doubt func(format string, args ...any) // called for the first line that is not text; may be nil
	meter *meter

	scan *bufio.Scanner
	n    int64 // pieces returned
	err  error // the error that ended reading

	returns     bool // a carriage return ends a line too
	afterReturn bool // a carriage return ended the last line, so a line feed may belong to it
}

// openInput opens the input that the flags name. The caller closes it.
func (s *shell) openInput(c *urfave.Context, form string) (i *input, err error) {
	i = &input{ctx: c.Context, in: s.Stdin, whole: form == inputBinary}
	if i.text, err = parseEncoding(c.String("encoding")); err != nil {
		return nil, err
	}
	switch {
	case c.Bool("null"):
		i.in = strings.NewReader("\n")
		return i, nil
	case i.whole:
		i.text.asIs = true
	case form == inputLines:
		i.doubt = s.notef
	}
	if name := c.String("file"); name != "" && name != "-" {
		if i.file, err = os.Open(name); err != nil {
			return nil, fail(exitFailure, "the file cannot be read").because("%v", err)
		}
		i.in = i.file
	}
	f, ok := i.in.(*os.File)
	if !ok {
		return i, nil
	}
	fi, err := f.Stat()
	i.live = err != nil || !fi.Mode().IsRegular()
	if !i.live && i.file != nil {
		i.meter = s.meter("sending "+filepath.Base(f.Name()), fi.Size(), true)
	}
	return i, nil
}

func (i *input) close() {
	i.meter.end()
	if i.file != nil {
		_ = i.file.Close() // it was only read
	}
}

// next reads one piece, which is valid until the next call. It blocks until there is one, and returns false at the end.
func (i *input) next() ([]byte, bool, error) {
	if i.scan == nil {
		r, text, err := i.text.open(i)
		if err != nil {
			return nil, false, err
		}
		i.text, i.scan = text, bufio.NewScanner(r)
		i.scan.Buffer(make([]byte, 64<<10), maxLine)
		i.scan.Split(i.split)
	}
	if !i.scan.Scan() {
		return nil, false, i.ended(i.scan.Err())
	}
	i.n++
	piece := i.scan.Bytes()
	if i.text.asIs {
		return piece, true, nil
	}
	if i.doubt != nil && i.text.decoder == nil && !i.text.strict && !utf8.Valid(piece) {
		i.doubt("line %d is not UTF-8 and is sent byte for byte; --encoding latin1, say, would convert it", i.n)
		i.doubt = nil
	}
	return piece, true, i.text.check(piece, i.n)
}

// ended explains why the input ended.
func (i *input) ended(err error) error {
	switch {
	case i.ctx.Err() != nil:
		return i.ctx.Err()
	case errors.Is(err, bufio.ErrTooLong) && i.whole:
		return fail(exitFailure, fmt.Sprintf("the input has more than %d MiB", maxLine>>20))
	case errors.Is(err, bufio.ErrTooLong):
		return fail(exitFailure, fmt.Sprintf("line %d has more than %d MiB", i.n+1, maxLine>>20))
	case err != nil:
		return fail(exitFailure, "the input cannot be read").because("%v", err)
	}
	return nil
}

// split is a bufio.SplitFunc.
func (i *input) split(data []byte, atEnd bool) (advance int, piece []byte, err error) {
	if i.n == 0 && !i.whole && !i.text.asIs {
		i.returns = endsInReturns(data, atEnd)
	}
	if i.afterReturn && len(data) > 0 && data[0] == '\n' {
		advance, data = 1, data[1:]
	}
	ends := "\n"
	if i.returns {
		ends = "\r\n"
	}
	end := bytes.IndexAny(data, ends)
	switch {
	case !i.whole && end >= 0:
		piece, i.afterReturn = i.trim(data[:end]), data[end] == '\r'
		if i.n == 0 && i.doubt != nil && !i.text.asIs && bytes.IndexByte(bytes.TrimRight(piece, "\r"), '\r') >= 0 {
			i.doubt("line 1 ends in a line feed, so the carriage returns in it stay; if they end lines too: tr '\\r' '\\n'")
		}
		return advance + end + 1, piece, nil
	case !atEnd || !i.whole && len(data) == 0 || i.cutOff():
		return 0, nil, nil
	case i.whole:
		return len(data), data, bufio.ErrFinalToken
	}
	return advance + len(data), i.trim(data), nil
}

// endsInReturns reports whether the start of the input shows that its lines end in carriage returns, as on classic Mac OS. If
// lines end in line feeds, a carriage return within a line is data.
func endsInReturns(data []byte, atEnd bool) bool {
	first := bytes.IndexByte(data, '\r')
	if first < 0 {
		return false
	}
	window := first + returnWindow
	return (atEnd || len(data) >= window) && bytes.IndexByte(data[:min(len(data), window)], '\n') < 0
}

// trim removes the carriage return of a CRLF line end.
func (i *input) trim(line []byte) []byte {
	if i.text.asIs {
		return line
	}
	return bytes.TrimSuffix(line, []byte("\r"))
}

// cutOff reports whether the input was interrupted before its real end.
func (i *input) cutOff() bool {
	if i.err == io.EOF && i.live {
		_ = backoff.Sleep(i.ctx, cutGrace)
	}
	return i.err != io.EOF || i.ctx.Err() != nil
}

// Read implements io.Reader for the decoder. It returns when the context ends, since a terminal would otherwise block the command
// until the next line. The reading goroutine then stays blocked, but the process is about to exit.
func (i *input) Read(p []byte) (int, error) {
	type result struct {
		n   int
		err error
	}
	if i.err == nil {
		i.err = i.ctx.Err()
	}
	if i.err != nil { // a terminal would deliver more input after EOF
		return 0, i.err
	}
	done := make(chan result, 1)
	buf := make([]byte, len(p))
	go func() {
		n, err := i.in.Read(buf)
		done <- result{n, err}
	}()
	select {
	case got := <-done:
		copy(p, buf[:got.n])
		i.meter.add(int64(got.n))
		i.err = got.err
		return got.n, got.err
	case <-i.ctx.Done():
		i.err = i.ctx.Err()
		return 0, i.err
	}
}

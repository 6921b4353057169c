package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const promptHelp = `A statement ends with a semicolon, and may have several lines.
  SHOW TOPICS;   SHOW STREAMS;   SHOW TABLES;   SHOW VIEWS;   SHOW QUERIES;   SHOW FUNCTIONS;
  PRINT topic FROM BEGINNING LIMIT 5;
  SELECT * FROM name LIMIT 5;        the current rows
  SELECT * FROM name EMIT CHANGES;   new rows, until Ctrl-C
  CREATE STREAM name AS SELECT …;    keeps running after this prompt has ended
  CREATE MATERIALIZED VIEW name AS SELECT …;   likewise, and always equals its SELECT
  DESCRIBE name;   EXPLAIN query;   TERMINATE query;   SET 'auto.offset.reset' = 'earliest';
Up and down go through the history. Ctrl-C ends a query or drops what was typed; exit or Ctrl-D ends the prompt.`

const (
	ctrlC = 0x03
	ctrlE = 0x05 // to the end of the line
)

// terminalInput reads the terminal's input. It ends with its context, and makes Ctrl-C cancel the line rather than end the input.
type terminalInput struct {
	in          io.Reader
	done        <-chan struct{}
	left        []byte
	interrupted bool
}

// Read returns one byte at a time, so that the editor holds nothing of a later line when Ctrl-C comes.
func (k *terminalInput) Read(b []byte) (int, error) {
	if len(k.left) == 0 {
		// A read of a terminal cannot be interrupted. Its goroutine is abandoned only when the process exits.
		typed := make(chan []byte, 1)
		go func() {
			buffer := make([]byte, 4096)
			n, _ := k.in.Read(buffer) // zero bytes mean the end, whatever the error
			typed <- buffer[:n]
		}()
		select {
		case k.left = <-typed:
		case <-k.done:
		}
	}
	if len(k.left) == 0 {
		return 0, io.EOF
	}
	b[0] = k.left[0]
	if b[0] == ctrlC {
		k.interrupted, b[0], k.left[0] = true, ctrlE, '\r'
		return 1, nil
	}
	k.left = k.left[1:]
	return 1, nil
}

// prompt runs what is typed, until exit. A statement that fails does not end it.
func (q *sqlSession) prompt(ctx context.Context) error {
	first, cancel := context.WithTimeout(ctx, q.timeout)
	_, err := q.client.Execute(first, "SHOW PROPERTIES;", nil) // report a wrong address before the user types
	cancel()
	if err != nil {
		return q.failed(ctx, err)
	}
	keys, history := &terminalInput{in: q.Stdin, done: ctx.Done()}, q.openHistory()
	editor := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{keys, q.Stderr}, "")
	editor.History = history
	q.notef("SQL at %s. A statement ends with a semicolon; help says more, exit ends.", q.way.addr)
	for text := ""; ; {
		line, err := q.readLine(editor, text != "")
		word := strings.ToLower(strings.Trim(line, "; "))
		switch {
		case errors.Is(err, io.EOF):
			q.sayf("")
			return ctx.Err()
		case err != nil:
			return fail(exitFailure, "the terminal cannot be read").because("%v", err)
		case keys.interrupted:
			keys.interrupted, text = false, ""
		case text == "" && (word == "exit" || word == "quit" || word == `\q`):
			return nil
		case text == "" && (word == "help" || word == "?" || word == `\?`):
			q.sayf("%s", promptHelp)
		case text == "" && (word == "" || strings.HasPrefix(word, "--")):
		default:
			text += line + "\n"
			if syntax.Complete(text) {
				history.keep(text)
				q.runTyped(ctx, text)
				text = ""
			}
		}
	}
}

// readLine keeps the terminal in raw mode only while it waits for a line, so that Ctrl-C is a signal during a query.
func (q *sqlSession) readLine(editor *term.Terminal, goesOn bool) (string, error) {
	if f, ok := q.Stdin.(*os.File); ok {
		was, err := term.MakeRaw(int(f.Fd()))
		if err != nil {
			return "", fmt.Errorf("set the terminal to raw mode: %w", err)
		}
		defer func() { _ = term.Restore(int(f.Fd()), was) }() // the terminal has gone
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			_ = editor.SetSize(width, height) // likewise
		}
	}
	editor.SetPrompt("sql> ")
	if goesOn {
		editor.SetPrompt("  -> ")
	}
	return editor.ReadLine()
}

// runTyped runs statements so that Ctrl-C cancels only them, not the prompt.
func (q *sqlSession) runTyped(ctx context.Context, text string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if q.interrupt != nil {
		q.interrupt.Store(&cancel)
		defer q.interrupt.Store(nil)
	}
	if q.report(ctx, q.run(ctx, text)) == exitInterrupted {
		q.sayf("")
	}
}

package cli

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (s *shell) sqlCommand() *urfave.Command {
	return &urfave.Command{
		Name: "sql", Usage: "run streaming SQL statements: from a prompt, a file or standard input", Action: s.sql,
		Description: "Without -e and -f it is a prompt on a terminal, and reads standard input elsewhere. Nothing runs unless all parses.\n" +
			"SELECT … EMIT CHANGES runs until Ctrl-C, or until its LIMIT.",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "execute", Aliases: []string{"e"}, Usage: "run these `STATEMENTS`"},
			&urfave.StringFlag{Name: "file", Aliases: []string{"f"}, Usage: "run the statements in `FILE`; - is standard input"},
			&urfave.StringFlag{Name: "output", Aliases: []string{"format"}, Value: "table",
				Usage: "`FORM` of the results: table, or json for one object a line"},
			&urfave.DurationFlag{Name: "timeout", Value: time.Minute, Usage: "wait at most `DURATION` for statements other than queries"},
			httpFlag(), contextFlag(),
		},
	}
}

// sqlSession runs one user's statements, with the properties that SET has set.
type sqlSession struct {
	*shell
	way        way
	client     *ksql.Client
	json       bool
	timeout    time.Duration
	properties map[string]string
}

func (s *shell) sql(c *urfave.Context) error {
	form := c.String("output")
	switch {
	case c.NArg() > 0:
		return usage("millstream sql takes no arguments").hint("-e 'STATEMENTS' in quotes, or -f FILE")
	case c.IsSet("execute") && c.IsSet("file"):
		return usage("-e and -f exclude each other").hint("one of them")
	case form != "table" && form != "json":
		return usage("unknown form %q for --output", form).hint("table or json")
	}
	w, err := s.wayTo(strings.TrimSuffix(strings.TrimPrefix(c.String(httpDoor.flag), "http://"), "/"), httpDoor)
	if err != nil {
		return err
	}
	o := ksql.Options{TLS: w.tls, User: w.user, Password: w.password}
	if w.token != "" {
		o.Token = w.tokens(time.Now)
	}
	q := &sqlSession{
		shell: s, way: w, client: ksql.New(w.addr, o), json: form == "json", timeout: c.Duration("timeout"), properties: map[string]string{},
	}
	defer q.client.Close()
	text := c.String("execute")
	switch {
	case c.IsSet("execute"):
	case c.IsSet("file"):
		text, err = s.readSQL(c.String("file"))
	case isTerminal(s.Stdin):
		return q.prompt(c.Context)
	default:
		text, err = s.readSQL("-")
	}
	if err != nil {
		return err
	}
	return q.run(c.Context, text)
}

// readSQL reads a file of statements, or with "-" standard input.
func (s *shell) readSQL(name string) (string, error) {
	return s.readWhole(name, "SQL", "several files, or `millstream produce` for many records")
}

// run runs statements until one fails. Consecutive statements other than queries go in one request, so that none runs unless all
// of them bind.
func (q *sqlSession) run(ctx context.Context, text string) error {
	all, err := statements.Request{Text: text, Properties: q.properties}.Parse()
	switch {
	case err != nil:
		return q.marked(exitFailure, syntax.Marked(text, err))
	case len(all) == 0:
		return usage("there is no statement to run").hint("millstream sql -e 'SHOW TOPICS;'")
	}
	for len(all) > 0 && err == nil {
		n := 1
		for !givesRows(all[0]) && n < len(all) && !givesRows(all[n]) {
			n++
		}
		if part := atOriginalPosition(text, all[0].Span(), all[n-1].Span()); givesRows(all[0]) {
			err = q.query(ctx, part)
		} else {
			err = q.execute(ctx, part, all[:n])
		}
		all = all[n:]
	}
	return err
}

func givesRows(s syntax.Statement) bool {
	switch s.(type) {
	case *syntax.Query, *syntax.Print:
		return true
	}
	return false
}

// atOriginalPosition returns a part of text, padded to its original line and column, so that errors refer to the user's input.
func atOriginalPosition(text string, first, last syntax.Written) string {
	return strings.Repeat("\n", first.Pos.Line-1) + strings.Repeat(" ", first.Pos.Column-1) +
		text[first.Pos.Offset:last.Pos.Offset+len(last.Text)] + ";"
}

func (q *sqlSession) execute(ctx context.Context, text string, parsed []syntax.Statement) error {
	limited, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()
	done, err := q.client.Execute(limited, text, q.properties)
	if refusal, ok := errors.AsType[*ksql.Error](err); ok {
		done = refusal.Entities
	}
	for i, e := range done[:min(len(done), len(parsed))] {
		if set, ok := parsed[i].(*syntax.Set); ok {
			if q.warn(e.Warnings); len(e.Warnings) == 0 { // otherwise the node ignores the property
				q.remember(set)
			}
		} else if err := q.showEntity(e); err != nil {
			return err
		}
	}
	return q.failed(ctx, err)
}

func (q *sqlSession) remember(set *syntax.Set) {
	name := strings.TrimPrefix(strings.ToLower(set.Key), "ksql.streams.")
	q.properties[name] = set.Value
	if set.Unset {
		delete(q.properties, name)
		q.notef("%s has its default again", printable(name))
	} else {
		q.notef("%s is %s from now on", printable(name), printable(set.Value))
	}
}

func (q *sqlSession) query(ctx context.Context, text string) error {
	rows := &rowPrinter{q: q}
	ending, err := q.client.Query(ctx, text, q.properties, rows)
	rows.print()
	if rows.err != nil {
		return rows.err
	}
	if err != nil {
		return q.failed(ctx, err)
	}
	q.warn(ending.Warnings)
	q.notef("%s (%s)", count(rows.count, "row"), printable(ending.Message))
	return nil
}

func (q *sqlSession) warn(all []ksql.Warning) {
	for _, w := range all {
		if strings.HasPrefix(w.Message, "warning: ") {
			q.sayf("%s", printableLines(w.Message))
		} else {
			q.notef("note: %s", printableLines(w.Message))
		}
	}
}

// marked prints an error that has several lines.
func (q *sqlSession) marked(code int, message string) error {
	q.sayf("error: %s", printableLines(message))
	return fail(code, "")
}

func (q *sqlSession) failed(ctx context.Context, err error) error {
	refusal, told := errors.AsType[*ksql.Error](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case told && fault.CodeOf(refusal) == fault.AuthenticationFailed:
		return q.way.loginRefused(refusal.Message)
	case told && refusal.Hint != "":
		f := q.marked(exitOf(refusal), strings.TrimRight(strings.TrimSuffix(refusal.Message, refusal.Hint), "; \n"))
		q.sayf("  try: %s", printable(refusal.Hint))
		return f
	case told:
		return q.marked(exitOf(refusal), refusal.Message)
	case errors.Is(err, context.DeadlineExceeded):
		return refused("the statements may or may not have been executed", err)
	}
	e, unanswered := errors.AsType[*url.Error](err)
	if !unanswered {
		return fail(exitUnreachable, "there is no complete response from "+q.way.addr).because("%.300v", err).
			hint("check whether the node runs, and whether --%s names its HTTP listener", httpDoor.flag)
	}
	if f := q.way.atOdds(ctx); f != nil {
		return f
	}
	if noun := doorAt(ctx, q.way.addr); noun != "" && noun != httpDoor.noun {
		e.Err = errors.New("it is " + article(noun) + " listener")
	}
	return q.way.unanswered("no node", e.Err)
}

// printableLines is printable for a text that may have several lines.
func printableLines(text string) string {
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\t", "    ").Replace(text), "\n")
	for i, line := range lines {
		lines[i] = printable(line)
	}
	return strings.Join(lines, "\n")
}

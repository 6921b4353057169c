package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/httpway"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxLogLines     = 10_000  // the most that a node returns
	maxLogLineBytes = 1 << 20 // as JSON; far more than a node retains of one line
)

func (s *shell) appLogsCommand() *urfave.Command {
	return &urfave.Command{
		Name: "logs", Usage: "print what the tasks of an application have logged, on all nodes and in its jobs", ArgsUsage: "NAME",
		Description: "Nodes keep the newest lines in memory, even after an application has ended. They are queried at the\n" +
			"HTTP listener.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "follow", Usage: "keep printing new lines, until Ctrl-C"},
			&urfave.StringFlag{Name: "level", Usage: "only lines of `LEVEL` and above: debug, info, warn or error"},
			&urfave.StringFlag{Name: "since", Usage: "only lines from `TIME` on: 10m, 2026-01-31T12:00:00Z"},
			&urfave.StringFlag{Name: "contains", Usage: "only lines that contain `TEXT`, ignoring case"},
			&urfave.IntFlag{Name: "lines", Aliases: []string{"n"}, Value: 100, Usage: "start with the last `N` lines"},
			outputFlag(), httpFlag(), contextFlag(), timeoutFlag(),
		},
		Action: s.appLogs,
	}
}

// logsQuery validates the flags and converts them to the query parameters of the node's route.
func logsQuery(c *urfave.Context, name string) (url.Values, error) {
	if name == "" {
		return nil, usage("app logs takes a NAME").hint("`millstream app ls` lists the applications that run in nodes")
	}
	n, level, since := c.Int("lines"), c.String("level"), c.String("since")
	if n < 0 || n > maxLogLines {
		return nil, usage("--lines %d is not a valid number of lines", n).hint("0 to %d", maxLogLines)
	}
	if level != "" && new(slog.Level).UnmarshalText([]byte(level)) != nil {
		return nil, usage("--level %q is not a log level", level).hint("debug, info, warn or error")
	}
	if _, err := time.ParseDuration(since); err != nil && since != "" { // the node resolves a duration against its own clock
		t, ok := seek.ParseTime(since, time.Now())
		if !ok {
			return nil, usage("--since %q is no time", since).hint("an age such as 10m, or 2026-01-31T12:00:00Z")
		}
		since = strconv.FormatInt(max(t.UnixMilli(), 0), 10)
	}
	return url.Values{
		"app": {name}, "limit": {strconv.Itoa(n)}, "level": {level}, "since": {since}, "contains": {c.String("contains")},
		"follow": {strconv.FormatBool(c.Bool("follow"))},
	}, checkOutput(c.String("output"))
}

func (s *shell) appLogs(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	query, err := logsQuery(c, name)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("the log of application %q could not be read", name)
	return s.callHTTP(c, what, "no node with logs", func(ctx context.Context, w way) error {
		o := httpway.Options{TLS: w.tls, User: w.user, Password: w.password}
		if w.token != "" {
			o.Token = w.tokens(time.Now)
		}
		door := httpway.New(w.addr, "application/json", o)
		defer door.Close()
		lasting, cancel := context.WithCancel(c.Context) // --timeout applies only until the response headers arrive
		defer cancel()
		inTime := context.AfterFunc(ctx, cancel)
		answer, err := door.SendOnce(lasting, http.MethodGet, "/api/v1/logs?"+query.Encode(), nil)
		if err != nil {
			return err
		}
		defer func() { _ = answer.Body.Close() }() // it was only read
		if answer.StatusCode != http.StatusOK {
			return w.logsRefused(what, answer)
		}
		inTime()
		return s.printLogs(c, what, answer.Body)
	})
}

// logResponse is one line of the response: a log line, or the error that ends the stream.
type logResponse struct {
	logbuffer.Line
	Error *struct{ Code, Message, Hint string } `json:"error"`
}

func (a logResponse) refusal() error {
	return fault.Words{Reason: a.Error.Code, Message: a.Error.Message, Hint: a.Error.Hint}.Err()
}

func (w way) logsRefused(what string, answer *http.Response) error {
	var a logResponse
	switch err := json.NewDecoder(io.LimitReader(answer.Body, maxLogLineBytes)).Decode(&a); {
	case err != nil || a.Error == nil:
		return fmt.Errorf("it responds with %s, as a node of an older build does", answer.Status)
	case answer.StatusCode == http.StatusUnauthorized:
		return w.loginRefused(a.Error.Message)
	}
	return refused(what, a.refusal())
}

// printLogs prints lines as they arrive. A line that is not the application's is the node's notice that another node did not
// respond.
func (s *shell) printLogs(c *urfave.Context, what string, body io.Reader) error {
	in, printed, untold := bufio.NewScanner(body), false, false
	in.Buffer(nil, maxLogLineBytes)
	var bad error
	for bad == nil && in.Scan() {
		var a logResponse
		if len(in.Bytes()) == 0 { // a keep-alive
			continue
		}
		switch bad = json.Unmarshal(in.Bytes(), &a); {
		case bad != nil:
		case a.Error != nil:
			return refused(what, a.refusal())
		case a.App == "":
			untold = true
			s.sayf("warning: the lines of node %d are missing: %s", a.Member, printable(oneLine(a.Attrs["err"])))
		default:
			printed = true
			if err := s.printLogLine(c.String("output"), a.Line); err != nil {
				return fail(exitFailure, oneLine(err.Error()))
			}
		}
	}
	switch bad = cmp.Or(bad, in.Err()); {
	case c.Err() != nil:
		return c.Err()
	case bad != nil || c.Bool("follow"):
		return fail(exitUnreachable, what).because("the response was cut off: %v", cmp.Or(bad, errors.New("the node has ended it"))).
			hint("retry, or try another node")
	case untold:
		return fail(exitPartial, "")
	case !printed:
		s.notef("no node has such lines of application %s: nodes keep only the newest, until they stop", printable(c.Args().First()))
	}
	return nil
}

func (s *shell) printLogLine(form string, l logbuffer.Line) error {
	switch form {
	case "table":
		_, err := io.WriteString(s.Stdout, logText(l))
		return err
	case "json": // one object per line, since the stream may never end
		text, err := json.Marshal(l)
		if err == nil {
			_, err = fmt.Fprintln(s.Stdout, printableJSON(string(text)))
		}
		return err
	}
	return s.show(form, listing{value: []logbuffer.Line{l}, names: []string{l.Message}})
}

// logText formats a log line for people. A multi-line value, such as a stack trace, is indented below the line so that it cannot
// be mistaken for another log line.
func logText(l logbuffer.Line) string {
	where := fmt.Sprintf("node %d", l.Member)
	if l.Instance != "" {
		where = "job " + l.Instance
	}
	var line, below strings.Builder
	fmt.Fprintf(&line, "%s\t%s\t%s\t%s\t%s", time.UnixMilli(l.TimeMs).UTC().Format("2006-01-02T15:04:05.000Z"), l.Level,
		printable(where), printable(cmp.Or(l.Task, "-")), printable(l.Message))
	for _, key := range slices.Sorted(maps.Keys(l.Attrs)) {
		value := l.Attrs[key]
		if !strings.Contains(value, "\n") {
			if value == "" || strings.ContainsAny(value, ` "=`) {
				value = strconv.Quote(value)
			}
			fmt.Fprintf(&line, " %s=%s", printable(key), printable(value))
			continue
		}
		fmt.Fprintf(&below, "    %s:\n", printable(key))
		for part := range strings.SplitSeq(strings.TrimRight(value, "\n"), "\n") {
			fmt.Fprintf(&below, "      %s\n", printable(strings.ReplaceAll(part, "\t", "  ")))
		}
	}
	return line.String() + "\n" + below.String()
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

func (s *shell) connectCommand() *urfave.Command {
	const files = "FILE is JSON, YAML or properties, or - for standard input. It contains the settings themselves, or name and config."
	command := func(name, words, about, description string, action urfave.ActionFunc, flags ...urfave.Flag) *urfave.Command {
		timeout := &urfave.DurationFlag{Name: "timeout", Value: time.Minute, Usage: "wait at most `DURATION` for the response"}
		return &urfave.Command{
			Name: name, ArgsUsage: words, Usage: about, Description: description, Action: action,
			Flags: append(flags, httpFlag(), contextFlag(), timeout),
		}
	}
	on := func(name, about string) urfave.Flag { return &urfave.BoolFlag{Name: name, Usage: about} }
	named := func() urfave.Flag {
		return &urfave.StringFlag{Name: "name", Usage: "`NAME` of the connector, overriding the file's"}
	}
	const unasked = "do not ask for confirmation; required without a terminal"
	return &urfave.Command{
		Name: "connect", Usage: "manage connectors, which import records from other systems and export them, without code",
		Subcommands: []*urfave.Command{
			command("plugins", "[PLUGIN]", "list the source and sink plugins of a node, or the settings of one", "", s.connectPlugins,
				on("all", "also converters and transforms"), outputFlag()),
			command("ls", "", "list the connectors and their status", "", s.connectList, outputFlag()),
			command("create", "FILE", "create a connector, and report whether it runs",
				files+"\nThe exit code is 7 if it is created but its tasks do not start.", s.connectCreate, named(),
				on("replace", "replace the settings of an existing connector; it keeps its offsets"),
				on("no-check", "do not test the connection to the external system first"), outputFlag()),
			command("describe", "NAME", "show the tasks, topics and settings of a connector", "", s.connectDescribe, outputFlag()),
			command("pause", "NAME...", "pause connectors", "", s.connectSetState("paused", (*connectors.Client).Pause)),
			command("resume", "NAME...", "resume paused, stopped or failed connectors", "", s.connectSetState("resumed", resumeConnector)),
			command("stop", "NAME...", "stop the tasks of connectors, so that their offsets can be changed", "",
				s.connectSetState("stopped", (*connectors.Client).Stop)),
			command("restart", "NAME", "restart the tasks of a connector from their committed offsets", "", s.connectRestart,
				on("only-failed", "only those that have failed"), &urfave.IntFlag{Name: "task", Usage: "only task `N`", DefaultText: "all"}),
			command("snapshot", "NAME TABLE", "make change data capture take a new snapshot of a table",
				"TABLE is SCHEMA.TABLE. Its rows are emitted again.",
				s.connectSnapshot, on("truncate", "emit a truncation first, even if no row is known to be deleted"),
				on("dismiss", "read nothing: only clear the warning about the table")),
			command("compare", "NAME [TABLE...]", "compare captured tables with their topics, and wait for the results",
				"TABLE is SCHEMA.TABLE; without one, all tables are compared.\n"+
					"The exit code is 1 if a table differs, and otherwise 7 if one cannot be compared.", s.connectCompare, outputFlag()),
			command("skip", "NAME TOPIC PARTITION OFFSET", "make a sink dead-letter one record that it cannot write",
				"The sink's status names the record.", s.connectSkip),
			command("delete", "NAME...", "delete connectors and their offsets; their topics stay", "", s.connectDelete,
				&urfave.BoolFlag{Name: "keep-offsets", Aliases: []string{"keep-positions"},
					Usage: "keep the offsets: a new connector of the same name resumes from them"},
				on("yes", unasked), on("dry-run", "only show what would be deleted")),
			command("validate", "FILE", "validate a connector's settings, and test the connection to the external system", files,
				s.connectValidate, named(), outputFlag()),
			command("preview", "FILE", "print the first records of a connector after its transforms, and write nothing", files,
				s.connectPreview, named(), outputFlag(),
				&urfave.IntFlag{Name: "records", Aliases: []string{"n"}, Value: 5, Usage: "at most `N` records"}),
			command("offsets", "NAME", "show the offsets of a connector, or change those of a stopped one", "", s.connectOffsets,
				&urfave.StringFlag{Name: "set", Usage: "set the offsets in `FILE`, in the format that --output json prints"},
				on("reset", "delete all offsets: the connector starts from the beginning"),
				&urfave.StringSliceFlag{Name: "topic", Usage: "with --reset, delete only a sink's offsets in `TOPIC`; may be repeated"},
				on("yes", unasked), outputFlag()),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (w way) connectors() *connectors.Client {
	o := connectors.Options{TLS: w.tls, User: w.user, Password: w.password}
	if w.token != "" {
		o.Token = w.tokens(time.Now)
	}
	return connectors.New(w.addr, o)
}

// callConnect runs one command against a node's Connect routes. If do returns an error that is not a *failure, what is its
// headline.
func (s *shell) callConnect(c *urfave.Context, what string, do func(context.Context, *connectors.Client) error) error {
	return s.callHTTP(c, what, "no node with connectors", func(ctx context.Context, w way) error {
		cl := w.connectors()
		defer cl.Close()
		err := do(ctx, cl)
		if refusal, ok := errors.AsType[*connectors.Error](err); ok {
			return w.connectRefused(what, refusal)
		}
		return err
	})
}

// connectExits maps HTTP status codes to exit codes.
var connectExits = map[int]int{
	http.StatusForbidden: exitDenied, http.StatusNotFound: exitNotFound, http.StatusConflict: exitConflict,
	http.StatusServiceUnavailable: exitUnreachable, http.StatusGatewayTimeout: exitUnreachable,
}

func (w way) connectRefused(what string, e *connectors.Error) *failure {
	if e.Status == http.StatusUnauthorized {
		return w.loginRefused(e.Message)
	}
	f := fail(cmp.Or(connectExits[e.Status], exitFailure), what)
	if e.Reason == fault.PolicyViolation.Reason() { // a limit, not a missing permission
		f.code = exitFailure
	}
	// The hint is the last part of a message, but a list of validation problems has none.
	if at := strings.LastIndex(e.Message, "; "); at >= 0 && e.Reason != fault.InvalidConfig.Reason() {
		return f.because("%s", e.Message[:at]).hint("%s", e.Message[at+2:])
	}
	return f.because("%s", e.Message)
}

// connectorNames rejects a missing or empty name.
func connectorNames(c *urfave.Context) error {
	if c.NArg() == 0 || slices.Contains(c.Args().Slice(), "") {
		return usage("%s takes %s", c.Command.HelpName, c.Command.ArgsUsage).hint("`millstream connect ls` lists the names")
	}
	return nil
}

// knownConnectors checks all names first, so that a wrong name is found before any connector is changed.
func (s *shell) knownConnectors(c *urfave.Context, done string) error {
	if err := connectorNames(c); err != nil {
		return err
	}
	return s.callConnect(c, "nothing was "+done, func(ctx context.Context, cl *connectors.Client) error {
		for _, name := range c.Args().Slice() {
			if _, err := cl.Get(ctx, name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *shell) connectSetState(done string, set func(*connectors.Client, context.Context, string) error) urfave.ActionFunc {
	return func(c *urfave.Context) error {
		if err := s.knownConnectors(c, done); err != nil {
			return err
		}
		for _, name := range c.Args().Slice() {
			what := fmt.Sprintf("connector %q was not %s", name, done)
			if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error { return set(cl, ctx, name) }); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "%s connector %s\n", done, printable(name))
		}
		return nil
	}
}

// resumeConnector also restarts failed tasks, which the route leaves alone, as in Kafka Connect.
func resumeConnector(cl *connectors.Client, ctx context.Context, name string) error {
	if err := cl.Resume(ctx, name); err != nil {
		return err
	}
	status, err := cl.Status(ctx, name)
	if err == nil && tasksIn(status, report.Failed) > 0 {
		_, err = cl.Restart(ctx, name, true)
	}
	return err
}

func (s *shell) connectRestart(c *urfave.Context) error {
	if err := schemaWords(c, 1, 1); err != nil {
		return err
	}
	if c.IsSet("task") && c.Bool("only-failed") {
		return usage("--task and --only-failed exclude each other").hint("one of them")
	}
	name := c.Args().First()
	return s.callConnect(c, fmt.Sprintf("connector %q was not restarted", name), func(ctx context.Context, cl *connectors.Client) (err error) {
		var status report.Status
		n := 1
		switch {
		case c.IsSet("task"):
			err = cl.RestartTask(ctx, name, c.Int("task"))
		case c.Bool("only-failed"): // counted beforehand, since the response also includes tasks that an earlier restart has not finished
			if status, err = cl.Status(ctx, name); err == nil {
				n = tasksIn(status, report.Failed)
				_, err = cl.Restart(ctx, name, true)
			}
		default:
			status, err = cl.Restart(ctx, name, false)
			n = tasksIn(status, report.Restarting)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "restarted %s of connector %s\n", count(int64(n), "task"), printable(name))
		return nil
	})
}

func (s *shell) connectSnapshot(c *urfave.Context) error {
	if err := schemaWords(c, 2, 2); err != nil {
		return err
	}
	name, asked := c.Args().First(), report.Snapshot{Table: c.Args().Get(1), Truncate: c.Bool("truncate"), Dismiss: c.Bool("dismiss")}
	return s.callConnect(c, fmt.Sprintf("connector %q rejected the request", name), func(ctx context.Context, cl *connectors.Client) error {
		if err := cl.Snapshot(ctx, name, asked); err != nil {
			return err
		}
		does := "reads %s again if that table exists and is captured; otherwise its status warns"
		if asked.Dismiss {
			does = "clears its warning about %s"
		}
		fmt.Fprintf(s.Stdout, "connector %s "+does+"\n", printable(name), printable(asked.Table))
		return nil
	})
}

func (s *shell) connectSkip(c *urfave.Context) error {
	if err := schemaWords(c, 4, 4); err != nil {
		return err
	}
	partition, badPartition := strconv.ParseUint(c.Args().Get(2), 10, 31)
	offset, badOffset := strconv.ParseUint(c.Args().Get(3), 10, 63)
	if badPartition != nil || badOffset != nil {
		return usage("PARTITION and OFFSET must be numbers").hint("copy the command from the sink's status")
	}
	name, asked := c.Args().First(), report.Skip{Topic: c.Args().Get(1), Partition: int32(partition), Offset: int64(offset)}
	return s.callConnect(c, fmt.Sprintf("connector %q rejected the request", name), func(ctx context.Context, cl *connectors.Client) error {
		if err := cl.Skip(ctx, name, asked); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "connector %s dead-letters offset %d of %s/%d\n", printable(name), offset, printable(asked.Topic), partition)
		return nil
	})
}

// confirmUnlessYes asks for confirmation of an irreversible action, unless --yes is given.
func (s *shell) confirmUnlessYes(c *urfave.Context, question string) error {
	switch {
	case c.Bool("yes"):
	case !isTerminal(s.Stdin):
		return usage("there is no terminal to ask on").because("it cannot be undone").hint("--yes to %s", question)
	case !s.confirm(printable(question) + "?"):
		return fail(exitFailure, "it was kept")
	}
	return nil
}

func (s *shell) connectDelete(c *urfave.Context) error {
	if err := s.knownConnectors(c, "deleted"); err != nil {
		return err
	}
	for _, name := range c.Args().Slice() {
		what := "connector " + printable(name)
		if !c.Bool("keep-offsets") {
			what += " and its offsets"
		}
		if c.Bool("dry-run") {
			fmt.Fprintln(s.Stdout, "would delete", what)
			continue
		}
		if err := s.confirmUnlessYes(c, "delete "+what); err != nil {
			return err
		}
		err := s.callConnect(c, fmt.Sprintf("connector %q was not deleted", name), func(ctx context.Context, cl *connectors.Client) error {
			left, err := cl.Delete(ctx, name, c.Bool("keep-offsets"))
			for _, w := range left.Warnings {
				s.sayf("warning: %s", printable(w))
			}
			return err
		})
		if err != nil {
			return err
		}
		fmt.Fprintln(s.Stdout, "deleted", what)
	}
	return nil
}

// connectNames fetches shell completions from a node, with a short timeout. Without a response it returns none.
func (s *shell) connectNames(ctx context.Context, option, words string) (names []string) {
	w, err := s.wayTo(option, httpDoor)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completionTime)
	defer cancel()
	cl := w.connectors()
	defer cl.Close()
	switch {
	case strings.HasPrefix(words, "NAME"):
		names, _ = cl.Names(ctx)
	case strings.Contains(words, "PLUGIN"):
		all, _ := cl.Plugins(ctx, false)
		names = pluginListing(all).names
	}
	return names
}

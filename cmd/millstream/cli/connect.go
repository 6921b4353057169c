package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

func (s *shell) connectCommand() *urfave.Command {
	const files = "FILE is JSON, YAML or properties, or - for standard input. It has the settings themselves, or name and config."
	command := func(name, words, about, description string, action urfave.ActionFunc, flags ...urfave.Flag) *urfave.Command {
		timeout := &urfave.DurationFlag{Name: "timeout", Value: time.Minute, Usage: "wait at most `DURATION` for the answer"}
		return &urfave.Command{
			Name: name, ArgsUsage: words, Usage: about, Description: description, Action: action,
			Flags: append(flags, httpFlag(), contextFlag(), timeout),
		}
	}
	on := func(name, about string) urfave.Flag { return &urfave.BoolFlag{Name: name, Usage: about} }
	named := func() urfave.Flag {
		return &urfave.StringFlag{Name: "name", Usage: "`NAME` of the connector, in the place of the file's"}
	}
	const unasked = "do not ask; needed without a terminal"
	return &urfave.Command{
		Name: "connect", Usage: "bring records in from other systems and out to them, without code",
		Subcommands: []*urfave.Command{
			command("plugins", "[PLUGIN]", "list the sources and sinks that a member has, or the settings of one", "", s.connectPlugins,
				on("all", "also converters and transforms"), outputFlag()),
			command("ls", "", "list the connectors, and how they are doing", "", s.connectList, outputFlag()),
			command("create", "FILE", "make a connector, and tell whether it runs",
				files+"\nThe exit code is 7 if it is made and its tasks do not come up.", s.connectCreate, named(),
				on("replace", "change the settings of one that exists; it keeps its positions"),
				on("no-check", "do not try the other side first"), outputFlag()),
			command("describe", "NAME", "show the tasks, topics and settings of a connector", "", s.connectDescribe, outputFlag()),
			command("pause", "NAME...", "have connectors wait", "", s.connectWish("paused", (*connectors.Client).Pause)),
			command("resume", "NAME...", "have paused or stopped connectors go on", "", s.connectWish("resumed", (*connectors.Client).Resume)),
			command("stop", "NAME...", "end the tasks of connectors, so that their offsets can be changed", "",
				s.connectWish("stopped", (*connectors.Client).Stop)),
			command("restart", "NAME", "have the tasks of a connector begin anew, where their positions are", "", s.connectRestart,
				on("only-failed", "only those that have failed"), &urfave.IntFlag{Name: "task", Usage: "only task `N`", DefaultText: "all"}),
			command("snapshot", "NAME TABLE", "have change capture read a table again", "TABLE is SCHEMA.TABLE. Its rows come once more.",
				s.connectSnapshot, on("truncate", "a truncation comes first, also where no row is known to be gone"),
				on("dismiss", "read nothing: only clear the warning about the table")),
			command("delete", "NAME...", "remove connectors and their positions; their topics stay", "", s.connectDelete,
				on("keep-positions", "a new connector of the same name goes on where this one is"), on("yes", unasked),
				on("dry-run", "only say what would go")),
			command("validate", "FILE", "say what is wrong with settings, and try the other side", files, s.connectValidate, named(), outputFlag()),
			command("preview", "FILE", "print the first records of a connector after its transforms, and write nothing", files,
				s.connectPreview, named(), outputFlag(),
				&urfave.IntFlag{Name: "records", Aliases: []string{"n"}, Value: 5, Usage: "at most `N` records"}),
			command("offsets", "NAME", "show the positions of a connector, or change those of one that is stopped", "", s.connectOffsets,
				&urfave.StringFlag{Name: "set", Usage: "set those in `FILE`, which is like what --output json prints"},
				on("reset", "forget all: it begins at the beginning"), on("yes", unasked), outputFlag()),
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

// askConnect asks a member for one command. what says what did not work, if do returns an error that is no failure yet.
func (s *shell) askConnect(c *urfave.Context, what string, do func(context.Context, *connectors.Client) error) error {
	return s.askHTTP(c, what, "no member with connectors", func(ctx context.Context, w way) error {
		cl := w.connectors()
		defer cl.Close()
		err := do(ctx, cl)
		if refusal, ok := errors.AsType[*connectors.Error](err); ok {
			return w.connectRefused(what, refusal)
		}
		return err
	})
}

// connectExits are by the status of HTTP.
var connectExits = map[int]int{
	http.StatusForbidden: exitDenied, http.StatusNotFound: exitNotFound, http.StatusConflict: exitConflict,
	http.StatusServiceUnavailable: exitUnreachable, http.StatusGatewayTimeout: exitUnreachable,
}

func (w way) connectRefused(what string, e *connectors.Error) *failure {
	if e.Status == http.StatusUnauthorized {
		return w.loginRefused(e.Message)
	}
	f := fail(cmp.Or(connectExits[e.Status], exitFailure), what)
	if e.Reason == fault.PolicyViolation.Reason() { // a limit, and no matter of rights
		f.code = exitFailure
	}
	// The advice stands last, but a list of problems has none.
	if at := strings.LastIndex(e.Message, "; "); at >= 0 && e.Reason != fault.InvalidConfig.Reason() {
		return f.because("%s", e.Message[:at]).hint("%s", e.Message[at+2:])
	}
	return f.because("%s", e.Message)
}

// connectorNames refuses no name, and an empty one.
func connectorNames(c *urfave.Context) error {
	if c.NArg() == 0 || slices.Contains(c.Args().Slice(), "") {
		return usage("%s takes %s", c.Command.HelpName, c.Command.ArgsUsage).hint("`millstream connect ls` has the names")
	}
	return nil
}

// knownConnectors finds a wrong name before anything is done to the others.
func (s *shell) knownConnectors(c *urfave.Context, done string) error {
	if err := connectorNames(c); err != nil {
		return err
	}
	return s.askConnect(c, "nothing was "+done, func(ctx context.Context, cl *connectors.Client) error {
		for _, name := range c.Args().Slice() {
			if _, err := cl.Get(ctx, name); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *shell) connectWish(done string, wish func(*connectors.Client, context.Context, string) error) urfave.ActionFunc {
	return func(c *urfave.Context) error {
		if err := s.knownConnectors(c, done); err != nil {
			return err
		}
		for _, name := range c.Args().Slice() {
			what := fmt.Sprintf("connector %q was not %s", name, done)
			if err := s.askConnect(c, what, func(ctx context.Context, cl *connectors.Client) error { return wish(cl, ctx, name) }); err != nil {
				return err
			}
			fmt.Fprintf(s.Stdout, "%s connector %s\n", done, printable(name))
		}
		return nil
	}
}

func (s *shell) connectRestart(c *urfave.Context) error {
	if err := schemaWords(c, 1, 1); err != nil {
		return err
	}
	if c.IsSet("task") && c.Bool("only-failed") {
		return usage("--task and --only-failed do not go together").hint("one of them")
	}
	name := c.Args().First()
	return s.askConnect(c, fmt.Sprintf("connector %q was not restarted", name), func(ctx context.Context, cl *connectors.Client) (err error) {
		var status report.Status
		n := 1
		switch {
		case c.IsSet("task"):
			err = cl.RestartTask(ctx, name, c.Int("task"))
		case c.Bool("only-failed"): // counted before, since the answer also has those that an earlier restart is still at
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
	return s.askConnect(c, fmt.Sprintf("connector %q has refused", name), func(ctx context.Context, cl *connectors.Client) error {
		if err := cl.Snapshot(ctx, name, asked); err != nil {
			return err
		}
		does := "reads %s again"
		if asked.Dismiss {
			does = "clears its warning about %s"
		}
		fmt.Fprintf(s.Stdout, "connector %s "+does+"\n", printable(name), printable(asked.Table))
		return nil
	})
}

// sure asks before what cannot be undone, unless --yes is given.
func (s *shell) sure(c *urfave.Context, question string) error {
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
		if !c.Bool("keep-positions") {
			what += " and its positions"
		}
		if c.Bool("dry-run") {
			fmt.Fprintln(s.Stdout, "would delete", what)
			continue
		}
		if err := s.sure(c, "delete "+what); err != nil {
			return err
		}
		err := s.askConnect(c, fmt.Sprintf("connector %q was not deleted", name), func(ctx context.Context, cl *connectors.Client) error {
			left, err := cl.Delete(ctx, name, c.Bool("keep-positions"))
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

// connectNames asks a member, quickly, for what a command takes; no answer is no names.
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

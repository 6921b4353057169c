package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/backoff"
)

// longRequest is the timeout of commands whose time grows with the source. The node bounds each of their requests too.
const longRequest = 7 * 24 * time.Hour

func (s *shell) mirrorCommand() *urfave.Command {
	command := func(name, words, about, description string, timeout time.Duration, action urfave.ActionFunc, flags ...urfave.Flag,
	) *urfave.Command {
		limit := &urfave.DurationFlag{Name: "timeout", Value: timeout, Usage: "wait at most `DURATION` for the response"}
		return &urfave.Command{
			Name: name, ArgsUsage: words, Usage: about, Description: description, Action: action,
			Flags: append(flags, httpFlag(), contextFlag(), limit),
		}
	}
	on := func(name, about string) urfave.Flag { return &urfave.BoolFlag{Name: name, Usage: about} }
	const settings = "`millstream connect plugins mirror` lists the keys, and `… nats-mirror` those for NATS. Give a secret with " +
		"--command-config or --set-file, or as a reference that the nodes resolve: 'password=${file:NAME}'."
	return &urfave.Command{
		Name: "mirror", Usage: "copy a Kafka, Millstream or NATS cluster so that every record keeps its offset, and cut over to the copy",
		Subcommands: []*urfave.Command{
			command("add", "NAME [KEY=VALUE...]", "check a source, list what cannot be carried over, and start to copy it",
				settings+"\nThe exit code is 7 if something will not be copied, or if the mirror is added but its tasks do not start.",
				10*time.Minute, s.mirrorAdd, append(mirrorSettingFlags(), on("dry-run", "only list what would be copied, and what would not"),
					on("no-check", "do not read the source first"), outputFlag())...),
			command("alter", "NAME [KEY=VALUE...]", "change the rate or other settings of a mirror; it continues where it is",
				"KEY= removes a setting. "+settings, time.Minute, s.mirrorAlter, mirrorSettingFlags()...),
			command("ls", "", "list the mirrors and their status", "", time.Minute, s.mirrorList, outputFlag()),
			command("status", "NAME [TOPIC...]", "show the problems, progress and lag of a mirror and of its topics",
				"With --wait, the exit code is 7 if the topics have not caught up in time.", time.Minute, s.mirrorStatus,
				on("all", "list all topics and problems, not only the gravest"),
				&urfave.DurationFlag{Name: "wait", Usage: "first wait at most `DURATION` until the topics have caught up"}, outputFlag()),
			command("verify", "NAME [TOPIC...]", "compare mirrored topics with their originals, record by record",
				"The exit code is 1 if a topic differs, and otherwise 7 if one cannot be compared.", longRequest, s.mirrorVerify, outputFlag()),
			command("pause", "NAME", "pause a mirror", "", time.Minute, s.mirrorSetState("paused", (*connectors.Client).Pause)),
			command("resume", "NAME", "resume a paused or failed mirror", "", time.Minute, s.mirrorSetState("resumed", resumeConnector)),
			command("promote", "NAME [TOPIC...]", "end the mirroring of topics, and make them writable",
				"Stop the producers at the source first. The command cannot be undone, and may be repeated.\n"+
					"The exit code is 7 if only some topics were promoted.", longRequest, s.mirrorPromote,
				on("force", "also if the source is lost, or records are missing"),
				on("reverse", "copy new records to the source from then on, as a way back"),
				on("end-reverse", "promote nothing, but stop copying back once the source has everything, so that clients can move back"),
				&urfave.DurationFlag{Name: "wait", Value: 30 * time.Second, Usage: "wait at most `DURATION` for the copy to catch up"},
				outputFlag()),
			command("rm", "NAME", "remove a mirror; its topics stay, read-only until they are promoted",
				"Adding it again under its name continues the copy.", 3*time.Minute, s.mirrorRemove),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// mirrorWords returns the mirror that a command names, and the words after it.
func mirrorWords(c *urfave.Context) (name string, rest []string, _ error) {
	takesMore := strings.Contains(c.Command.ArgsUsage, "...")
	if c.NArg() == 0 || c.NArg() > 1 && !takesMore || slices.Contains(c.Args().Slice(), "") {
		return "", nil, usage("%s takes %s", c.Command.HelpName, c.Command.ArgsUsage).hint("`millstream mirror ls` lists the names")
	}
	if c.IsSet("output") {
		return c.Args().First(), c.Args().Tail(), checkOutput(c.String("output"))
	}
	return c.Args().First(), c.Args().Tail(), nil
}

// existingMirror returns the status of a mirror that has not been removed. It keeps the commands from changing another connector.
func (s *shell) existingMirror(c *urfave.Context, what, name string) (mirror.Status, error) {
	status, err := s.readMirror(c, what, name)
	if err == nil && status.State == mirror.StateRemoved {
		err = fail(exitNotFound, what).because("it has been removed").
			hint("`millstream mirror add %[1]s` continues it, and `millstream mirror promote %[1]s --force` makes its topics writable", name)
	}
	return status, err
}

func (s *shell) mirrorSetState(done string, set func(*connectors.Client, context.Context, string) error) urfave.ActionFunc {
	return func(c *urfave.Context) error {
		name, _, err := mirrorWords(c)
		if err != nil {
			return err
		}
		what := fmt.Sprintf("mirror %q was not %s", name, done)
		if _, err := s.existingMirror(c, what, name); err != nil {
			return err
		}
		return s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
			err := set(cl, ctx, name)
			if err == nil && done == "paused" {
				err = awaitPaused(ctx, cl, name)
			}
			if err == nil {
				fmt.Fprintf(s.Stdout, "%s mirror %s\n", done, printable(name))
			}
			return err
		})
	}
}

// awaitPaused returns when a connector's tasks have ended, so that nothing is copied after the command.
func awaitPaused(ctx context.Context, cl *connectors.Client, name string) error {
	for {
		status, err := cl.Status(ctx, name)
		if err != nil || status.Connector.State != report.Running || status.Connector.Reason == "" { // or it was resumed meanwhile
			return err
		}
		if err := backoff.Sleep(ctx, statusPollInterval); err != nil {
			return err
		}
	}
}

func (s *shell) mirrorRemove(c *urfave.Context) error {
	name, _, err := mirrorWords(c)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("mirror %q was not removed", name)
	if _, err := s.existingMirror(c, what, name); err != nil {
		return err
	}
	return s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		left, err := cl.Delete(ctx, name, false) // the node keeps the offsets for as long as topics need them
		if err != nil {
			return err
		}
		fmt.Fprintln(s.Stdout, "removed mirror", printable(name))
		s.noteSettings(left.Warnings, nil)
		return nil
	})
}

// mirrorCompletions returns the names of mirrors, or of a mirror's topics. Without a prompt response it returns none.
func (s *shell) mirrorCompletions(ctx context.Context, option string, command *urfave.Command, said []string) (names []string) {
	w, err := s.wayTo(option, httpDoor)
	if err != nil || command.Name == "add" || command.ArgsUsage == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completionTime)
	defer cancel()
	if len(said) == 0 {
		var all mirrorListResponse
		_ = w.getMirrors(ctx, "", &all)
		return mirrorListing(all.Mirrors, time.Now()).names
	}
	var status mirror.Status
	if strings.Contains(command.ArgsUsage, "TOPIC") {
		_ = w.getMirrors(ctx, said[0], &status)
	}
	for _, t := range status.Topics {
		names = append(names, t.Name)
	}
	return names
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

func requestIDFlag() urfave.Flag {
	return &urfave.StringFlag{Name: "request-id", Usage: "repeating the command with this `ID` has no second effect"}
}

func (s *shell) actorUnblockCommand(verb, text, done string) *urfave.Command {
	defaultOffset := "any"
	if verb == "skip" {
		defaultOffset = "the current one, or any with --request-id"
	}
	flags := []urfave.Flag{
		&urfave.BoolFlag{Name: "all", Usage: "all blocked actors of the type, instead of an ID"},
		&urfave.Int64Flag{Name: "if-offset", Usage: "only if the failed message has this `OFFSET`", DefaultText: defaultOffset},
	}
	if verb == "skip" {
		flags = append(flags, &urfave.StringFlag{Name: "as-of", Usage: "required with --all: the `LIST` that actor blocked has named, or now"})
	}
	return &urfave.Command{
		Name: verb, Usage: text, ArgsUsage: "APP TYPE [ID]", Flags: append(flags, requestIDFlag(), addrFlag(), timeoutFlag()),
		Action: func(c *urfave.Context) error {
			command := call.Command{Verb: verb, All: c.Bool("all"), AsOf: c.String("as-of")}
			if hasID := c.NArg() == 3; hasID == command.All || c.NArg() < 2 || c.NArg() > 3 {
				return usage("actor %s takes an APP, a TYPE, and an ID or --all", verb).hint("millstream actor %s bank account ada", verb)
			}
			if verb == "skip" && command.All != (command.AsOf != "") {
				return usage("actor skip takes --all and --as-of together").because("a repeated command must not skip later failures").
					hint("`millstream actor blocked` lists the failures, and prints the command for them; --as-of now skips any")
			}
			if c.IsSet("if-offset") {
				command.IfOffset = new(c.Int64("if-offset"))
			}
			return s.controlActors(c, command, func(o call.Outcome) string { return fmt.Sprintf("%s: %d", done, o.Actors) })
		},
	}
}

func stateVersionFlag() urfave.Flag {
	return &urfave.StringFlag{Name: "if-state-version", Usage: "only if the state still has the `VERSION` that actor describe has shown"}
}

func (s *shell) actorEditCommand() *urfave.Command {
	return &urfave.Command{
		Name: "edit", Usage: "replace an actor's state", ArgsUsage: "APP TYPE ID STATE",
		Description: "STATE is in the encoding of the actor type, usually JSON; - reads it from the standard input.",
		Flags:       []urfave.Flag{stateVersionFlag(), requestIDFlag(), addrFlag(), timeoutFlag()},
		Action: func(c *urfave.Context) (err error) {
			if c.NArg() != 4 {
				return usage("actor edit takes an APP, a TYPE, an ID and a STATE").hint(`millstream actor edit bank account ada '{"euros":5}'`)
			}
			command := call.Command{Verb: "edit", State: []byte(c.Args().Get(3))}
			if string(command.State) == "-" {
				if command.State, err = io.ReadAll(s.Stdin); err != nil {
					return fmt.Errorf("read the state: %w", err)
				}
			}
			return s.controlActors(c, command, func(call.Outcome) string { return "the state is replaced" })
		},
	}
}

func (s *shell) actorDeleteCommand() *urfave.Command {
	return &urfave.Command{
		Name: "delete", Usage: "delete an actor's state and timers", ArgsUsage: "APP TYPE ID",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "yes", Usage: "do not ask"}, stateVersionFlag(), requestIDFlag(), addrFlag(), timeoutFlag(),
		},
		Action: func(c *urfave.Context) error {
			if c.NArg() != 3 {
				return usage("actor delete takes an APP, a TYPE and an ID").hint("millstream actor delete bank account ada")
			}
			if err := s.confirmUnlessYes(c, "delete the state and the timers of actor "+printable(c.Args().Get(2))); err != nil {
				return err
			}
			return s.controlActors(c, call.Command{Verb: "delete"}, func(call.Outcome) string { return "the state and the timers are deleted" })
		},
	}
}

func (s *shell) controlActors(c *urfave.Context, command call.Command, done func(call.Outcome) string) error {
	command.To, command.RequestID, command.IfStateVersion = actorAddress(c), c.String("request-id"), c.String("if-state-version")
	if c.IsSet("if-state-version") && command.IfStateVersion == "" {
		return usage("--if-state-version is empty").hint("`millstream actor describe` shows it")
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		// A request id is safe to repeat, but only with the same condition.
		if isBareSkip := command.Verb == "skip" && !command.All && command.IfOffset == nil && command.RequestID == ""; isBareSkip {
			offset, err := failedOffset(ctx, cl, command.To)
			if err != nil {
				return err
			}
			command.IfOffset = &offset
		}
		outcome, err := cl.ActorOperator().ControlActors(ctx, command)
		if err != nil {
			return controlFailure(command, err)
		}
		fmt.Fprintln(s.Stdout, done(outcome))
		if command.AsOf != "" && outcome.Actors == 0 {
			s.sayf("none of those failures is left: `millstream actor blocked` lists any later ones")
		}
		if outcome.Blocked {
			s.sayf("the actor is still blocked: `millstream actor retry` or `actor skip` lets it go on")
		}
		return nil
	})
}

// failedOffset returns the condition that keeps a skip, which may wait long in the mailbox, from taking a later failure.
func failedOffset(ctx context.Context, cl *client.Client, a call.Address) (int64, error) {
	d, err := cl.ActorOperator().DescribeActor(ctx, a, true)
	if err != nil {
		return 0, refused("nothing was skipped, because the offset of the failed message could not be read; --if-offset gives it", err)
	}
	if d.Blocked == nil {
		return 0, fail(exitConflict, "the skip failed").because("%s is not blocked", printable(a.String())).
			hint("`millstream actor describe` shows what it does")
	}
	return d.Blocked.Message.Offset, nil
}

func controlFailure(command call.Command, err error) *failure {
	f := actorFailure("the "+command.Verb+" failed", err)
	if fault.CodeOf(err) == fault.ConditionFailed {
		f.code = exitConflict
	}
	unknown, isUnknown := errors.AsType[*call.UnknownOutcomeError](err)
	if isUnknown && command.IfOffset != nil {
		return f.hint("repeat it in this form, which spares any later failure: millstream actor %s %s %s %s --if-offset %d --request-id %s",
			command.Verb, command.To.App, command.To.Type, shellWord(command.To.ID), *command.IfOffset, shellWord(unknown.RequestID))
	}
	return f
}

func (s *shell) actorResendCommand() *urfave.Command {
	return &urfave.Command{
		Name: "resend", Usage: "deliver dead letters to their actors again, each at most once", ArgsUsage: "APP [TYPE [ID]]",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "topic", Usage: "the dead-letter `TOPIC`", DefaultText: "APP-dead-letter"},
			&urfave.Int64Flag{Name: "offset", Usage: "only the dead letter at this `OFFSET` of that topic", DefaultText: "all"},
			&urfave.IntFlag{Name: "partition", Usage: "the `PARTITION` of --offset"},
			&urfave.BoolFlag{Name: "calls", Usage: "also calls and asks, although their senders were told that they have failed"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.actorResend,
	}
}

func (s *shell) actorResend(c *urfave.Context) error {
	if c.NArg() < 1 || c.NArg() > 3 {
		return usage("actor resend takes an APP, and optionally a TYPE and an ID").hint("millstream actor resend bank")
	}
	form, of := c.String("output"), actorAddress(c)
	if err := checkOutput(form); err != nil {
		return err
	}
	r := call.Resend{App: of.App, Type: of.Type, ID: of.ID, Topic: c.String("topic"), Partition: c.Int("partition"), Calls: c.Bool("calls")}
	if c.IsSet("offset") {
		r.Offset = new(c.Int64("offset"))
	}
	return s.member(c, func(_ context.Context, cl *client.Client) error {
		all := call.Resent{Left: []call.LeftLetter{}}
		for more := true; more; more = r.Cursor != "" {
			ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout")) // for each page, so that a long topic has an end
			page, err := cl.ActorOperator().ResendDeadLetters(ctx, r)
			if cancel(); err != nil {
				if all.Sent > 0 || errors.Is(err, fault.RequestTimedOut) {
					s.sayf("at least %d dead letters were sent; repeating the command sends none twice", all.Sent)
				}
				return actorFailure("the dead letters could not be sent", err)
			}
			all.Sent, all.SentBefore, all.Left = all.Sent+page.Sent, all.SentBefore+page.SentBefore, append(all.Left, page.Left...)
			all.Warning, r.Cursor = cmp.Or(all.Warning, page.Warning), page.Cursor
		}
		return s.showResent(form, all)
	})
}

func (s *shell) showResent(form string, all call.Resent) error {
	l := listing{columns: []string{"partition", "offset", "not sent because"}, value: all}
	for _, left := range all.Left {
		l.names = append(l.names, fmt.Sprintf("%d@%d", left.Partition, left.Offset))
		l.rows = append(l.rows, []string{strconv.Itoa(left.Partition), strconv.FormatInt(left.Offset, 10), left.Reason})
	}
	if form == "table" {
		fmt.Fprintf(s.Stdout, "sent: %d, sent before: %d, not sent: %d\n", all.Sent, all.SentBefore, len(all.Left))
	}
	if all.Warning != "" {
		s.sayf("warning: %s", all.Warning)
	}
	if form != "table" || len(all.Left) > 0 {
		if err := s.show(form, l); err != nil {
			return err
		}
	}
	if len(all.Left) > 0 {
		return fail(exitPartial, "")
	}
	return nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

func (s *shell) actorCommand() *urfave.Command {
	reading := func(more ...urfave.Flag) []urfave.Flag { return append(more, outputFlag(), addrFlag(), timeoutFlag()) }
	return &urfave.Command{
		Name: "actor", Usage: "call, inspect and repair virtual actors",
		Subcommands: []*urfave.Command{
			{Name: "types", Usage: "list actor types", ArgsUsage: "[APP]", Flags: reading(), Action: s.actorTypes},
			{
				Name: "ls", Usage: "list the actors of a type, with their state", ArgsUsage: "APP TYPE", Action: s.actorList,
				Flags: reading(
					&urfave.StringFlag{Name: "prefix", Usage: "only ids that begin with `TEXT`"},
					&urfave.IntFlag{Name: "limit", Value: call.DefaultLimit, Usage: "at most `N` actors"}),
			},
			{Name: "state", Usage: "show an actor's state and timers", ArgsUsage: "APP TYPE ID", Flags: reading(), Action: s.actorState},
			{
				Name: "describe", Usage: "show an actor's state, why it is blocked, and its waiting and recent messages", ArgsUsage: "APP TYPE ID",
				Flags: reading(), Action: s.actorDescribe,
			},
			{
				Name: "blocked", Usage: "list the blocked actors of a type, oldest first", ArgsUsage: "APP TYPE", Action: s.actorBlocked,
				Flags: reading(&urfave.IntFlag{Name: "limit", Value: call.DefaultLimit, Usage: "at most `N` actors"}),
			},
			s.actorMessageCommand("call", "deliver a message, and print the actor's reply", s.actorCall),
			s.actorMessageCommand("send", "put a message into an actor's mailbox, without waiting for the actor",
				func(ctx context.Context, cl *client.Client, r call.Request) error { return cl.SendToActor(ctx, r) }),
			s.actorUnblockCommand("retry", "try the failed message of a blocked actor again", "actors retried"),
			s.actorUnblockCommand("skip", "make the failed message of a blocked actor a dead letter, and let the actor go on", "messages skipped"),
			s.actorEditCommand(), s.actorDeleteCommand(), s.actorResendCommand(),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (s *shell) actorTypes(c *urfave.Context) error {
	if c.NArg() > 1 {
		return usage("actor types takes at most one APP").hint("millstream actor types bank")
	}
	return s.showActors(c, "the actor types could not be listed", func(ctx context.Context, cl *client.Client) (listing, error) {
		types, err := cl.ActorTypes(ctx, c.Args().First())
		l := listing{columns: []string{"app", "type", "partitions", "status"}, value: types}
		hasMethods := slices.ContainsFunc(types, func(t call.Type) bool { return t.Methods != "" })
		if hasMethods {
			l.columns = append(l.columns, "methods")
		}
		for _, t := range types {
			status := string(t.Status)
			if t.Job {
				status += " (job)"
			}
			if t.Blocked > 0 {
				status += fmt.Sprintf(" (%d blocked)", t.Blocked)
			}
			l.names = append(l.names, t.App+" "+t.Name)
			row := []string{t.App, t.Name, strconv.Itoa(t.Partitions), status}
			if hasMethods {
				row = append(row, orDash(string(t.Methods)))
			}
			l.rows = append(l.rows, row)
		}
		return l, err
	})
}

func (s *shell) actorList(c *urfave.Context) error {
	limit := c.Int("limit")
	if c.NArg() != 2 || limit < 1 {
		return usage("actor ls takes an APP and a TYPE, and a positive --limit").hint("`millstream actor types` lists them")
	}
	scan := call.Scan{App: c.Args().Get(0), Type: c.Args().Get(1), Prefix: c.String("prefix")}
	return s.showActors(c, "the actors could not be listed", func(ctx context.Context, cl *client.Client) (listing, error) {
		actors := []call.Snapshot{}
		for more := true; more && len(actors) < limit; more = scan.Cursor != "" {
			scan.Limit = limit - len(actors)
			page, err := cl.ListActors(ctx, scan)
			if err != nil {
				return listing{}, err
			}
			actors, scan.Cursor = append(actors, page.Actors...), page.Next
		}
		if scan.Cursor != "" {
			s.notef("there may be more actors: raise --limit, or use --prefix")
		}
		return actorListing(actors, actors...), nil
	})
}

func (s *shell) actorState(c *urfave.Context) error {
	if c.NArg() != 3 {
		return usage("actor state takes an APP, a TYPE and an ID").hint("millstream actor state bank account ada")
	}
	return s.showActors(c, "the state could not be read", func(ctx context.Context, cl *client.Client) (listing, error) {
		snapshot, err := cl.ActorState(ctx, actorAddress(c))
		if err == nil {
			s.warnIfBlocked(ctx, cl, actorAddress(c))
		}
		return actorListing(snapshot, snapshot), err
	})
}

func (s *shell) showActors(c *urfave.Context, what string, read func(context.Context, *client.Client) (listing, error)) error {
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		l, err := read(ctx, cl)
		if err != nil {
			return actorFailure(what, err)
		}
		return s.show(c.String("output"), l)
	})
}

func actorListing(value any, actors ...call.Snapshot) listing {
	l := listing{columns: []string{"id", "state", "timers"}, value: value}
	for _, a := range actors {
		l.names = append(l.names, a.ID)
		l.rows = append(l.rows, []string{a.ID, orDash(string(a.State)), orDash(timersText(a.Timers))})
	}
	return l
}

func (s *shell) actorMessageCommand(name, text string, do func(context.Context, *client.Client, call.Request) error) *urfave.Command {
	return &urfave.Command{
		Name: name, Usage: text, ArgsUsage: "APP TYPE ID MESSAGE",
		Description: "MESSAGE is in the encoding of the actor type, usually JSON; - reads it from the standard input.",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "method", Usage: "the `NAME` of the method, for a type that has methods"},
			requestIDFlag(), addrFlag(), timeoutFlag(),
		},
		Action: func(c *urfave.Context) (err error) {
			if c.NArg() != 4 {
				return usage("actor %s takes an APP, a TYPE, an ID and a MESSAGE", name).
					hint(`millstream actor %s bank account ada '{"deposit":5}'`, name)
			}
			r := call.Request{To: actorAddress(c), Method: c.String("method"), Message: []byte(c.Args().Get(3)), RequestID: c.String("request-id")}
			if string(r.Message) == "-" {
				if r.Message, err = io.ReadAll(s.Stdin); err != nil {
					return fmt.Errorf("read the message: %w", err)
				}
			}
			return s.member(c, func(ctx context.Context, cl *client.Client) error {
				if err := do(ctx, cl, r); err != nil {
					return actorFailure("the "+name+" failed", err)
				}
				return nil
			})
		},
	}
}

func (s *shell) actorCall(ctx context.Context, cl *client.Client, r call.Request) error {
	reply, err := cl.CallActor(ctx, r)
	if err != nil || len(reply) == 0 {
		return err
	}
	text := string(reply)
	if isTerminal(s.Stdout) {
		text = printable(text)
	}
	if text == printable(text) { // a binary reply reaches a pipe unchanged
		text += "\n"
	}
	_, err = io.WriteString(s.Stdout, text)
	return err
}

func actorAddress(c *urfave.Context) call.Address {
	return call.Address{App: c.Args().Get(0), Type: c.Args().Get(1), ID: c.Args().Get(2)}
}

func actorFailure(what string, err error) *failure {
	if unknown, ok := errors.AsType[*call.UnknownOutcomeError](err); ok {
		return fail(exitUnreachable, "the outcome is unknown").because("%v", unknown.Cause).
			hint("repeat the command with --request-id %s, which cannot take effect twice", unknown.RequestID)
	}
	if errors.Is(err, fault.UnknownApp) {
		return refused(what, err).hint("`millstream actor types`")
	}
	return refused(what, err)
}

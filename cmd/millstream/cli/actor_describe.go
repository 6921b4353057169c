package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// shownPayloadRunes is how much of a message or an error a table has.
	shownPayloadRunes = 100
	// blockedCheckTime bounds the look at whether an actor is blocked, for a command that has other work.
	blockedCheckTime = 5 * time.Second
)

func (s *shell) actorDescribe(c *urfave.Context) error {
	if c.NArg() != 3 {
		return usage("actor describe takes an APP, a TYPE and an ID").hint("millstream actor describe bank account ada")
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		d, err := cl.ActorOperator().DescribeActor(ctx, actorAddress(c), false)
		switch {
		case err != nil:
			return actorFailure("the actor could not be described", err)
		case form != "table":
			return s.show(form, listing{names: []string{d.ID}, value: d})
		}
		return s.showActor(actorAddress(c), d)
	})
}

func (s *shell) showActor(a call.Address, d call.Description) error {
	line := func(name, format string, args ...any) {
		fmt.Fprintf(s.Stdout, "%-14s %s\n", name, printable(fmt.Sprintf(format, args...)))
	}
	line("id", "%s", d.ID)
	line("partition", "%d", d.Partition)
	line("state", "%s", orDash(stateText(d.SnapshotJSON)))
	line("state version", "%s", d.StateVersion)
	line("timers", "%s", orDash(timersText(d.Timers)))
	line("waiting", "%d", d.Waiting)
	switch {
	case d.Blocked != nil:
		line("blocked", "since %s, by the message at offset %d", actorTime(d.Blocked.SinceMs), d.Blocked.Message.Offset)
	case d.Retrying != nil:
		line("retrying", "the message at offset %d has failed, and its error policy tries it again", d.Retrying.Message.Offset)
	default:
		line("blocked", "no")
	}
	if f := cmp.Or(d.Blocked, d.Retrying); f != nil {
		line("error", "%s", failureText(*f))
		if f.Version != "" {
			line("worker version", "%s", f.Version)
		}
		if f.Traceback != "" {
			fmt.Fprintf(s.Stdout, "\n%s\n", printableLines(strings.TrimSpace(f.Traceback)))
		}
	}
	for _, table := range []struct {
		title    string
		messages []call.Excerpt
	}{{"waiting messages", d.WaitingMessages}, {"recent messages", d.RecentMessages}} {
		if len(table.messages) == 0 {
			continue
		}
		fmt.Fprintf(s.Stdout, "\n%s:\n", table.title)
		if err := s.show("table", messageListing(table.messages)); err != nil {
			return err
		}
	}
	for _, note := range d.Notes {
		s.sayf("%s", printable(note))
	}
	if d.Blocked != nil {
		s.notef("`millstream actor retry` tries the message again, `actor skip` makes it a dead letter, and `actor edit` replaces the state")
	} else if f := d.Retrying; f != nil {
		s.notef("`millstream app skip %s %s/%d@%d --execute` makes the message a dead letter",
			a.App, mailbox.Topic(a.App, a.Type), f.Partition, f.Message.Offset)
	}
	return nil
}

func stateText(s call.SnapshotJSON) string {
	if s.State != nil {
		return string(s.State)
	}
	return string(s.Base64)
}

func actorTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

func timersText(timers []call.Timer) string {
	var texts []string
	for _, t := range timers {
		texts = append(texts, t.Name+" at "+actorTime(t.DueMs))
	}
	return strings.Join(texts, ", ")
}

const redactedMessage = "(needs read on the mailbox and the input)"

func failureText(f call.Failure) string {
	text := f.Error
	if f.Message.Redacted {
		text = redactedMessage
	}
	if f.ErrorType == "" || strings.HasPrefix(text, f.ErrorType+": ") {
		return text
	}
	return f.ErrorType + ": " + text
}

func shortened(text string, isTruncated bool) string {
	if short := fmt.Sprintf("%.*s", shownPayloadRunes, text); isTruncated || short != text {
		return short + "…"
	}
	return text
}

func messageListing(messages []call.Excerpt) listing {
	l := listing{columns: []string{"offset", "time", "kind", "from", "message"}}
	for _, m := range messages {
		text := shortened(m.Text, m.Truncated)
		switch {
		case m.Redacted:
			text = redactedMessage
		case m.Base64 != nil && m.Text == "":
			text = shortened("base64 "+base64.StdEncoding.EncodeToString(m.Base64), m.Truncated)
		}
		from := cmp.Or(m.Source, m.Timer, m.User, strings.TrimSpace(m.FromType+" "+m.FromID))
		kind := strings.TrimSpace(m.Kind + " " + m.Method)
		l.rows = append(l.rows, []string{strconv.FormatInt(m.Offset, 10), actorTime(m.TimeMs), kind, orDash(from), orDash(text)})
	}
	return l
}

func (s *shell) actorBlocked(c *urfave.Context) error {
	limit := c.Int("limit")
	if c.NArg() != 2 || limit < 1 {
		return usage("actor blocked takes an APP and a TYPE, and a positive --limit").hint("`millstream actor types` lists them")
	}
	scan := call.Scan{App: c.Args().Get(0), Type: c.Args().Get(1)}
	return s.showActors(c, "the blocked actors could not be listed", func(ctx context.Context, cl *client.Client) (listing, error) {
		actors, total, asOf := []call.Failure{}, int64(0), ""
		for more := true; more && len(actors) < limit; more = scan.Cursor != "" {
			scan.Limit = limit - len(actors)
			page, err := cl.ActorOperator().ListBlockedActors(ctx, scan)
			if err != nil {
				return listing{}, err
			}
			actors, total, scan.Cursor = append(actors, page.Actors...), page.Total, page.Cursor
			asOf = cmp.Or(asOf, page.AsOf) // a failure that has come since the first page may be on none
		}
		if scan.Cursor != "" {
			s.notef("%d actors are blocked: raise --limit to see more", total)
		}
		if total > 0 {
			s.notef("to skip the failed message of each, and no later one: millstream actor skip %s %s --all --as-of %s", scan.App, scan.Type, asOf)
		}
		l := listing{columns: []string{"id", "since", "partition", "offset", "error"}, value: actors}
		for _, f := range actors {
			l.names = append(l.names, f.ID)
			l.rows = append(l.rows, []string{
				f.ID, actorTime(f.SinceMs), strconv.Itoa(f.Partition), strconv.FormatInt(f.Message.Offset, 10), shortened(failureText(f), false),
			})
		}
		return l, nil
	})
}

// warnIfBlocked says nothing if it cannot find out, as with a node of an earlier release.
func (s *shell) warnIfBlocked(ctx context.Context, cl *client.Client, a call.Address) {
	ctx, cancel := context.WithTimeout(ctx, blockedCheckTime)
	defer cancel()
	if d, err := cl.ActorOperator().DescribeActor(ctx, a, true); err == nil && d.Blocked != nil {
		s.sayf("the actor is blocked since %s (waiting messages: %d); `millstream actor describe` shows why",
			actorTime(d.Blocked.SinceMs), d.Waiting)
	}
}

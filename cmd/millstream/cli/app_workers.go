package cli

import (
	"context"
	"fmt"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
)

func (s *shell) appRemoveCommand() *urfave.Command {
	return &urfave.Command{
		Name: "remove", Aliases: []string{"rm"}, Usage: "remove an application of workers, and disconnect them", ArgsUsage: "NAME",
		Description: "Without an option it asks what happens to the state. Output topics and dead letters stay.\n" +
			"For a job that has ended, see 'app forget'.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "keep-state", Usage: "the next worker continues with the states, timers and offsets"},
			&urfave.BoolFlag{Name: "delete-state", Usage: "delete the states, timers, waiting messages and offsets"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.appRemove,
	}
}

func (s *shell) appRemove(c *urfave.Context) error {
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	deleteState := c.Bool("delete-state")
	if deleteState == c.Bool("keep-state") {
		if deleteState || !isTerminal(s.Stdin) {
			return fail(exitUsage, "say what happens to the state: either --keep-state or --delete-state")
		}
		if !s.confirm(fmt.Sprintf("remove application %s?", name)) {
			return fail(exitFailure, fmt.Sprintf("application %q was kept", name))
		}
		deleteState = s.confirm("also delete its states, timers and waiting messages?")
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if _, err := cl.RemoveApp(ctx, name, deleteState); err != nil {
			return refused(fmt.Sprintf("application %q could not be removed", name), err)
		}
		outcome := "kept"
		if deleteState {
			outcome = "deleted"
		}
		_, err := fmt.Fprintf(s.Stdout, "removed application %s, and %s its state\n", name, outcome)
		return err
	})
}

// workersSummary is the lines that an application of workers adds to the head of its description. w may be nil.
func workersSummary(w *app.Workers) string {
	if w == nil {
		return ""
	}
	return labelledLines([][2]string{{"version", w.Version}, {"owner", w.Owner}})
}

// labelledLines leaves out the labels without a text.
func labelledLines(lines [][2]string) string {
	var b strings.Builder
	for _, l := range lines {
		label := l[0]
		for line := range strings.Lines(l[1]) {
			fmt.Fprintf(&b, "%-12s%s\n", label, printable(strings.TrimSuffix(line, "\n")))
			label = ""
		}
	}
	return b.String()
}

func workersListing(w *app.Workers) listing {
	l := listing{columns: []string{"worker", "version", "state", "node", "runtime", "messages", "cpu", "cores", "memory"}}
	if w == nil {
		return l
	}
	for _, c := range w.Connected {
		state := "active"
		if c.Draining {
			state = "draining"
		}
		l.rows = append(l.rows, []string{
			printable(c.Name), printable(c.Version), state, fmt.Sprint(uint64(c.Node)), orDash(printable(c.Runtime)), fmt.Sprint(c.Messages),
			fmt.Sprintf("%.2fs", c.CPUSeconds), fmt.Sprintf("%.2f", c.CPUCores), smallVolume(c.MemoryBytes),
		})
	}
	return l
}

// workerFailures shows each failed message with its record, and each distinct traceback once.
func workerFailures(d app.Description) (text string) {
	if d.Workers == nil {
		return ""
	}
	shown := map[string]bool{}
	for _, f := range d.Workers.Failures {
		label, remedy := "failed", ""
		if f.Blocking {
			label, remedy = "blocked", fmt.Sprintf("start a fixed version, or: millstream app skip %s %s --execute", d.Name, f.Place())
		}
		if f.Redacted {
			f.Error = "the details need the permission to read the record"
		}
		traceback := f.Traceback
		if traceback != "" && shown[traceback] {
			traceback = "as above"
		}
		shown[f.Traceback] = true
		text += "\n" + labelledLines([][2]string{
			{label, fmt.Sprintf("%s in version %s, at %s", strings.TrimSpace(f.ActorType+" "+f.ActorID), f.Version, timeOf(f.AtMs))},
			{"error", f.ErrorType + ": " + f.Error}, {"record", f.Place()}, {"input", f.Source}, {"timer", f.Timer}, {"value", f.Value},
			{"traceback", traceback}, {"try", remedy},
		})
	}
	return text
}

package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

func (s *shell) appDescribeCommand() *urfave.Command {
	return &urfave.Command{
		Name: "describe", Usage: "show what is wrong with an application, and its sub-topologies, stores, tasks and lag",
		ArgsUsage: "NAME",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "rows", Usage: "count the rows of its stores, which reads all of them"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: func(c *urfave.Context) error {
			return s.describeApp(c, c.Bool("rows"), func(form string, d app.Description, graph func() plan.GraphJSON) error {
				if form != "table" {
					return s.show(form, listing{names: []string{d.Name}, value: d})
				}
				return s.showApp(d, graph())
			})
		},
	}
}

func (s *shell) appTasksCommand() *urfave.Command {
	return &urfave.Command{
		Name: "tasks", Usage: "list an application's tasks: state, lag, and why one does not run", ArgsUsage: "NAME",
		Flags: []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: func(c *urfave.Context) error {
			return s.describeApp(c, false, func(form string, d app.Description, _ func() plan.GraphJSON) error {
				return s.show(form, tasksListing(d.Tasks))
			})
		},
	}
}

// showDescription prints a description. graph sends a further request.
type showDescription func(form string, d app.Description, graph func() plan.GraphJSON) error

func (s *shell) describeApp(c *urfave.Context, rows bool, show showDescription) error {
	name, form, err := nameAndForm(c)
	if err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		d, err := cl.DescribeApp(ctx, name, rows)
		if err != nil {
			f := refused(fmt.Sprintf("application %q could not be described", name), err)
			if fault.CodeOf(err) == fault.UnknownApp {
				return f.hint("start it or a worker of it, if it was stopped or removed with --keep-state; `millstream app ls` lists the others")
			}
			return f
		}
		return show(form, d, func() plan.GraphJSON { return graphOf(ctx, cl, name) })
	})
}

// showApp shows a description for the eye.
func (s *shell) showApp(d app.Description, g plan.GraphJSON) error {
	useLabels(&d, g)
	if err := s.showProblems(d); err != nil {
		return err
	}
	var late, skipped, unmatched, misplaced int64
	for _, t := range d.Tasks {
		late, skipped, unmatched, misplaced = late+t.Late, skipped+t.Skipped, unmatched+t.Unmatched, misplaced+t.Misplaced
	}
	more := cacheLine(d.Tasks) + jobLine(d.Job) + workersSummary(d.Workers) + waitingLine(d.Tasks)
	if unmatched > 0 {
		more += fmt.Sprintf("unmatched   %s found no row in a join\n", count(unmatched, "record"))
	}
	if misplaced > 0 {
		more += fmt.Sprintf("misplaced   %s of joined tables in another partition than the join expects\n", count(misplaced, "key"))
	}
	subs := listing{columns: []string{"sub-topology", "tasks", "inputs", "outputs", "stores"}}
	for _, sub := range d.Subs {
		subs.rows = append(subs.rows, []string{
			strconv.Itoa(sub.ID), strconv.Itoa(sub.Tasks), orDash(strings.Join(sub.Inputs, ",")),
			orDash(strings.Join(sub.Outputs, ",")), orDash(strings.Join(sub.Stores, ",")),
		})
	}
	_, err := fmt.Fprintf(s.Stdout,
		"application %s\nstate       %s\ntasks       %d\nlag         %s\nlate        %s\nskipped     %s\n%s",
		d.Name, d.State, len(d.Tasks), count(d.LagRecords, "offset"), count(late, "record"),
		count(skipped, "record")+skipReasons(d.Tasks), more)
	for _, l := range []listing{
		workersListing(d.Workers), hostsListing(d), subs, operatorsListing(g), storesListing(d),
		tasksListing(d.Tasks), loadListing(d.Tasks), timesListing(d.Tasks), errorsListing(d.Tasks),
	} {
		if err != nil {
			return err
		}
		if len(l.rows) == 0 {
			continue
		}
		if _, err = fmt.Fprintln(s.Stdout); err == nil {
			err = s.show("table", l)
		}
	}
	if err == nil {
		_, err = fmt.Fprint(s.Stdout, workerFailures(d))
	}
	return err
}

// cacheLine is empty for an application that has read no row. It rounds down, so 100% means all.
func cacheLine(tasks []app.TaskDetail) string {
	var hits, reads int64
	for _, t := range tasks {
		hits, reads = hits+t.CacheHits, reads+t.CacheHits+t.CacheMisses
	}
	if reads == 0 {
		return ""
	}
	return fmt.Sprintf("cache hits  %d%% of %s\n", 100*hits/reads, count(reads, "state read"))
}

// waitingLine is empty unless messages wait in the store for their actors.
func waitingLine(tasks []app.TaskDetail) string {
	var messages int64
	for _, t := range tasks {
		messages += t.WaitingMessages
	}
	if messages == 0 {
		return ""
	}
	return fmt.Sprintf("waiting     %s for actors that are blocked or catching up\n", count(messages, "message"))
}

// timesListing shows the watermarks, which record has moved each there and which input holds it back, and what operators have let pass.
func timesListing(tasks []app.TaskDetail) listing {
	l := listing{columns: []string{"task", "watermark", "moved-by", "held-by", "let-pass"}}
	for _, t := range tasks {
		if t.Clock == nil {
			continue
		}
		var passed []string
		for _, p := range t.Passed {
			passed = append(passed, fmt.Sprintf("%d %s at %s (%s)", p.Records, p.Why, p.Node, p.Place))
		}
		if r := t.Clock.LastAhead; r != nil {
			passed = append(passed, fmt.Sprintf("%d too far ahead to move stream time, the last one %s of %s", t.Clock.Ahead,
				placeOf(r), timeOf(r.TimeMs)))
		}
		l.rows = append(l.rows, []string{
			t.Task.Task, watermarkOf(t.Clock.StreamTimeMs), orDash(placeOf(t.Clock.MovedBy)), orDash(t.Clock.HeldBy.String()),
			orDash(strings.Join(passed, "; ")),
		})
	}
	return l
}

// placeOf is the place of a record, or "" without one.
func placeOf(r *app.TimedRecord) string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%s/%d@%d", r.Topic, r.Partition, r.Offset)
}

func timeOf(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

func watermarkOf(ms int64) string {
	if ms == 0 {
		return "-"
	}
	return timeOf(ms)
}

func storesListing(d app.Description) listing {
	l := listing{columns: []string{"store", "kind", "keys", "values", "kept", "changelog", "windows"}}
	if d.RowsCounted {
		l.columns = append(l.columns, "rows", "bytes")
	}
	for _, st := range d.Stores {
		kept := "on disk"
		if st.InMemory {
			kept = "in memory"
		}
		row := []string{
			st.Name, st.Kind, orDash(st.KeyFormat), orDash(st.ValueFormat), kept, orDash(st.Changelog),
			orDash(windowsOf(st)),
		}
		if d.RowsCounted {
			row = append(row, strconv.FormatInt(st.Rows, 10), strconv.FormatInt(st.Bytes, 10))
		}
		l.rows = append(l.rows, row)
	}
	return l
}

// windowsOf is how long the windows of a store are, which calendar they follow, or the gap of its sessions.
func windowsOf(s app.Store) string {
	size := time.Duration(s.WindowMs) * time.Millisecond
	switch {
	case s.GapMs > 0:
		return "gap " + (time.Duration(s.GapMs) * time.Millisecond).String()
	case s.Sliding:
		return "sliding " + (size - time.Millisecond).String()
	case s.Calendar != "" || size == 0:
		return s.Calendar
	}
	return size.String()
}

func tasksListing(tasks []app.TaskDetail) listing {
	l := listing{value: tasks, columns: []string{
		"task", "state", "epoch", "restarts", "lag", "state-bytes", "late", "skipped", "why",
	}}
	for _, t := range tasks {
		l.names = append(l.names, t.Task.Task)
		l.rows = append(l.rows, []string{
			t.Task.Task, string(t.State), strconv.FormatUint(t.Epoch, 10), strconv.Itoa(t.Restarts),
			strconv.FormatInt(t.LagRecords, 10), strconv.FormatInt(t.StateBytes, 10),
			strconv.FormatInt(t.Late, 10), strconv.FormatInt(t.Skipped, 10), orDash(whyOf(t.Task)),
		})
	}
	if slices.ContainsFunc(tasks, func(t app.TaskDetail) bool { return t.Member != 0 }) {
		l.columns = slices.Insert(l.columns, 2, "node", "standbys")
		for i, t := range tasks {
			var standbys []string
			for _, m := range t.Standbys {
				standbys = append(standbys, fmt.Sprint(m))
			}
			l.rows[i] = slices.Insert(l.rows[i], 2, fmt.Sprint(t.Member), orDash(strings.Join(standbys, ",")))
		}
	}
	return l
}

// hostsListing shows the members that run an application.
func hostsListing(d app.Description) listing {
	l := listing{columns: []string{"node", "workers", "tasks", "standbys-caught-up", "topology", "why"}}
	for _, h := range d.Hosts {
		tasks := 0
		for _, t := range d.Tasks {
			if t.Member == h.Member {
				tasks++
			}
		}
		l.rows = append(l.rows, []string{
			fmt.Sprint(h.Member), strconv.Itoa(h.Workers), strconv.Itoa(tasks), strconv.Itoa(len(h.CaughtUp)), orDash(h.Fingerprint),
			orDash(oneLine(h.Error)),
		})
	}
	if d.Job != nil {
		l.columns = slices.Replace(l.columns, 0, 1, "instance", "address")
		for i, h := range d.Hosts {
			l.rows[i] = slices.Insert(l.rows[i], 1, h.Address)
		}
	}
	return l
}

// whyOf says how far a task is restored, or at which record its last life ended and why.
func whyOf(t app.Task) string {
	var parts []string
	if t.MovesTo != 0 {
		parts = append(parts, fmt.Sprint("moves to node ", t.MovesTo))
	}
	for _, r := range t.Restoring {
		parts = append(parts, fmt.Sprintf("store %s is at offset %d of %d", r.Store, r.Next, r.End))
	}
	if t.Error != "" {
		at := ""
		if t.Topic != "" {
			at = fmt.Sprintf("%s/%d@%d: ", t.Topic, t.Partition, t.Offset)
		}
		parts = append(parts, at+oneLine(t.Error))
	}
	return strings.Join(parts, "; ")
}

func (s *shell) appTopologyCommand() *urfave.Command {
	return &urfave.Command{
		Name: "topology", Usage: "draw an application's topology", ArgsUsage: "NAME",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "format", Value: "ascii", Usage: "`FORM` of the drawing: ascii, text, mermaid, dot or json"},
			&urfave.BoolFlag{Name: "internal", Usage: "also draw the mailboxes, replies, repartition topics and stores of actors"},
			addrFlag(), timeoutFlag(),
		},
		Action: func(c *urfave.Context) error {
			name, err := oneArgument(c, "NAME")
			if err != nil {
				return err
			}
			form := c.String("format")
			switch form {
			case "ascii", "text", "mermaid", "dot", "json":
			default:
				return usage("unknown form %q for --format", form).hint("ascii, text, mermaid, dot or json")
			}
			return s.member(c, func(ctx context.Context, cl *client.Client) error {
				if !c.Bool("internal") {
					if text := drawOverview(graphOf(ctx, cl, name), form); text != "" {
						fmt.Fprint(s.Stdout, text)
						return nil
					}
				}
				text, err := cl.DrawApp(ctx, name, form)
				if err != nil {
					return refused(fmt.Sprintf("application %q could not be drawn", name), err)
				}
				fmt.Fprint(s.Stdout, text)
				return nil
			})
		},
	}
}

func (s *shell) appResetCommand() *urfave.Command {
	return &urfave.Command{
		Name: "reset", Usage: "give up all that a stopped application has kept; shows what that is unless --execute",
		ArgsUsage: "NAME",
		Description: "Its repartition topics and changelogs go, and its rows and offsets; its next run begins like the\n" +
			"first one. What it has written to its output topics stays.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "execute", Usage: "do it"}, outputFlag(), dataFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.appReset,
	}
}

func (s *shell) appReset(c *urfave.Context) error {
	name, form, err := nameAndForm(c)
	if err != nil {
		return err
	}
	return s.memberOrData(c, func(ctx context.Context, cl *client.Client) error {
		r, err := cl.ResetApp(ctx, name, c.Bool("execute"))
		if err != nil {
			return refused(fmt.Sprintf("application %q was not reset", name), err)
		}
		l := listing{columns: []string{"what", "name"}, value: r}
		add := func(what, name string) {
			l.names = append(l.names, name)
			l.rows = append(l.rows, []string{what, name})
		}
		for _, t := range r.Topics {
			add("topic", t)
		}
		for _, t := range r.States {
			add("state", t)
		}
		for _, o := range r.Offsets {
			add("offset", fmt.Sprintf("%s/%d@%d", o.Topic, o.Partition, o.Offset))
		}
		if err := s.show(form, l); err != nil {
			return err
		}
		if !r.Done {
			s.notef("nothing was changed: --execute does it")
		}
		return nil
	})
}

// skipReasons says why records were skipped, since some reasons, such as a repeated call, lose nothing.
func skipReasons(tasks []app.TaskDetail) string {
	var reasons []string
	for _, t := range tasks {
		for _, p := range t.Passed {
			if p.Why != app.Late && !slices.Contains(reasons, p.Why) {
				reasons = append(reasons, p.Why)
			}
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	slices.Sort(reasons)
	return " (" + oneLine(strings.Join(reasons, "; ")) + ")"
}

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

func pluginListing(all []report.Plugin) listing {
	l := listing{columns: []string{"plugin", "type", "guarantee", "does"}, value: all}
	for _, p := range all {
		l.rows, l.names = append(l.rows, []string{p.Class, p.Type, cmp.Or(p.Guarantee, "-"), p.Doc}), append(l.names, p.Class)
	}
	return l
}

func keyListing(all []report.Key) listing {
	l := listing{columns: []string{"setting", "type", "default", "meaning"}, value: all}
	for _, k := range all {
		kind, otherwise := cmp.Or(strings.Join(k.Choices, "|"), strings.ToLower(k.Type)), "-"
		if k.Required {
			otherwise = "(needed)"
		} else if k.DefaultValue != nil {
			otherwise = cmp.Or(*k.DefaultValue, otherwise)
		}
		l.rows, l.names = append(l.rows, []string{k.Name, kind, otherwise, k.Documentation}), append(l.names, k.Name)
	}
	return l
}

func (s *shell) connectPlugins(c *urfave.Context) error {
	if err := cmp.Or(schemaWords(c, 0, 1), checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.callConnect(c, "the plugins could not be read", func(ctx context.Context, cl *connectors.Client) error {
		if c.NArg() == 1 {
			keys, err := cl.Keys(ctx, c.Args().First())
			if err != nil {
				return err
			}
			return s.show(c.String("output"), keyListing(keys))
		}
		all, err := cl.Plugins(ctx, !c.Bool("all"))
		if err != nil {
			return err
		}
		return s.show(c.String("output"), pluginListing(all))
	})
}

func tasksIn(st report.Status, state report.State) (n int) {
	for _, t := range st.Tasks {
		if t.State == state {
			n++
		}
	}
	return n
}

// trouble returns the first reason why a connector is not working, or "".
func trouble(st report.Status) string {
	why := cmp.Or(st.Connector.Trace, st.Connector.Reason)
	for _, t := range st.Tasks {
		if own := taskTrouble(t); why == "" && own != "" {
			why = fmt.Sprintf("task %d: %s", t.ID, own)
		}
	}
	return oneLine(why)
}

func taskTrouble(t report.TaskState) string {
	switch {
	case t.State == report.Failed:
		return cmp.Or(t.Trace, "it has failed")
	case !t.FailingSince.IsZero():
		return fmt.Sprintf("failing since %s: %s", t.FailingSince.Format(time.RFC3339), t.LastError)
	case t.State == report.Unassigned:
		return t.Reason
	}
	return ""
}

// taskTotals returns the total records, dead letters and lag of some tasks.
func taskTotals(tasks ...report.TaskState) []string {
	var records, dead, lagRecords, lagBytes int64
	var inRecords, inBytes bool
	for _, t := range tasks {
		records, dead = records+t.Records, dead+t.DeadLetters
		if t.LagRecords != nil {
			lagRecords, inRecords = lagRecords+*t.LagRecords, true
		}
		if t.LagBytes != nil {
			lagBytes, inBytes = lagBytes+*t.LagBytes, true
		}
	}
	lag := "-"
	if inRecords {
		lag = fmt.Sprint(lagRecords)
	} else if inBytes {
		lag = count(lagBytes, "byte")
	}
	return []string{fmt.Sprint(records), fmt.Sprint(dead), lag}
}

func (s *shell) connectList(c *urfave.Context) error {
	if err := cmp.Or(noArguments(c), checkOutput(c.String("output"))); err != nil {
		return err
	}
	return s.callConnect(c, "the connectors could not be listed", func(ctx context.Context, cl *connectors.Client) error {
		all, err := cl.Statuses(ctx)
		if err != nil {
			return err
		}
		l := listing{columns: []string{"name", "plugin", "state", "tasks", "records", "dead", "lag", "trouble", "degraded"}, value: all}
		for _, st := range all {
			row := []string{st.Name, st.Plugin, string(st.Connector.State), fmt.Sprintf("%d/%d", tasksIn(st, report.Running), len(st.Tasks))}
			row = append(append(row, taskTotals(st.Tasks...)...), fmt.Sprintf("%.120s", cmp.Or(trouble(st), "-")))
			row = append(row, orDash(st.Degraded.Public().String()))
			l.rows, l.names = append(l.rows, row), append(l.names, st.Name)
		}
		return s.show(c.String("output"), l)
	})
}

// describedConnector is the output of `connect describe`, which `connect create` also accepts as its file.
type describedConnector struct {
	report.Info
	Status report.Status `json:"status"`
	Topics []string      `json:"topics"`
}

// MarshalJSON keeps the embedded fields at the top in YAML too.
func (d describedConnector) MarshalJSON() ([]byte, error) {
	type plain describedConnector
	return json.Marshal(plain(d))
}

func (s *shell) connectDescribe(c *urfave.Context) error {
	if err := cmp.Or(schemaWords(c, 1, 1), checkOutput(c.String("output"))); err != nil {
		return err
	}
	name := c.Args().First()
	what := fmt.Sprintf("connector %q could not be described", name)
	return s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) (err error) {
		var d describedConnector
		if d.Info, err = cl.Get(ctx, name); err == nil {
			d.Status, err = cl.Status(ctx, name)
		}
		if err == nil {
			d.Topics, err = cl.Topics(ctx, name)
		}
		if err != nil {
			return err
		}
		if form := c.String("output"); form != "table" {
			return s.show(form, listing{names: []string{name}, value: d})
		}
		return s.printConnector(d)
	})
}

func (s *shell) printConnector(d describedConnector) error {
	st := d.Status
	for _, line := range [][2]string{
		{"name", d.Name}, {"plugin", st.Plugin}, {"type", d.Type}, {"guarantee", st.Guarantee}, {"owner", d.Owner},
		{"state", string(st.Connector.State)}, {"why", cmp.Or(st.Connector.Trace, st.Connector.Reason)}, {"topics", strings.Join(d.Topics, ", ")},
		{"degraded", oneLine(st.Degraded.String())},
	} {
		if line[1] != "" {
			fmt.Fprintf(s.Stdout, "%-10s %s\n", line[0], printable(line[1]))
		}
	}
	warnings := slices.Clone(st.Warnings)
	for _, t := range st.Tasks {
		warnings = append(warnings, t.Warnings...)
	}
	for _, w := range warnings {
		fmt.Fprintf(s.Stdout, "%-10s %s\n", "warning", printable(oneLine(w)))
	}
	tasks := listing{columns: []string{"task", "state", "node", "records", "dead", "lag", "records/s", "last record", "note"}}
	for _, t := range st.Tasks {
		last := "-"
		if !t.LastRecord.IsZero() {
			last = t.LastRecord.Format(time.RFC3339)
		}
		row := append([]string{fmt.Sprint(t.ID), string(t.State), cmp.Or(t.WorkerID, "-")}, taskTotals(t)...)
		tasks.rows = append(tasks.rows, append(row, fmt.Sprintf("%.0f", t.Rate), last, taskNote(t)))
	}
	config := listing{columns: []string{"setting", "value"}}
	for _, key := range slices.Sorted(maps.Keys(d.Config)) {
		config.rows = append(config.rows, []string{key, d.Config[key]})
	}
	listings := []listing{tasks, config}
	if len(st.Comparisons) > 0 {
		listings = []listing{tasks, comparisonListing(st.Comparisons), config}
	}
	for _, l := range listings {
		fmt.Fprintln(s.Stdout)
		if err := s.show("table", l); err != nil {
			return err
		}
	}
	return nil
}

func taskNote(t report.TaskState) string {
	var notes []string
	if why := cmp.Or(taskTrouble(t), t.Reason); why != "" {
		notes = append(notes, oneLine(why))
	} else if t.LastError != "" && t.LastErrorAt.IsZero() { // a dead letter has no time
		notes = append(notes, "last error: "+oneLine(t.LastError))
	} else if t.LastError != "" {
		notes = append(notes, fmt.Sprintf("last error at %s: %s", t.LastErrorAt.Format(time.RFC3339), oneLine(t.LastError)))
	}
	if t.Opening {
		notes = append(notes, "connecting")
	}
	if t.Finished {
		notes = append(notes, "finished")
	}
	for _, name := range slices.Sorted(maps.Keys(t.Figures)) {
		notes = append(notes, fmt.Sprintf("%s=%d", name, t.Figures[name]))
	}
	return cmp.Or(strings.Join(notes, ", "), "-")
}

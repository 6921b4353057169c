package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/proto/fault"
)

const icebergPath = "/api/v1/iceberg/tables"

// icebergTable is a table as the node lists it.
type icebergTable struct {
	Namespace   string   `json:"namespace"`
	Name        string   `json:"name"`
	UUID        string   `json:"uuid"`
	Topics      []string `json:"topics"`
	Mode        string   `json:"mode"`
	Rows        int64    `json:"rows"`
	DataFiles   int64    `json:"data_files"`
	DeleteFiles int64    `json:"delete_files"`
	Bytes       int64    `json:"bytes"`
	CommittedMs int64    `json:"last_commit_ms"`
	NewestMs    int64    `json:"newest_record_ms"`
	Location    string   `json:"location"`
	Removing    bool     `json:"removing,omitempty"`
	Problem     string   `json:"problem,omitempty"`
}

func (t icebergTable) fullName() string { return t.Namespace + "." + t.Name }
func (t icebergTable) path() string {
	return icebergPath + nameInPath(t.Namespace) + nameInPath(t.Name)
}

func (s *shell) icebergCommand() *urfave.Command {
	command := func(name, words, about, description string, timeout time.Duration, action urfave.ActionFunc, flags ...urfave.Flag,
	) *urfave.Command {
		limit := &urfave.DurationFlag{Name: "timeout", Value: timeout, Usage: "wait at most `DURATION` for the response"}
		return &urfave.Command{
			Name: name, ArgsUsage: words, Usage: about, Description: description, Action: action,
			Flags: append(flags, httpFlag(), contextFlag(), limit),
		}
	}
	return &urfave.Command{
		Name: "iceberg", Usage: "list, describe and remove the Iceberg tables of the built-in catalog",
		Subcommands: []*urfave.Command{
			command("ls", "", "list the tables, with their size and freshness", "", time.Minute, s.icebergList, outputFlag()),
			command("describe", "CONNECTOR.TABLE", "show a table's columns, and the lines that read it in DuckDB, PyIceberg, Spark and Trino",
				"", time.Minute, s.icebergDescribe, outputFlag()),
			command("rm", "CONNECTOR.TABLE", "remove a table and its files",
				"Stop its connector first. If the command is interrupted, repeat it.", time.Hour, s.icebergRemove,
				&urfave.BoolFlag{Name: "yes", Usage: "do not ask; needed without a terminal"},
				&urfave.BoolFlag{Name: "dry-run", Usage: "only say what would go"}),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// requestTables sends one request of a command. what is the headline of its failure.
func (s *shell) requestTables(c *urfave.Context, what, method, path string, result any) error {
	return s.callHTTP(c, what, "no node with Iceberg tables", func(ctx context.Context, w way) error {
		err := w.sendJSON(ctx, method, path, nil, result)
		switch refusal, ok := errors.AsType[*fault.Error](err); {
		case ok && refusal.Code == fault.AuthenticationFailed:
			return w.loginRefused(refusal.Message)
		case ok:
			return refused(what, refusal)
		}
		return err
	})
}

func (s *shell) icebergTables(c *urfave.Context, what string) ([]icebergTable, error) {
	var response struct {
		Tables []icebergTable `json:"tables"`
	}
	err := s.requestTables(c, what, http.MethodGet, icebergPath, &response)
	return response.Tables, err
}

// namedTable returns the table that a command names. verb completes the headline of a failure.
func (s *shell) namedTable(c *urfave.Context, verb string) (_ icebergTable, what string, _ error) {
	if c.NArg() != 1 {
		return icebergTable{}, "", usage("%s takes %s", c.Command.HelpName, c.Command.ArgsUsage).hint("`millstream iceberg ls` lists the names")
	}
	name := c.Args().First()
	what = fmt.Sprintf("table %q was not %s", name, verb)
	all, err := s.icebergTables(c, what)
	if err != nil {
		return icebergTable{}, what, err
	}
	var found []icebergTable
	for _, t := range all { // both parts may have dots, but neither has a slash
		if name == t.fullName() || name == t.Namespace+"/"+t.Name {
			found = append(found, t)
		}
	}
	switch len(found) {
	case 0:
		return icebergTable{}, what, fail(exitNotFound, what).because("it does not exist, or you may not read all its topics").
			hint("`millstream iceberg ls` lists the names")
	case 1:
		return found[0], what, nil
	}
	return icebergTable{}, what, usage("%d tables are called %q", len(found), name).
		hint("put a slash after the connector's name, as in %q", found[0].Namespace+"/"+found[0].Name)
}

func (s *shell) icebergList(c *urfave.Context) error {
	if err := cmp.Or(noArguments(c), checkOutput(c.String("output"))); err != nil {
		return err
	}
	all, err := s.icebergTables(c, "the tables could not be listed")
	if err != nil {
		return err
	}
	l := listing{columns: []string{"name", "mode", "rows", "files", "size", "last commit", "newest record", "problem"}, value: all}
	for _, t := range all {
		l.names = append(l.names, t.fullName())
		l.rows = append(l.rows, []string{
			t.fullName(), orDash(t.Mode), strconv.FormatInt(t.Rows, 10), strconv.FormatInt(t.DataFiles+t.DeleteFiles, 10), smallVolume(t.Bytes),
			instant(t.CommittedMs), instant(t.NewestMs), orDash(fmt.Sprintf("%.100s", oneLine(t.Problem))),
		})
	}
	return s.show(c.String("output"), l)
}

// icebergDescription is a table as the node describes it.
type icebergDescription struct {
	icebergTable `yaml:",inline"`
	MetadataFile string `json:"metadata_file"`
	Snapshots    int    `json:"snapshots"`
	Columns      []struct {
		Name     string `json:"name"`
		Type     string `json:"type"`
		Required bool   `json:"required"`
		Key      bool   `json:"key"`
	} `json:"columns"`
	Partitioning []string `json:"partitioning"`
	Readers      []struct {
		Name  string `json:"name"`
		Lines string `json:"lines"`
	} `json:"readers"`
}

func (s *shell) icebergDescribe(c *urfave.Context) error {
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	t, what, err := s.namedTable(c, "described")
	if err != nil {
		return err
	}
	var d icebergDescription
	if err := s.requestTables(c, what, http.MethodGet, t.path(), &d); err != nil {
		return err
	}
	columns := listing{columns: []string{"column", "type", "nullable", "key"}, names: []string{d.fullName()}, value: d}
	words := map[bool]string{true: "yes", false: "no"}
	for _, column := range d.Columns {
		columns.rows = append(columns.rows, []string{column.Name, column.Type, words[!column.Required], words[column.Key]})
	}
	if form != "table" {
		return s.show(form, columns)
	}
	for _, line := range [][2]string{
		{"table", d.fullName()}, {"problem", d.Problem}, {"topics", strings.Join(d.Topics, ", ")}, {"mode", d.Mode},
		{"partitioning", orDash(strings.Join(d.Partitioning, ", "))}, {"rows", strconv.FormatInt(d.Rows, 10)},
		{"files", count(d.DataFiles, "data file") + ", " + count(d.DeleteFiles, "delete file")}, {"size", smallVolume(d.Bytes)},
		{"last commit", instant(d.CommittedMs)}, {"newest record", instant(d.NewestMs)}, {"location", d.Location},
	} {
		if line[1] != "" {
			fmt.Fprintf(s.Stdout, "%-15s%s\n", line[0], printable(line[1]))
		}
	}
	if len(d.Columns) > 0 {
		fmt.Fprintln(s.Stdout)
		err = s.show(form, columns)
	}
	for _, r := range d.Readers {
		fmt.Fprintf(s.Stdout, "\n%s:\n", printable(r.Name))
		for line := range strings.SplitSeq(r.Lines, "\n") { // not indented, which Python would reject
			fmt.Fprintln(s.Stdout, printable(line))
		}
	}
	return err
}

func (s *shell) icebergRemove(c *urfave.Context) error {
	ask := !c.Bool("yes") && !c.Bool("dry-run")
	if ask && !isTerminal(s.Stdin) {
		return usage("there is no terminal to ask on").because("removing a table cannot be undone").
			hint("--yes to do it, --dry-run to see what would go")
	}
	t, what, err := s.namedTable(c, "removed")
	if err != nil {
		return err
	}
	name := printable(t.fullName())
	content := fmt.Sprintf("table %s with %s in %s", name, count(t.Rows, "row"), printable(t.Location))
	if c.Bool("dry-run") {
		fmt.Fprintf(s.Stdout, "would remove %s\n", content)
		return nil
	}
	if ask && !s.confirm("remove "+content+"?") {
		return fail(exitFailure, fmt.Sprintf("table %q was kept", t.fullName()))
	}
	var removed struct {
		Files int64  `json:"files"`
		Bytes int64  `json:"bytes"`
		Left  string `json:"left"`
	}
	if err := s.requestTables(c, what, http.MethodDelete, t.path()+"?uuid="+url.QueryEscape(t.UUID), &removed); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "removed table %s, and %s with %s\n", name, count(removed.Files, "file"), smallVolume(removed.Bytes))
	if removed.Left != "" {
		s.notef("its files have stayed in %s, which the node cannot reach or may not change", printable(removed.Left))
	}
	return nil
}

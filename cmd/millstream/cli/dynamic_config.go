package cli

import (
	"context"
	"fmt"
	"slices"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
)

// settingRow is one key of `group config` and `cluster config`. Source is default, cluster or group.
type settingRow struct {
	Group  string `json:"group,omitempty"` // only where several groups are listed
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
	Doc    string `json:"doc"`
}

func settingsFlags() []urfave.Flag {
	return []urfave.Flag{
		&urfave.StringSliceFlag{Name: "config", Aliases: []string{"set"}, Usage: "`KEY=VALUE` to set; may be repeated"},
		&urfave.StringSliceFlag{Name: "delete-config", Aliases: []string{"unset"}, Usage: "`KEY` to reset to its default; may be repeated"},
		&urfave.BoolFlag{Name: "dry-run", Usage: "only validate the change"},
		outputFlag(), addrFlag(), timeoutFlag(),
	}
}

func (s *shell) groupConfigCommand() *urfave.Command {
	return &urfave.Command{
		Name: "config", Usage: "show or change the settings of a consumer or share group", ArgsUsage: "[NAME]",
		Description: "The group need not exist yet, and its settings outlive it. Without NAME, it lists what is set on any group.",
		Flags:       settingsFlags(), Action: s.groupConfig,
	}
}

func (s *shell) clusterConfigCommand() *urfave.Command {
	return &urfave.Command{
		Name: "config", Usage: "show or change the cluster-wide defaults of topic and group settings",
		Description: "A default applies at once, also to existing topics: log.retention.ms deletes their older records.",
		Flags:       settingsFlags(), Action: s.clusterConfig,
	}
}

func (s *shell) groupConfig(c *urfave.Context) error {
	change, err := settingsChange(c)
	if err != nil {
		return err
	}
	if c.NArg() == 0 && change == nil {
		return s.member(c, func(ctx context.Context, cl *client.Client) error {
			return s.listGroupSettings(ctx, cl, c.String("output"))
		})
	}
	name, err := oneArgument(c, "NAME")
	if err != nil {
		return err
	}
	what := fmt.Sprintf("the settings of group %q", name)
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if change != nil {
			return s.reportAltered(what, change.DryRun, cl.AlterGroupConfigs(ctx, name, *change))
		}
		entries, err := cl.GroupConfigs(ctx, name)
		if err != nil {
			return refused(what+" could not be read", err)
		}
		return s.show(c.String("output"), settingsListing(settingRows("", entries), false))
	})
}

func (s *shell) clusterConfig(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	change, err := settingsChange(c)
	if err != nil {
		return err
	}
	const what = "the cluster-wide defaults"
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if change != nil {
			return s.reportAltered(what, change.DryRun, cl.AlterClusterConfigs(ctx, *change))
		}
		entries, err := cl.ClusterConfigs(ctx)
		if err != nil {
			return refused(what+" could not be read", err)
		}
		return s.show(c.String("output"), settingsListing(settingRows("", entries), false))
	})
}

// settingsChange validates the options, and returns nil if they change nothing.
func settingsChange(c *urfave.Context) (*client.SettingsChange, error) {
	if err := checkOutput(c.String("output")); err != nil {
		return nil, err
	}
	change, err := configChange("", c.StringSlice("config"), c.StringSlice("delete-config"), true)
	if err != nil || len(change.Set)+len(change.Delete) == 0 {
		return nil, err
	}
	return &client.SettingsChange{Set: change.Set, Delete: change.Delete, DryRun: c.Bool("dry-run")}, nil
}

func (s *shell) reportAltered(what string, dryRun bool, err error) error {
	if err != nil {
		return refused(what+" were not altered", err)
	}
	done := "altered"
	if dryRun {
		done = "would alter"
	}
	_, err = fmt.Fprintln(s.Stdout, done, what)
	return err
}

func (s *shell) listGroupSettings(ctx context.Context, cl *client.Client, form string) error {
	names, err := cl.ConfiguredGroups(ctx)
	if err != nil {
		return refused("the groups with settings could not be listed", err)
	}
	if form == "name" {
		return s.show(form, listing{names: names})
	}
	rows := []settingRow{} // an empty list is [] in JSON
	for _, name := range names {
		entries, err := cl.GroupConfigs(ctx, name)
		if err != nil {
			return refused(fmt.Sprintf("the settings of group %q could not be read", name), err)
		}
		rows = append(rows, slices.DeleteFunc(settingRows(name, entries), func(r settingRow) bool { return r.Source != "group" })...)
	}
	return s.show(form, settingsListing(rows, true))
}

func settingRows(group string, entries []client.ConfigEntry) []settingRow {
	rows := make([]settingRow, len(entries))
	for i, e := range entries {
		rows[i] = settingRow{group, e.Key, e.Value, e.Source, e.Doc}
	}
	return rows
}

func settingsListing(rows []settingRow, byGroup bool) listing {
	l := listing{columns: []string{"config", "value", "source"}, value: rows}
	if byGroup {
		l.columns = []string{"group", "config", "value"}
	}
	for _, r := range rows {
		cells := []string{r.Key, orDash(r.Value), r.Source}
		if byGroup {
			cells = []string{r.Group, r.Key, orDash(r.Value)}
		}
		l.names, l.rows = append(l.names, r.Key), append(l.rows, cells)
	}
	return l
}

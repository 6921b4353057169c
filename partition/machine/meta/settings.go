package meta

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// snapshotOfSettings is the oldest snapshot version with group settings or cluster-wide defaults.
const snapshotOfSettings = 12

// SettingsChange changes the settings of a group, or the cluster-wide defaults if Group is empty. With Replace, keys that Ops do not
// set return to their defaults. Field names are wire format.
type SettingsChange struct {
	Group   string
	Ops     []config.Op
	Replace bool
}

// KnowSettings rejects group settings and cluster-wide defaults while a node has a build without them. Both came with the kinds of
// groups. Error: fault.UnsupportedVersion.
func KnowSettings(t *placement.Table) error {
	return know(t, versionOfGroupKinds, "group settings and cluster-wide defaults work when every node has a build that knows them")
}

// AlterSettings plans a change; there is no command for one that changes nothing. Errors: those of KnowSettings and config.Plan, and
// fault.PolicyViolation if too many groups have settings.
func (p Policy) AlterSettings(t *placement.Table, r SettingsChange) (Command, error) {
	if err := KnowSettings(t); err != nil {
		return Command{}, err
	}
	plan, before := planDefaults, t.Config.Overrides
	if r.Group != "" {
		plan, before = planGroup, t.GroupConfig(r.Group).Overrides
	}
	change, err := plan(t, r)
	if err != nil || maps.Equal(change.Apply(before), before) {
		return Command{}, err
	}
	return Command{&diskv1.MetadataCommand{Version: versionOfGroupKinds, Change: &diskv1.MetadataCommand_AlterSettings{
		AlterSettings: &diskv1.AlterSettings{
			Group: r.Group, Replace: change.Replace, Set: storedSettings(change.Set), Deleted: change.Delete,
			MaxGroups: config.MaxConfiguredGroups,
		},
	}}}, nil
}

func planGroup(t *placement.Table, r SettingsChange) (config.Change, error) {
	if err := config.CheckGroupName(r.Group); err != nil {
		return config.Change{}, err
	}
	change, err := config.PlanGroup(t.GroupConfig(r.Group), r.Ops, r.Replace)
	if err != nil || len(change.Set) == 0 {
		return change, err
	}
	return change, roomForGroup(t, r.Group, config.MaxConfiguredGroups)
}

func roomForGroup(t *placement.Table, name string, limit int) error {
	if t.Groups[name] != nil || len(t.Groups) < limit {
		return nil
	}
	return fault.New(fault.PolicyViolation, "%d groups have settings, which is the limit", len(t.Groups)).
		WithHint("delete the settings of unused groups, or use cluster-wide defaults")
}

// planDefaults also rejects defaults that newly conflict with the settings of a topic or a group.
func planDefaults(t *placement.Table, r SettingsChange) (config.Change, error) {
	change, err := config.PlanCluster(t.Config, r.Ops, r.Replace)
	if err != nil {
		return change, err
	}
	after := config.StoredCluster(change.Apply(t.Config.Overrides))
	for _, topic := range t.TopicsByName() {
		own := topic.Config.Overrides
		if err := after.CheckTopic(topic.Name, own); err != nil && t.Config.CheckTopic(topic.Name, own) == nil {
			return change, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Groups)) {
		g := t.Groups[name]
		if err := config.CheckGroup(g.Overrides, after.Group(nil).Inherited); err != nil && config.CheckGroup(g.Overrides, g.Inherited) == nil {
			return change, fault.New(fault.InvalidConfig, "the settings of group %q conflict with these defaults: %w", name, err)
		}
	}
	return change, nil
}

func (m *Machine) alterSettings(c *diskv1.AlterSettings) error {
	change := config.Change{Replace: c.Replace, Set: settingsOf(c.Set), Delete: c.Deleted}
	if c.Group == "" {
		m.putDefaults(config.StoredCluster(change.Apply(m.table.Config.Overrides)))
		return nil
	}
	settings := change.Apply(m.table.GroupConfig(c.Group).Overrides)
	if settings == nil {
		delete(m.editGroups(), c.Group)
		return nil
	}
	if err := roomForGroup(m.table, c.Group, int(c.MaxGroups)); err != nil {
		return err
	}
	m.editGroups()[c.Group] = m.table.Config.Group(settings)
	return nil
}

// putDefaults replaces the topics and groups whose defaults change, which makes their replicas and coordinators reconfigure.
func (m *Machine) putDefaults(defaults config.Cluster) {
	m.edit().Config = defaults
	for _, topic := range m.table.TopicsByName() {
		altered := *topic
		altered.Config = defaults.Topic(topic.Name, topic.Config.Overrides)
		if !maps.Equal(altered.Config.Inherited, topic.Config.Inherited) {
			m.putTopic(&altered)
		}
	}
	for name, g := range m.table.Groups {
		if !maps.Equal(g.Inherited, defaults.Group(nil).Inherited) {
			m.editGroups()[name] = defaults.Group(g.Overrides)
		}
	}
}

func (m *Machine) editGroups() map[string]*config.Group {
	t := m.edit()
	if m.sharedGroups {
		t.Groups, m.sharedGroups = maps.Clone(t.Groups), false
	}
	return t.Groups
}

func (m *Machine) storeSettings(s *diskv1.MetadataSnapshot) {
	s.Defaults = storedSettings(m.table.Config.Overrides)
	for _, name := range slices.Sorted(maps.Keys(m.table.Groups)) {
		s.Groups = append(s.Groups, &diskv1.GroupSettings{Group: name, Settings: storedSettings(m.table.Groups[name].Overrides)})
	}
	if len(s.Defaults)+len(s.Groups) > 0 {
		s.Version = max(s.Version, snapshotOfSettings)
	}
}

// restoreSettings must run before the topics are restored, which inherit the defaults.
func (m *Machine) restoreSettings(s *diskv1.MetadataSnapshot) error {
	m.table.Config = config.StoredCluster(settingsOf(s.GetDefaults()))
	for _, g := range s.GetGroups() {
		if g.GetGroup() == "" || len(g.GetSettings()) == 0 || m.table.Groups[g.GetGroup()] != nil {
			return damaged("the settings of group %.80q are empty or occur twice", g.GetGroup())
		}
		m.table.Groups[g.Group] = m.table.Config.Group(settingsOf(g.Settings))
	}
	return nil
}

package client

import (
	"context"

	"github.com/millstream-io/millstream/proto/fault"
)

// SettingsTransport is the optional part of a Transport that manages group settings and cluster-wide defaults. An empty group
// stands for the cluster-wide defaults.
type SettingsTransport interface {
	// DescribeSettings lists every key with its value.
	DescribeSettings(ctx context.Context, group string) ([]ConfigEntry, error)
	// AlterSettings applies the whole change, or nothing of it.
	AlterSettings(ctx context.Context, group string, change SettingsChange) error
	// ConfiguredGroups lists the groups that have settings of their own, ascending.
	ConfiguredGroups(ctx context.Context) ([]string, error)
}

// SettingsChange changes single keys of a group or of the cluster. Deleted keys return to their defaults.
type SettingsChange struct {
	Set    map[string]string
	Delete []string
	DryRun bool // only validate
}

// GroupConfigs returns every setting of a consumer or share group, which need not exist. Error: fault.InvalidGroupID.
func (c *Client) GroupConfigs(ctx context.Context, group string) ([]ConfigEntry, error) {
	if group == "" {
		return nil, noGroupNamed()
	}
	return c.describeSettings(ctx, group)
}

// AlterGroupConfigs changes settings of a group, all or none. The group need not exist, and its settings outlive it. Errors:
// fault.InvalidGroupID, fault.InvalidConfig, fault.PolicyViolation if too many groups have settings, and fault.UnsupportedVersion
// during an upgrade.
func (c *Client) AlterGroupConfigs(ctx context.Context, group string, change SettingsChange) error {
	if group == "" {
		return noGroupNamed()
	}
	return c.alterSettings(ctx, group, change)
}

// ConfiguredGroups lists the groups that have settings of their own, ascending.
func (c *Client) ConfiguredGroups(ctx context.Context) ([]string, error) {
	return callAdmin(ctx, c, c.settings, func(t SettingsTransport) ([]string, error) { return t.ConfiguredGroups(ctx) })
}

// ClusterConfigs returns the cluster-wide defaults of topic and group settings, under Kafka's broker keys such as log.retention.ms.
func (c *Client) ClusterConfigs(ctx context.Context) ([]ConfigEntry, error) {
	return c.describeSettings(ctx, "")
}

// AlterClusterConfigs changes cluster-wide defaults, all or none. They apply at once, also to existing topics and groups without a
// value of their own. Errors: fault.InvalidConfig, fault.InvalidRequest for a key that needs a restart, and
// fault.UnsupportedVersion during an upgrade.
func (c *Client) AlterClusterConfigs(ctx context.Context, change SettingsChange) error {
	return c.alterSettings(ctx, "", change)
}

func (c *Client) describeSettings(ctx context.Context, group string) ([]ConfigEntry, error) {
	return callAdmin(ctx, c, c.settings, func(t SettingsTransport) ([]ConfigEntry, error) { return t.DescribeSettings(ctx, group) })
}

func (c *Client) alterSettings(ctx context.Context, group string, change SettingsChange) error {
	_, err := callAdmin(ctx, c, c.settings, func(t SettingsTransport) (struct{}, error) {
		return struct{}{}, t.AlterSettings(ctx, group, change)
	})
	return err
}

func (c *Client) settings() (SettingsTransport, error) {
	t, ok := c.t.(SettingsTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client does not support group and cluster settings")
	}
	return t, nil
}

func noGroupNamed() error { return fault.New(fault.InvalidGroupID, "the group name is empty") }

package remote

import (
	"context"

	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

var _ client.SettingsTransport = (*transport)(nil)

// DescribeSettings implements client.SettingsTransport.
func (t *transport) DescribeSettings(ctx context.Context, group string) ([]client.ConfigEntry, error) {
	a, err := t.settings.DescribeSettings(t.with(ctx), &apiv1.DescribeSettingsRequest{Owner: settingsOwner(group)})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Entries, configEntry), nil
}

// AlterSettings implements client.SettingsTransport.
func (t *transport) AlterSettings(ctx context.Context, group string, c client.SettingsChange) error {
	request := &apiv1.AlterSettingsRequest{Owner: settingsOwner(group), Ops: configOps(c.Set, c.Delete), ValidateOnly: c.DryRun}
	if _, err := t.settings.AlterSettings(t.with(ctx), request); err != nil {
		return t.refusal(ctx, err)
	}
	return nil
}

// ConfiguredGroups implements client.SettingsTransport.
func (t *transport) ConfiguredGroups(ctx context.Context) ([]string, error) {
	a, err := t.settings.ListConfiguredGroups(t.with(ctx), &apiv1.ListConfiguredGroupsRequest{})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return a.Groups, nil
}

func settingsOwner(group string) *apiv1.SettingsOwner {
	if group == "" {
		return &apiv1.SettingsOwner{Owner: &apiv1.SettingsOwner_Cluster{Cluster: true}}
	}
	return &apiv1.SettingsOwner{Owner: &apiv1.SettingsOwner_Group{Group: group}}
}

func configEntry(e *apiv1.ConfigEntry) client.ConfigEntry {
	return client.ConfigEntry{Key: e.Key, Value: e.Value, Default: e.Default, Source: e.Source, ReadOnly: e.ReadOnly, Doc: e.Doc, Note: e.Note}
}

func configOps(set map[string]string, deleted []string) (ops []*apiv1.ConfigOp) {
	for k, v := range set {
		ops = append(ops, &apiv1.ConfigOp{Key: k, Verb: apiv1.ConfigVerb_CONFIG_VERB_SET, Value: v})
	}
	for _, k := range deleted {
		ops = append(ops, &apiv1.ConfigOp{Key: k, Verb: apiv1.ConfigVerb_CONFIG_VERB_DELETE})
	}
	return ops
}

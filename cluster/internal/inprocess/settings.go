package inprocess

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
)

var _ client.SettingsTransport = local{}

// DescribeSettings implements client.SettingsTransport.
func (l local) DescribeSettings(_ context.Context, group string) ([]client.ConfigEntry, error) {
	entries, err := broker.DescribeSettings(l.port(), l.who(), group)
	return clientEntries(entries), err
}

// AlterSettings implements client.SettingsTransport.
func (l local) AlterSettings(ctx context.Context, group string, c client.SettingsChange) error {
	rejected, err := broker.Await(ctx, func(done func(error)) {
		broker.AlterSettings(l.port(), l.who(), group, configOps(c.Set, c.Delete), c.DryRun, l.by(ctx), done)
	})
	return cmp.Or(err, rejected)
}

// ConfiguredGroups implements client.SettingsTransport.
func (l local) ConfiguredGroups(context.Context) ([]string, error) {
	return l.port().ConfiguredGroups(l.who()), nil
}

func clientEntries(entries []config.Entry) (all []client.ConfigEntry) {
	for _, e := range entries {
		all = append(all, client.ConfigEntry{
			Key: e.Key, Value: e.Value, Default: cmp.Or(e.Inherited, e.Default), Source: e.Source.Name(), ReadOnly: e.ReadOnly,
			Doc: e.Doc, Note: e.Note,
		})
	}
	return all
}

func configOps(set map[string]string, deleted []string) (ops []config.Op) {
	for k, v := range set {
		ops = append(ops, config.Op{Key: k, Verb: config.Set, Value: &v})
	}
	for _, k := range deleted {
		ops = append(ops, config.Op{Key: k, Verb: config.Delete})
	}
	return ops
}

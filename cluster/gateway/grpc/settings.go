package grpc

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// settings serves apiv1.Settings.
type settings struct {
	apiv1.UnsafeSettingsServer
	d *door
}

// DescribeSettings implements apiv1.SettingsServer.
func (s *settings) DescribeSettings(ctx context.Context, r *apiv1.DescribeSettingsRequest) (*apiv1.DescribeSettingsResponse, error) {
	if err := checkOwner(r.Owner); err != nil {
		return nil, err
	}
	entries, err := broker.DescribeSettings(s.d.port, whoOf(ctx), r.Owner.GetGroup())
	if err != nil {
		return nil, err
	}
	return &apiv1.DescribeSettingsResponse{Entries: configEntries(entries)}, nil
}

// AlterSettings implements apiv1.SettingsServer.
func (s *settings) AlterSettings(ctx context.Context, r *apiv1.AlterSettingsRequest) (*apiv1.AlterSettingsResponse, error) {
	if err := cmp.Or(checkOwner(r.Owner), s.d.some("operations", len(r.Ops))); err != nil {
		return nil, err
	}
	ops, err := configOps(r.Ops)
	if err != nil {
		return nil, err
	}
	rejected, err := answerOf(ctx, func(done func(error)) {
		broker.AlterSettings(s.d.port, whoOf(ctx), r.Owner.GetGroup(), ops, r.ValidateOnly, s.d.by(ctx), done)
	})
	if err = cmp.Or(err, rejected); err != nil {
		return nil, err
	}
	return &apiv1.AlterSettingsResponse{}, nil
}

// ListConfiguredGroups implements apiv1.SettingsServer.
func (s *settings) ListConfiguredGroups(ctx context.Context, _ *apiv1.ListConfiguredGroupsRequest) (
	*apiv1.ListConfiguredGroupsResponse, error,
) {
	return &apiv1.ListConfiguredGroupsResponse{Groups: s.d.port.ConfiguredGroups(whoOf(ctx))}, nil
}

func checkOwner(o *apiv1.SettingsOwner) error {
	if o.GetGroup() == "" && !o.GetCluster() {
		return fault.New(fault.InvalidRequest, "the request names neither a group nor the cluster").WithHint("set owner")
	}
	return nil
}

func configEntries(entries []config.Entry) (all []*apiv1.ConfigEntry) {
	for _, e := range entries {
		all = append(all, &apiv1.ConfigEntry{
			Key: e.Key, Value: e.Value, Default: cmp.Or(e.Inherited, e.Default), Source: e.Source.Name(), ReadOnly: e.ReadOnly,
			Doc: e.Doc, Note: e.Note,
		})
	}
	return all
}

func configOps(ops []*apiv1.ConfigOp) (all []config.Op, err error) {
	for _, op := range ops {
		verb, ok := verbs[op.GetVerb()]
		if !ok {
			return nil, fault.New(fault.InvalidRequest, "verb %d for %s is unknown to this node", op.GetVerb(), op.GetKey()).
				WithHint("set, delete, append or subtract")
		}
		all = append(all, config.Op{Key: op.GetKey(), Verb: verb, Value: &op.Value})
	}
	return all, nil
}

package main

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/stored"
)

// addACLs adds users, ACLs and quotas, and then removes some of each.
func addACLs(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	c, everyOne := m.Client(), access.Party{Default: true}
	rule := func(user, host string, p access.Permission, op access.Operation, k access.Kind, name string, how access.Pattern) access.Rule {
		return access.Rule{Principal: access.UserPrefix + user, Host: host, Permission: p, Operation: op, Kind: k, Name: name, Pattern: how}
	}
	ann, all := access.Entity{User: access.Party{Name: "ann"}}, access.Entity{User: everyOne, ClientID: everyOne}
	w.Permitted = &stored.Permitted{Passwords: map[string]string{"ann": "the second one", "bob": "only by SHA-512"}}
	err := errors.Join(
		c.SetPassword(ctx, "ann", "the first one"), c.SetPassword(ctx, "ann", w.Permitted.Passwords["ann"]),
		c.SetPassword(ctx, "bob", w.Permitted.Passwords["bob"], access.ScramSHA512),
		c.SetPassword(ctx, "gone", "the first one"), c.DeleteUser(ctx, "gone"),
		c.CreateRules(ctx,
			rule("ann", "*", access.Allow, access.Read, access.Topic, "*", access.Literal),
			rule("ann", "::1", access.Deny, access.All, access.Topic, "pay-", access.Prefixed),
			rule("*", "*", access.Allow, access.Describe, access.Group, "readers", access.Literal),
			rule("bob", "10.0.0.1", access.Allow, access.Alter, access.Cluster, access.ClusterName, access.Literal),
			rule("bob", "*", access.Allow, access.Write, access.TransactionalID, "bob-", access.Prefixed),
			rule("bob", "*", access.Allow, access.Write, access.Subject, "orders.*.>", access.Literal),
			rule("gone", "*", access.Allow, access.All, access.Topic, "*", access.Literal)),
		c.AlterQuotas(ctx,
			access.QuotaChange{Entity: ann, Set: map[string]float64{access.ProduceBytes: 1 << 30, access.FetchBytes: 1}},
			access.QuotaChange{Entity: all, Set: map[string]float64{access.RequestTime: 1000.5}}),
		c.AlterQuotas(ctx, access.QuotaChange{Entity: ann, Remove: []string{access.FetchBytes}}))
	note := func(list any, failed error) []byte {
		text, unwritten := json.Marshal(list)
		err = errors.Join(err, failed, unwritten)
		return text
	}
	note(c.DeleteRules(ctx, access.Filter{Principal: access.UserPrefix + "gone"}))
	w.Permitted.Users, w.Permitted.Rules, w.Permitted.Quotas = note(c.Users(ctx)), note(c.Rules(ctx, access.Filter{})), note(c.Quotas(ctx))
	return err
}

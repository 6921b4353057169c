package security

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// Authorize decides by the ACLs, and audits a denial. To query permissions without that, use Operations.
func (g *Guard) Authorize(who broker.Who, op access.Operation, r access.Resource) error {
	return g.authorization(who).need(op, r)
}

// Operations returns what the ACLs allow who to do with r.
func (g *Guard) Operations(who broker.Who, r access.Resource) access.Operations {
	a, all := g.authorization(who), r.Kind.Operations()
	var may access.Operations
	for op := access.Read; op <= access.IdempotentWrite; op++ {
		if all.Has(op) && a.may(op, r) {
			may |= 1 << op
		}
	}
	return may
}

// Explain is open to every caller about itself. A request about another user needs Describe on the cluster.
func (g *Guard) Explain(who broker.Who, q access.Question) (access.Explanation, error) {
	a := g.authorization(who)
	super := a.super()
	if a.out != nil || q.User != who.Principal.Name {
		if err := a.need(access.Describe, theCluster); err != nil {
			return access.Explanation{}, err
		}
		super = g.o.Super(q.User)
	}
	switch err := permit.CheckQuestion(q); {
	case err != nil:
		return access.Explanation{}, err
	case protected(q.Operation, q.Resource):
		return access.Explanation{Reason: auditTopicReserved}, nil
	case super:
		return access.Explanation{Allowed: true, Reason: fmt.Sprintf("user %q is a super user, and needs no ACL", q.User)}, nil
	}
	return g.port.Explain(who, q)
}

// DescribeUsers needs Describe on the cluster.
func (g *Guard) DescribeUsers(who broker.Who) ([]access.User, error) {
	if err := g.authorization(who).need(access.Describe, theCluster); err != nil {
		return nil, err
	}
	return g.port.DescribeUsers(who)
}

// alterAccess runs a batch of changes that needs op on the cluster. words describes a change for the audit log; nil: not audited.
func alterAccess[Q any](
	a authorization, op access.Operation, items []Q, words func(Q) change, ask func([]Q, func([]error)), done func([]error),
) {
	batch[Q, error]{
		check: whole[Q](a.need(op, theCluster)), refused: asError[Q], ask: ask,
		tell: func(q Q, err error) error {
			if words != nil {
				a.changed(words(q), err)
			}
			return err
		},
	}.run(items, done)
}

// AlterUsers needs Alter on the cluster.
func (g *Guard) AlterUsers(who broker.Who, c []access.UserChange, deadline time.Time, done func([]error)) {
	ask := func(c []access.UserChange, done func([]error)) { g.port.AlterUsers(who, c, deadline, done) }
	alterAccess(g.authorization(who), access.Alter, c, userChange, ask, done)
}

func userChange(c access.UserChange) change {
	var words []string
	for _, set := range c.Set {
		words = append(words, "set "+set.Mechanism.String())
	}
	for _, m := range c.Remove {
		words = append(words, "remove "+m.String())
	}
	return change{"alter user", "user", c.Name, strings.Join(words, ", ")}
}

// DescribeRules needs Describe on the cluster.
func (g *Guard) DescribeRules(who broker.Who, f access.Filter) ([]access.Rule, error) {
	if err := g.authorization(who).need(access.Describe, theCluster); err != nil {
		return nil, err
	}
	return g.port.DescribeRules(who, f)
}

// CreateRules needs Alter on the cluster.
func (g *Guard) CreateRules(who broker.Who, r []access.Rule, deadline time.Time, done func([]error)) {
	ask := func(r []access.Rule, done func([]error)) { g.port.CreateRules(who, r, deadline, done) }
	alterAccess(g.authorization(who), access.Alter, r, func(r access.Rule) change { return ruleChange("create rule", r) }, ask, done)
}

func ruleChange(operation string, r access.Rule) change {
	words := fmt.Sprintf("%s %s on %s %q (%s) from %s", r.Permission, r.Operation, r.Kind, r.Name, r.Pattern, r.Host)
	return change{operation, "rule", r.Principal, words}
}

// DeleteRules needs Alter on the cluster. Each deleted ACL is audited.
func (g *Guard) DeleteRules(who broker.Who, f []access.Filter, deadline time.Time, done func([]broker.DeletedRules)) {
	a := g.authorization(who)
	batch[access.Filter, broker.DeletedRules]{
		check:   whole[access.Filter](a.need(access.Alter, theCluster)),
		refused: func(_ access.Filter, err error) broker.DeletedRules { return broker.DeletedRules{Err: err} },
		ask:     func(f []access.Filter, done func([]broker.DeletedRules)) { g.port.DeleteRules(who, f, deadline, done) },
		tell: func(f access.Filter, d broker.DeletedRules) broker.DeletedRules {
			for _, r := range d.Rules {
				a.changed(ruleChange("delete rule", r), nil)
			}
			if d.Err != nil {
				a.changed(change{"delete rule", "rule", f.Principal, fmt.Sprintf("%+v", f)}, d.Err)
			}
			return d
		},
	}.run(f, done)
}

// DescribeQuotas needs DescribeConfigs on the cluster.
func (g *Guard) DescribeQuotas(who broker.Who) ([]access.Quota, error) {
	if err := g.authorization(who).need(access.DescribeConfigs, theCluster); err != nil {
		return nil, err
	}
	return g.port.DescribeQuotas(who)
}

// AlterQuotas needs AlterConfigs on the cluster.
func (g *Guard) AlterQuotas(who broker.Who, c []access.QuotaChange, validateOnly bool, deadline time.Time, done func([]error)) {
	words := quotaChange
	if validateOnly {
		words = nil
	}
	ask := func(c []access.QuotaChange, done func([]error)) {
		g.port.AlterQuotas(who, c, validateOnly, deadline, done)
	}
	alterAccess(g.authorization(who), access.AlterConfigs, c, words, ask, done)
}

func quotaChange(c access.QuotaChange) change {
	var words []string
	for _, key := range slices.Sorted(maps.Keys(c.Set)) {
		words = append(words, key+"="+strconv.FormatFloat(c.Set[key], 'f', -1, 64))
	}
	for _, key := range c.Remove {
		words = append(words, "-"+key)
	}
	name := strings.TrimSpace(describeParty("user", c.Entity.User) + " " + describeParty("client-id", c.Entity.ClientID))
	return change{"alter quota", "quota", name, strings.Join(words, " ")}
}

func describeParty(kind string, p access.Party) string {
	switch {
	case p.Default:
		return "default-" + kind
	case p.Name != "":
		return kind + "=" + p.Name
	}
	return ""
}

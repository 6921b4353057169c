package remote

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"

	"github.com/millstream-io/millstream/cluster/client"
)

var _ client.AccessTransport = (*transport)(nil)

// WhoAmI implements client.AccessTransport.
func (t *transport) WhoAmI(ctx context.Context) (client.Login, error) {
	a, err := t.access.WhoAmI(t.with(ctx), &apiv1.WhoAmIRequest{})
	if err != nil {
		return client.Login{}, t.refusal(ctx, err)
	}
	l := client.Login{User: a.User, Method: a.Method, Host: a.Host, Super: a.SuperUser}
	if a.ExpiresMs != 0 {
		l.Expires = time.UnixMilli(a.ExpiresMs)
	}
	return l, nil
}

// DescribeUsers implements client.AccessTransport.
func (t *transport) DescribeUsers(ctx context.Context) ([]access.User, error) {
	a, err := t.access.DescribeUsers(t.with(ctx), &apiv1.DescribeUsersRequest{})
	return convert(a.GetUsers(), func(u *apiv1.UserDescription) access.User {
		return access.User{Name: u.Name, Passwords: convert(u.Passwords, func(p *apiv1.PasswordDescription) access.Password {
			return access.Password{Mechanism: wire.Word[access.Mechanism](p.Mechanism), Iterations: int(p.Iterations)}
		})}
	}), t.refusal(ctx, err)
}

// AlterUsers implements client.AccessTransport.
func (t *transport) AlterUsers(ctx context.Context, c []access.UserChange) ([]error, error) {
	a, err := t.access.AlterUsers(t.with(ctx), &apiv1.AlterUsersRequest{Changes: convert(c, wire.UserChangeOf)})
	return convert(a.GetResults(), accessError), t.refusal(ctx, err)
}

func accessError(r *apiv1.AccessResult) error { return wire.Refusal(r.Error) }

// DescribeRules implements client.AccessTransport.
func (t *transport) DescribeRules(ctx context.Context, f access.Filter) ([]access.Rule, error) {
	a, err := t.access.DescribeRules(t.with(ctx), &apiv1.DescribeRulesRequest{Filter: wire.FilterOf(f)})
	return convert(a.GetRules(), wire.Rule), t.refusal(ctx, err)
}

// CreateRules implements client.AccessTransport.
func (t *transport) CreateRules(ctx context.Context, r []access.Rule) ([]error, error) {
	a, err := t.access.CreateRules(t.with(ctx), &apiv1.CreateRulesRequest{Rules: convert(r, wire.RuleOf)})
	return convert(a.GetResults(), accessError), t.refusal(ctx, err)
}

// DeleteRules implements client.AccessTransport.
func (t *transport) DeleteRules(ctx context.Context, f []access.Filter) ([]client.DeletedRules, error) {
	a, err := t.access.DeleteRules(t.with(ctx), &apiv1.DeleteRulesRequest{Filters: convert(f, wire.FilterOf)})
	return convert(a.GetResults(), func(d *apiv1.DeletedRules) client.DeletedRules {
		return client.DeletedRules{Rules: convert(d.Rules, wire.Rule), Err: wire.Refusal(d.Error)}
	}), t.refusal(ctx, err)
}

// Explain implements client.AccessTransport.
func (t *transport) Explain(ctx context.Context, q access.Question) (access.Explanation, error) {
	a, err := t.access.Explain(t.with(ctx), &apiv1.ExplainRequest{
		User: q.User, Host: q.Host, Operation: apiv1.AccessOperation(q.Operation), Kind: apiv1.ResourceKind(q.Resource.Kind),
		Name: q.Resource.Name,
	})
	if err != nil {
		return access.Explanation{}, t.refusal(ctx, err)
	}
	e := access.Explanation{Allowed: a.Allowed, Reason: a.Reason, Command: a.Command}
	if a.Rule != nil {
		e.Rule = new(wire.Rule(a.Rule))
	}
	return e, nil
}

// DescribeQuotas implements client.AccessTransport.
func (t *transport) DescribeQuotas(ctx context.Context) ([]access.Quota, error) {
	a, err := t.access.DescribeQuotas(t.with(ctx), &apiv1.DescribeQuotasRequest{})
	return convert(a.GetQuotas(), func(q *apiv1.Quota) access.Quota {
		return access.Quota{Entity: wire.Entity(q.Entity), Limits: q.Limits}
	}), t.refusal(ctx, err)
}

// AlterQuotas implements client.AccessTransport.
func (t *transport) AlterQuotas(ctx context.Context, c []access.QuotaChange) ([]error, error) {
	a, err := t.access.AlterQuotas(t.with(ctx), &apiv1.AlterQuotasRequest{Changes: convert(c, func(c access.QuotaChange) *apiv1.QuotaChange {
		return &apiv1.QuotaChange{Entity: wire.EntityOf(c.Entity), Set: c.Set, Remove: c.Remove}
	})})
	return convert(a.GetResults(), accessError), t.refusal(ctx, err)
}

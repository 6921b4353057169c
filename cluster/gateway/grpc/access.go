package grpc

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
)

// rights serves apiv1.Access.
type rights struct {
	apiv1.UnsafeAccessServer
	d *door
}

// WhoAmI implements apiv1.AccessServer.
func (s *rights) WhoAmI(ctx context.Context, _ *apiv1.WhoAmIRequest) (*apiv1.WhoAmIResponse, error) {
	who := whoOf(ctx)
	p := who.Principal
	if p == nil { // only at a listener without authentication
		return &apiv1.WhoAmIResponse{User: access.Anonymous, Host: listener.Origin{Remote: who.Remote}.Host(), SuperUser: true}, nil
	}
	out := &apiv1.WhoAmIResponse{User: p.Name, Method: p.Method, Host: p.Host, SuperUser: p.Super}
	if !p.Expires.IsZero() {
		out.ExpiresMs = p.Expires.UnixMilli()
	}
	return out, nil
}

// DescribeUsers implements apiv1.AccessServer.
func (s *rights) DescribeUsers(ctx context.Context, _ *apiv1.DescribeUsersRequest) (*apiv1.DescribeUsersResponse, error) {
	all, err := s.d.port.DescribeUsers(whoOf(ctx))
	if err != nil {
		return nil, err
	}
	return &apiv1.DescribeUsersResponse{Users: each(all, func(u access.User) *apiv1.UserDescription {
		return &apiv1.UserDescription{Name: u.Name, Passwords: each(u.Passwords, func(p access.Password) *apiv1.PasswordDescription {
			return &apiv1.PasswordDescription{Mechanism: apiv1.ScramMechanism(p.Mechanism), Iterations: int32(p.Iterations)}
		})}
	})}, nil
}

// AlterUsers implements apiv1.AccessServer.
func (s *rights) AlterUsers(ctx context.Context, r *apiv1.AlterUsersRequest) (*apiv1.AlterUsersResponse, error) {
	results, err := s.change(ctx, "users", len(r.Changes), func(done func([]error)) {
		s.d.port.AlterUsers(whoOf(ctx), each(r.Changes, wire.UserChange), s.d.by(ctx), done)
	})
	return &apiv1.AlterUsersResponse{Results: results}, err
}

// DescribeRules implements apiv1.AccessServer.
func (s *rights) DescribeRules(ctx context.Context, r *apiv1.DescribeRulesRequest) (*apiv1.DescribeRulesResponse, error) {
	all, err := s.d.port.DescribeRules(whoOf(ctx), wire.Filter(r.Filter))
	return &apiv1.DescribeRulesResponse{Rules: each(all, wire.RuleOf)}, err
}

// CreateRules implements apiv1.AccessServer.
func (s *rights) CreateRules(ctx context.Context, r *apiv1.CreateRulesRequest) (*apiv1.CreateRulesResponse, error) {
	results, err := s.change(ctx, "rules", len(r.Rules), func(done func([]error)) {
		s.d.port.CreateRules(whoOf(ctx), each(r.Rules, wire.Rule), s.d.by(ctx), done)
	})
	return &apiv1.CreateRulesResponse{Results: results}, err
}

// DeleteRules implements apiv1.AccessServer.
func (s *rights) DeleteRules(ctx context.Context, r *apiv1.DeleteRulesRequest) (*apiv1.DeleteRulesResponse, error) {
	if err := s.d.some("filters", len(r.Filters)); err != nil {
		return nil, err
	}
	a, err := answerOf(ctx, func(done func([]broker.DeletedRules)) {
		s.d.port.DeleteRules(whoOf(ctx), each(r.Filters, wire.Filter), s.d.by(ctx), done)
	})
	return &apiv1.DeleteRulesResponse{Results: each(a, func(d broker.DeletedRules) *apiv1.DeletedRules {
		return &apiv1.DeletedRules{Rules: each(d.Rules, wire.RuleOf), Error: wire.ErrorOf(d.Err)}
	})}, err
}

// Explain implements apiv1.AccessServer.
func (s *rights) Explain(ctx context.Context, r *apiv1.ExplainRequest) (*apiv1.ExplainResponse, error) {
	e, err := s.d.port.Explain(whoOf(ctx), access.Question{
		User: r.User, Host: r.Host, Operation: wire.Word[access.Operation](r.Operation),
		Resource: access.Resource{Kind: wire.Word[access.Kind](r.Kind), Name: r.Name},
	})
	out := &apiv1.ExplainResponse{Allowed: e.Allowed, Reason: e.Reason, Command: e.Command}
	if e.Rule != nil {
		out.Rule = wire.RuleOf(*e.Rule)
	}
	return out, err
}

// DescribeQuotas implements apiv1.AccessServer.
func (s *rights) DescribeQuotas(ctx context.Context, _ *apiv1.DescribeQuotasRequest) (*apiv1.DescribeQuotasResponse, error) {
	all, err := s.d.port.DescribeQuotas(whoOf(ctx))
	return &apiv1.DescribeQuotasResponse{Quotas: each(all, func(q access.Quota) *apiv1.Quota {
		return &apiv1.Quota{Entity: wire.EntityOf(q.Entity), Limits: q.Limits}
	})}, err
}

// AlterQuotas implements apiv1.AccessServer.
func (s *rights) AlterQuotas(ctx context.Context, r *apiv1.AlterQuotasRequest) (*apiv1.AlterQuotasResponse, error) {
	results, err := s.change(ctx, "quotas", len(r.Changes), func(done func([]error)) {
		s.d.port.AlterQuotas(whoOf(ctx), each(r.Changes, func(c *apiv1.QuotaChange) access.QuotaChange {
			return access.QuotaChange{Entity: wire.Entity(c.GetEntity()), Set: c.GetSet(), Remove: c.GetRemove()}
		}), r.ValidateOnly, s.d.by(ctx), done)
	})
	return &apiv1.AlterQuotasResponse{Results: results}, err
}

// change requests n changes from the port, and waits for the result of each.
func (s *rights) change(ctx context.Context, what string, n int, ask func(done func([]error))) ([]*apiv1.AccessResult, error) {
	if err := s.d.some(what, n); err != nil {
		return nil, err
	}
	a, err := answerOf(ctx, ask)
	return each(a, func(err error) *apiv1.AccessResult { return &apiv1.AccessResult{Error: wire.ErrorOf(err)} }), err
}

// each applies f to each element.
func each[A, B any](in []A, f func(A) B) []B {
	out := make([]B, len(in))
	for i := range in {
		out[i] = f(in[i])
	}
	return out
}

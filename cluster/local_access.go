package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
)

var _ client.AccessTransport = local{}

// WhoAmI implements client.AccessTransport.
func (l local) WhoAmI(context.Context) (client.Login, error) {
	return client.Login{User: access.Anonymous, Super: true}, nil
}

// DescribeUsers implements client.AccessTransport.
func (l local) DescribeUsers(context.Context) ([]access.User, error) {
	return l.m.cluster.DescribeUsers(localWho)
}

// AlterUsers implements client.AccessTransport.
func (l local) AlterUsers(ctx context.Context, c []access.UserChange) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.m.cluster.AlterUsers(localWho, c, l.m.by(ctx), done) })
}

// DescribeRules implements client.AccessTransport.
func (l local) DescribeRules(_ context.Context, f access.Filter) ([]access.Rule, error) {
	return l.m.cluster.DescribeRules(localWho, f)
}

// CreateRules implements client.AccessTransport.
func (l local) CreateRules(ctx context.Context, r []access.Rule) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.m.cluster.CreateRules(localWho, r, l.m.by(ctx), done) })
}

// DeleteRules implements client.AccessTransport.
func (l local) DeleteRules(ctx context.Context, f []access.Filter) ([]client.DeletedRules, error) {
	a, err := broker.Await(ctx, func(done func([]broker.DeletedRules)) { l.m.cluster.DeleteRules(localWho, f, l.m.by(ctx), done) })
	out := make([]client.DeletedRules, len(a))
	for i, d := range a {
		out[i] = client.DeletedRules(d)
	}
	return out, err
}

// Explain implements client.AccessTransport.
func (l local) Explain(_ context.Context, q access.Question) (access.Explanation, error) {
	return l.m.cluster.Explain(localWho, q)
}

// DescribeQuotas implements client.AccessTransport.
func (l local) DescribeQuotas(context.Context) ([]access.Quota, error) {
	return l.m.cluster.DescribeQuotas(localWho)
}

// AlterQuotas implements client.AccessTransport.
func (l local) AlterQuotas(ctx context.Context, c []access.QuotaChange) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.m.cluster.AlterQuotas(localWho, c, false, l.m.by(ctx), done) })
}

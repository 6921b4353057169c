package inprocess

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/access"
)

var _ client.AccessTransport = local{}

// WhoAmI implements client.AccessTransport.
func (l local) WhoAmI(context.Context) (client.Login, error) {
	return client.Login{User: access.Anonymous, Super: true}, nil
}

// DescribeUsers implements client.AccessTransport.
func (l local) DescribeUsers(context.Context) ([]access.User, error) {
	return l.node.Cluster.DescribeUsers(own.Who)
}

// AlterUsers implements client.AccessTransport.
func (l local) AlterUsers(ctx context.Context, c []access.UserChange) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.node.Cluster.AlterUsers(own.Who, c, l.by(ctx), done) })
}

// DescribeRules implements client.AccessTransport.
func (l local) DescribeRules(_ context.Context, f access.Filter) ([]access.Rule, error) {
	return l.node.Cluster.DescribeRules(own.Who, f)
}

// CreateRules implements client.AccessTransport.
func (l local) CreateRules(ctx context.Context, r []access.Rule) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.node.Cluster.CreateRules(own.Who, r, l.by(ctx), done) })
}

// DeleteRules implements client.AccessTransport.
func (l local) DeleteRules(ctx context.Context, f []access.Filter) ([]client.DeletedRules, error) {
	a, err := broker.Await(ctx, func(done func([]broker.DeletedRules)) { l.node.Cluster.DeleteRules(own.Who, f, l.by(ctx), done) })
	out := make([]client.DeletedRules, len(a))
	for i, d := range a {
		out[i] = client.DeletedRules(d)
	}
	return out, err
}

// Explain implements client.AccessTransport.
func (l local) Explain(_ context.Context, q access.Question) (access.Explanation, error) {
	return l.node.Cluster.Explain(own.Who, q)
}

// DescribeQuotas implements client.AccessTransport.
func (l local) DescribeQuotas(context.Context) ([]access.Quota, error) {
	return l.node.Cluster.DescribeQuotas(own.Who)
}

// AlterQuotas implements client.AccessTransport.
func (l local) AlterQuotas(ctx context.Context, c []access.QuotaChange) ([]error, error) {
	return broker.Await(ctx, func(done func([]error)) { l.node.Cluster.AlterQuotas(own.Who, c, false, l.by(ctx), done) })
}

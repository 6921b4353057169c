package broker

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

var errNoAccess error = fault.New(fault.UnsupportedVersion, "the metadata has no users, rules or quotas")

// Authorize implements Access.
func (b *Broker) Authorize(Who, access.Operation, access.Resource) error { return nil }

// Operations implements Access.
func (b *Broker) Operations(_ Who, r access.Resource) access.Operations { return r.Kind.Operations() }

// Explain implements Access.
func (b *Broker) Explain(Who, access.Question) (access.Explanation, error) {
	return access.Explanation{}, errNoAccess
}

// DescribeUsers implements Access.
func (b *Broker) DescribeUsers(Who) ([]access.User, error) { return nil, nil }

// AlterUsers implements Access.
func (b *Broker) AlterUsers(_ Who, c []access.UserChange, _ time.Time, done func([]error)) {
	done(slices.Repeat([]error{errNoAccess}, len(c)))
}

// DescribeRules implements Access.
func (b *Broker) DescribeRules(Who, access.Filter) ([]access.Rule, error) { return nil, nil }

// CreateRules implements Access.
func (b *Broker) CreateRules(_ Who, r []access.Rule, _ time.Time, done func([]error)) {
	done(slices.Repeat([]error{errNoAccess}, len(r)))
}

// DeleteRules implements Access.
func (b *Broker) DeleteRules(_ Who, f []access.Filter, _ time.Time, done func([]DeletedRules)) {
	done(slices.Repeat([]DeletedRules{{Err: errNoAccess}}, len(f)))
}

// DescribeQuotas implements Access.
func (b *Broker) DescribeQuotas(Who) ([]access.Quota, error) { return nil, nil }

// AlterQuotas implements Access.
func (b *Broker) AlterQuotas(_ Who, c []access.QuotaChange, _ bool, _ time.Time, done func([]error)) {
	done(slices.Repeat([]error{errNoAccess}, len(c)))
}

package runner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// Audited is the way to the cluster for a mirror's changes of ACLs and quotas, which the audit log must have.
type Audited struct {
	Port broker.Port // nil: no change is possible
	Who  broker.Who
}

// mirrorAccess implements mirror.Access.
type mirrorAccess struct{ *taskEnv }

// ACLs implements mirror.Access.
func (m mirrorAccess) ACLs() ([]access.Rule, error) {
	if err := m.Allow(MirrorACLs, ""); err != nil {
		return nil, err
	}
	return m.Port.DescribeRules(m.who, access.Filter{NoSubjects: true})
}

// CreateACLs implements mirror.Access.
func (m mirrorAccess) CreateACLs(ctx context.Context, rules []access.Rule) []error {
	return m.change(ctx, MirrorACLs, len(rules), func(deadline time.Time, done func([]error)) {
		m.Audited.Port.CreateRules(m.Audited.Who, rules, deadline, done)
	})
}

// DeleteACLs implements mirror.Access.
func (m mirrorAccess) DeleteACLs(ctx context.Context, rules []access.Rule) []error {
	filters := make([]access.Filter, len(rules))
	for i, r := range rules {
		if err := permit.CheckRule(r); err != nil { // an empty field would match other ACLs
			return slices.Repeat([]error{err}, len(rules))
		}
		filters[i] = access.Filter{
			Principal: r.Principal, Host: r.Host, Permission: r.Permission, Operation: r.Operation, Kind: r.Kind, Name: r.Name, Pattern: r.Pattern,
		}
	}
	return m.change(ctx, MirrorACLs, len(rules), func(deadline time.Time, done func([]error)) {
		m.Audited.Port.DeleteRules(m.Audited.Who, filters, deadline, func(deleted []broker.DeletedRules) {
			errs := make([]error, len(deleted))
			for i, d := range deleted {
				errs[i] = d.Err
			}
			done(errs)
		})
	})
}

// Quotas implements mirror.Access.
func (m mirrorAccess) Quotas() ([]access.Quota, error) {
	if err := m.Allow(MirrorQuotas, ""); err != nil {
		return nil, err
	}
	return m.Port.DescribeQuotas(m.who)
}

// AlterQuotas implements mirror.Access.
func (m mirrorAccess) AlterQuotas(ctx context.Context, changes []access.QuotaChange) []error {
	return m.change(ctx, MirrorQuotas, len(changes), func(deadline time.Time, done func([]error)) {
		m.Audited.Port.AlterQuotas(m.Audited.Who, changes, false, deadline, done)
	})
}

// Users implements mirror.Access.
func (m mirrorAccess) Users() (names []string, err error) {
	if err := m.Allow(DescribeCluster, ""); err != nil {
		return nil, err
	}
	users, err := m.Port.DescribeUsers(m.who)
	for _, u := range users {
		names = append(names, u.Name)
	}
	return names, err
}

func (m mirrorAccess) change(ctx context.Context, use Use, count int, put func(time.Time, func([]error))) []error {
	if err := m.Allow(use, ""); err != nil || count == 0 {
		return slices.Repeat([]error{err}, count)
	}
	if m.Audited.Port == nil {
		return slices.Repeat([]error{errors.New("only a mirror's task changes ACLs and quotas")}, count)
	}
	return requestIdempotent(ctx, m.taskEnv, count, put)
}

// requestIdempotent is request for count items that may be sent again together while one of them has a retriable error.
func requestIdempotent(ctx context.Context, s *taskEnv, count int, put func(deadline time.Time, done func([]error))) []error {
	errs, err := request(ctx, s, func(deadline time.Time, done func([]error, error)) {
		put(deadline, func(errs []error) {
			if i := slices.IndexFunc(errs, retriable); i >= 0 {
				done(errs, errs[i])
				return
			}
			done(errs, nil)
		})
	})
	if len(errs) != count {
		return slices.Repeat([]error{err}, count)
	}
	return errs
}

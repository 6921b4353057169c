package kafka

import (
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

// memAccess allows everything, tells what it was given, and remembers what it is asked.
type memAccess struct {
	users  []access.User
	rules  []access.Rule
	quotas []access.Quota

	heardMu sync.Mutex
	heard   []any
}

func (p *memAccess) hear(intent any) {
	p.heardMu.Lock()
	defer p.heardMu.Unlock()
	p.heard = append(p.heard, intent)
}

// lastHeard takes the newest request; nil where there was none since the last call.
func (p *memAccess) lastHeard() (intent any) {
	p.heardMu.Lock()
	defer p.heardMu.Unlock()
	if len(p.heard) > 0 {
		intent = p.heard[len(p.heard)-1]
	}
	p.heard = nil
	return intent
}

func (*memAccess) Authorize(broker.Who, access.Operation, access.Resource) error { return nil }

func (*memAccess) Operations(_ broker.Who, r access.Resource) access.Operations {
	return r.Kind.Operations()
}

func (p *memAccess) DescribeUsers(broker.Who) ([]access.User, error)   { return p.users, nil }
func (p *memAccess) DescribeQuotas(broker.Who) ([]access.Quota, error) { return p.quotas, nil }

func (p *memAccess) DescribeRules(_ broker.Who, f access.Filter) ([]access.Rule, error) {
	p.hear(f)
	return p.rules, nil
}

func (p *memAccess) AlterUsers(_ broker.Who, c []access.UserChange, _ time.Time, done func([]error)) {
	p.hear(c)
	done(make([]error, len(c)))
}

func (p *memAccess) CreateRules(_ broker.Who, r []access.Rule, _ time.Time, done func([]error)) {
	p.hear(r)
	done(make([]error, len(r)))
}

func (p *memAccess) DeleteRules(_ broker.Who, f []access.Filter, _ time.Time, done func([]broker.DeletedRules)) {
	p.hear(f)
	done(slices.Repeat([]broker.DeletedRules{{Rules: p.rules}}, len(f)))
}

func (p *memAccess) AlterQuotas(_ broker.Who, c []access.QuotaChange, validateOnly bool, _ time.Time, done func([]error)) {
	if !validateOnly {
		p.hear(c)
	}
	done(make([]error, len(c)))
}

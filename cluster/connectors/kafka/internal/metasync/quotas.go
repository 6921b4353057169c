package metasync

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/proto/access"
)

// readQuotas returns the quotas of users and client IDs, and the names of all other entities that have one.
func readQuotas(ctx context.Context, source *kgo.Client) (quotas []access.Quota, others []string, err error) {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range resp.Entries {
		q, known := access.Quota{Limits: map[string]float64{}}, true
		var words []string
		for _, part := range e.Entity {
			party := access.Party{Name: *cmp.Or(part.Name, new("")), Default: part.Name == nil}
			switch words = append(words, shown(part.Type), shown(*cmp.Or(part.Name, new("default")))); {
			case party == access.Party{}: // an empty name would stand for the entity without this part
				known = false
			case part.Type == "user":
				q.Entity.User = party
			case part.Type == "client-id":
				q.Entity.ClientID = party
			default:
				known = false
			}
		}
		for _, v := range e.Values {
			q.Limits[v.Key] = v.Value
		}
		if known {
			quotas = append(quotas, q)
		} else {
			others = append(others, "("+strings.Join(words, " ")+")")
		}
	}
	return quotas, others, kerr.ErrorForCode(resp.ErrorCode)
}

// compareQuotas returns false if either cluster cannot be read. Nothing may be removed then.
func (p *pass) compareQuotas(ctx context.Context) (quotaPlan, bool) {
	here, err := p.env.Target.Access.Quotas()
	if err != nil {
		p.issues.addGeneral(notAllowed("quotas", site.KeyQuotas, err))
		return quotaPlan{}, false
	}
	there, others, err := readQuotas(ctx, p.env.Source)
	if err != nil {
		p.issues.addGeneral(unreadable("", "the quotas", "DescribeConfigs on the cluster", err))
		return quotaPlan{}, false
	}
	for _, name := range others {
		p.issues.addShown(inexpressibleQuota("quotas are for named or default users and client IDs"), name)
	}
	plan := planQuotas(there, here, p.memory.note, p.issues)
	p.copied["quotas"] = plan.copied
	return plan, true
}

func (p *pass) copyQuotas(ctx context.Context) error {
	plan, ok := p.compareQuotas(ctx)
	if !ok {
		return nil
	}
	if err := p.memory.set(ctx, plan.claims); err != nil {
		return err
	}
	var errs []error
	if len(plan.changes) > 0 {
		errs = p.env.Target.Access.AlterQuotas(ctx, plan.changes)
	}
	for i, err := range errs {
		if name := "(" + entityName(plan.changes[i].Entity) + ")"; err != nil {
			p.issues.addShown(issue{kind: kindQuota, what: fmt.Sprintf("it cannot be changed here (%v)", err)}, name)
		} else {
			p.env.Task.Logger.Info("mirror has changed a quota", "identity", name)
		}
	}
	if cmp.Or(errs...) != nil {
		return nil
	}
	return p.memory.keepOnly(ctx, prefixQuota, func(key string) bool { return plan.kept[key] })
}

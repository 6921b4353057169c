package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/proto/access"
)

var noAuthorizer = issue{
	what:   "the other cluster has no authorizer, so there are no ACLs to copy",
	remedy: "if this cluster requires authentication, create them with `millstream acl allow`; set " + site.KeyACLs + "=false",
}

// readACLs returns all ACLs of the other cluster. The numbers of package access are Kafka's.
func readACLs(ctx context.Context, source *kgo.Client) (rules []access.Rule, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, source)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			rules = append(rules, access.Rule{
				Principal: a.Principal, Host: a.Host, Permission: access.Permission(a.PermissionType), Operation: access.Operation(a.Operation),
				Kind: access.Kind(r.ResourceType), Name: r.ResourceName, Pattern: access.Pattern(r.ResourcePatternType),
			})
		}
	}
	return rules, kerr.ErrorForCode(resp.ErrorCode)
}

// compareACLs returns false if either cluster cannot be read. Nothing may be removed then.
func (p *pass) compareACLs(ctx context.Context) (aclPlan, bool) {
	here, err := p.env.Target.Access.ACLs()
	if err != nil {
		p.issues.addGeneral(notAllowed("ACLs", site.KeyACLs, err))
		return aclPlan{}, false
	}
	there, err := readACLs(ctx, p.env.Source)
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		p.issues.addGeneral(noAuthorizer)
		return aclPlan{}, false
	case err != nil:
		p.issues.addGeneral(unreadable("", "the ACLs", "Describe on the cluster", err))
		return aclPlan{}, false
	}
	plan := planACLs(there, here, p.memory.has, p.scopeOf, p.issues)
	p.copied["acls"] = plan.copied
	return plan, true
}

func notAllowed(what, key string, err error) issue {
	return issue{
		what:   fmt.Sprintf("%s are not copied, because the mirror's owner may not change them here (%v)", what, err),
		remedy: "allow that, or set " + key + "=false",
	}
}

func (p *pass) scopeOf(name string) topicScope {
	t, exists := p.env.Target.Logs.Topic(name)
	switch ours := t.Origin.Mirror == p.env.Task.Connector; {
	case ours && !t.Mirrored(), p.verdicts[name] == retired:
		return scopePromoted
	case ours || !exists && p.env.HasTopic(name):
		return scopeMirrored
	}
	return scopeForeign
}

// copyACLs makes its changes in an order in which each step allows no more than the ACLs before or after all of them.
func (p *pass) copyACLs(ctx context.Context) error {
	plan, ok := p.compareACLs(ctx)
	if !ok {
		return nil
	}
	claims := map[string]string{}
	for _, r := range plan.create {
		claims[aclKey(r)] = ""
	}
	if err := p.memory.set(ctx, claims); err != nil {
		return err
	}
	only := func(rules []access.Rule, permission access.Permission) []access.Rule {
		return slices.DeleteFunc(slices.Clone(rules), func(r access.Rule) bool { return r.Permission != permission })
	}
	target := p.env.Target.Access
	denied := p.changeACLs(ctx, "created", target.CreateACLs, only(plan.create, access.Deny))
	revoked := p.changeACLs(ctx, "removed", target.DeleteACLs, only(plan.remove, access.Allow))
	if !denied || !revoked {
		p.issues.addGeneral(issue{what: "ACLs that would allow more are not copied until those that allow less are"})
		return nil
	}
	p.changeACLs(ctx, "created", target.CreateACLs, only(plan.create, access.Allow))
	if !p.changeACLs(ctx, "removed", target.DeleteACLs, only(plan.remove, access.Deny)) {
		return nil
	}
	return p.memory.keepOnly(ctx, prefixACL, func(key string) bool { return plan.kept[key] })
}

// changeACLs reports whether all changes were made.
func (p *pass) changeACLs(ctx context.Context, done string, change func(context.Context, []access.Rule) []error, rules []access.Rule) bool {
	if len(rules) == 0 {
		return true
	}
	errs := change(ctx, rules)
	for i, err := range errs {
		if err != nil {
			p.issues.addShown(issue{kind: kindACL, what: fmt.Sprintf("it cannot be %s here (%v)", done, err)}, aclName(rules[i]))
		} else {
			p.env.Task.Logger.Info("mirror has changed an ACL", "identity", aclName(rules[i]), "kind", done)
		}
	}
	return cmp.Or(errs...) == nil
}

package kafka

// CreateAcls, versions 0 to 3 (KIP-140).
//
// There is one result for each ACL, in request order. An ACL that already exists is not an error. v0 literal names only · v1
// prefixed patterns (KIP-290) · v2 flexible · v3 the resource type User (KIP-373), which is rejected like DelegationToken: no
// operation applies to either here.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) createACLs(k *call, body []byte) error {
	req := kmsg.NewPtrCreateACLsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	rules, errs := make([]access.Rule, len(req.Creations)), make([]error, len(req.Creations))
	for i, q := range req.Creations {
		rules[i] = access.Rule{
			Principal: q.Principal, Host: q.Host, Permission: access.Permission(q.PermissionType), Operation: access.Operation(q.Operation),
			Kind: access.Kind(q.ResourceType), Name: q.ResourceName, Pattern: access.Pattern(q.ResourcePatternType),
		}
		if !kafkaKind(q.ResourceType) {
			errs[i] = fault.New(fault.InvalidRequest, "there are no ACLs for resources of type %d (%s)", q.ResourceType, q.ResourceType).
				WithHint("name a topic, a group, a transactional id or the cluster")
		}
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrCreateACLsResponse()
		for _, err := range errs {
			r.Results = append(r.Results, kmsg.CreateACLsResponseResult{ErrorCode: k.code(err), ErrorMessage: kafkaMessage(err)})
		}
		o.message(r)
	}
	forwardRest(k, rules, errs, func(rest []access.Rule, done func([]error)) {
		c.s.port.CreateRules(k.who, rest, c.after(accessTimeoutMs), done)
	})
	return nil
}

package kafka

// DescribeAcls, versions 0 to 3 (KIP-140).
//
// v0 literal names only · v1 prefixed patterns (KIP-290) · v2 flexible · v3 the resource type User (KIP-373), for which there are
// no ACLs here. ACLs on NATS subjects are omitted, because Kafka's tools fail on an unknown resource type.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) describeACLs(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeACLsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	f, err := k.ruleFilter(access.Describe, &kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})
	k.answer = func(o *output) {
		var rules []access.Rule
		if f != nil {
			rules, err = c.s.port.DescribeRules(k.who, *f)
		}
		r := kmsg.NewPtrDescribeACLsResponse()
		r.ErrorCode, r.ErrorMessage, r.Resources = k.code(err), kafkaMessage(err), rulesByResource(rules)
		o.message(r)
	}
	return nil
}

// rulesByResource groups ACLs by resource name and pattern.
func rulesByResource(rules []access.Rule) (list []kmsg.DescribeACLsResponseResource) {
	places := map[access.Rule]int{}
	for _, rule := range rules {
		resource := access.Rule{Kind: rule.Kind, Name: rule.Name, Pattern: rule.Pattern}
		at, ok := places[resource]
		if !ok {
			at, places[resource] = len(list), len(list)
			list = append(list, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(rule.Kind), ResourceName: rule.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern),
			})
		}
		list[at].ACLs = append(list[at].ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: rule.Principal, Host: rule.Host,
			Operation: kmsg.ACLOperation(rule.Operation), PermissionType: kmsg.ACLPermissionType(rule.Permission),
		})
	}
	return list
}

package kafka

// DescribeAcls, versions 0 to 3.
//
// v0 knows literal names only · v1 patterns · v2 flexible · v3 users as a type of resource, for which there are no rules here.
// Rules for subjects of NATS are left out: Kafka's tools fail at a type that they do not know.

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

// rulesByResource puts the rules for one name and pattern together.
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

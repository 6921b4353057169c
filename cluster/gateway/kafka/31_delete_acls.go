package kafka

// DeleteAcls, versions 0 to 3 (KIP-140).
//
// There is one result for each filter, with the ACLs that it deleted. Filters and versions are those of DescribeAcls, so no
// filter deletes an ACL on NATS subjects.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) deleteACLs(k *call, body []byte) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	results := make([]broker.DeletedRules, len(req.Filters))
	var filters []access.Filter
	var places []int
	for i := range req.Filters {
		var f *access.Filter
		f, results[i].Err = k.ruleFilter(access.Alter, &req.Filters[i])
		if f != nil {
			filters, places = append(filters, *f), append(places, i)
		}
	}
	k.answer = func(o *output) { o.message(deletedACLs(k, results)) }
	if len(filters) == 0 {
		return nil
	}
	k.owe()
	c.s.port.DeleteRules(k.who, filters, c.after(accessTimeoutMs), func(deleted []broker.DeletedRules) {
		n := 0
		for i, at := range places {
			results[at] = deleted[i]
			n += len(deleted[i].Rules) * elementBytes
		}
		k.force(n)
		k.done()
	})
	return nil
}

func deletedACLs(k *call, results []broker.DeletedRules) kmsg.Response {
	r := kmsg.NewPtrDeleteACLsResponse()
	for _, d := range results {
		result := kmsg.DeleteACLsResponseResult{ErrorCode: k.code(d.Err), ErrorMessage: kafkaMessage(d.Err)}
		for _, rule := range d.Rules {
			result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(rule.Kind), ResourceName: rule.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern), Principal: rule.Principal, Host: rule.Host,
				Operation: kmsg.ACLOperation(rule.Operation), PermissionType: kmsg.ACLPermissionType(rule.Permission),
			})
		}
		r.Results = append(r.Results, result)
	}
	return r
}

package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// accessTimeoutMs bounds a change of users, ACLs or quotas, since those requests have no timeout field.
const accessTimeoutMs = 30_000

// wireAny is Kafka's ANY: in a filter it matches every resource type, pattern, operation or permission.
const wireAny = 1

// may checks the ACLs for the client of k. It is for requests that the gateway serves without another call to the broker.
func (k *call) may(op access.Operation, kind access.Kind, name string) error {
	return k.conn.s.port.Authorize(k.who, op, access.Resource{Kind: kind, Name: name})
}

func (k *call) onCluster(op access.Operation) error {
	return k.may(op, access.Cluster, access.ClusterName)
}

// topicUnless looks up a topic, unless denied is set.
func (k *call) topicUnless(denied error, name string) (broker.Topic, error) {
	if denied != nil {
		return broker.Topic{}, denied
	}
	return k.conn.s.port.Topic(k.who, broker.TopicRef{Name: name})
}

// operations returns the authorized operations of k's client on a resource, as the bit field of KIP-430.
func (k *call) operations(kind access.Kind, name string) int32 {
	return int32(k.conn.s.port.Operations(k.who, access.Resource{Kind: kind, Name: name}))
}

// kafkaKind reports whether a resource type is one of Kafka's that ACLs can have here.
func kafkaKind(t kmsg.ACLResourceType) bool {
	return t >= kmsg.ACLResourceTypeTopic && t <= kmsg.ACLResourceTypeTransactionalId
}

// ruleFilter translates the filter of a request that performs op on ACLs. It returns nil if the filter can match nothing: it
// names a value that no ACL has, or an empty name, which the broker would read as every name.
func (k *call) ruleFilter(op access.Operation, f *kmsg.DeleteACLsRequestFilter) (*access.Filter, error) {
	if f.ResourceType <= 0 || f.ResourcePatternType <= 0 || f.Operation <= 0 || f.PermissionType <= 0 {
		return nil, fault.New(fault.InvalidRequest, "a type, pattern, operation or permission of the filter is UNKNOWN").
			WithHint("name one, or ANY")
	}
	empty := func(name *string) bool { return name != nil && *name == "" }
	if f.ResourceType != wireAny && !kafkaKind(f.ResourceType) || empty(f.ResourceName) || empty(f.Principal) || empty(f.Host) {
		return nil, k.onCluster(op)
	}
	return &access.Filter{
		Principal: orEmpty(f.Principal), Host: orEmpty(f.Host), Name: orEmpty(f.ResourceName), NoSubjects: true,
		Permission: access.Permission(zeroForAny(f.PermissionType)), Operation: access.Operation(zeroForAny(f.Operation)),
		Kind: access.Kind(zeroForAny(f.ResourceType)), Pattern: access.Pattern(zeroForAny(f.ResourcePatternType)),
	}, nil
}

func zeroForAny[T ~int8](v T) T {
	if v == wireAny {
		return 0
	}
	return v
}

// forwardRest passes the items of a request that the gateway has not rejected to the broker. errs has one slot for each item: it
// holds the gateway's error on entry, and receives the broker's result for the other items.
func forwardRest[T any](k *call, items []T, errs []error, ask func(items []T, done func([]error))) {
	var asked []T
	var places []int
	for i, item := range items {
		if errs[i] == nil {
			asked, places = append(asked, item), append(places, i)
		}
	}
	if len(asked) == 0 {
		return
	}
	k.owe()
	ask(asked, func(answers []error) {
		for i, at := range places {
			errs[at] = answers[i]
		}
		k.done()
	})
}

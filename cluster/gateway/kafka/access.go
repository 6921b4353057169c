package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// accessTimeoutMs bounds a change of users, rules or quotas, which names no time.
const accessTimeoutMs = 30_000

// wireAny stands for every kind, pattern, operation or permission in a filter.
const wireAny = 1

// may says whether the client of k may do something, for what the door answers without another intent.
func (k *call) may(op access.Operation, kind access.Kind, name string) error {
	return k.conn.s.port.Authorize(k.who, op, access.Resource{Kind: kind, Name: name})
}

func (k *call) onCluster(op access.Operation) error {
	return k.may(op, access.Cluster, access.ClusterName)
}

// topicUnless finds a topic, unless what the client wants of it is denied.
func (k *call) topicUnless(denied error, name string) (broker.Topic, error) {
	if denied != nil {
		return broker.Topic{}, denied
	}
	return k.conn.s.port.Topic(k.who, broker.TopicRef{Name: name})
}

// operations is what the client of k may do to a resource, as answers tell it.
func (k *call) operations(kind access.Kind, name string) int32 {
	return int32(k.conn.s.port.Operations(k.who, access.Resource{Kind: kind, Name: name}))
}

// kafkaKind reports whether a type of resource is one of Kafka's that rules can have.
func kafkaKind(t kmsg.ACLResourceType) bool {
	return t >= kmsg.ACLResourceTypeTopic && t <= kmsg.ACLResourceTypeTransactionalId
}

// ruleFilter translates a filter by which the client wants to do op to rules. It is nil where it can select nothing: it names
// what no rule has, or an empty name, which to the port would be every name.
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

// askRest asks the port for the items of a request that the door has not refused. errs has a place for each item, which holds
// why it is refused, and then what the port has said.
func askRest[T any](k *call, items []T, errs []error, ask func(items []T, done func([]error))) {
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

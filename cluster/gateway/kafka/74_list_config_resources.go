package kafka

// ListConfigResources, versions 0 and 1, both flexible.
//
// v0 lists client metrics subscriptions (KIP-1000), of which there are none · v1 takes resource types (KIP-1142). Topics and
// brokers have a configuration; Kafka's types for broker loggers, client metrics and groups are empty here. No types means all.
// Any other type gets UNSUPPORTED_VERSION.

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// emptyResources are the configuration resource types that Kafka has and Millstream does not.
var emptyResources = []int8{8, 16, 32}

func (c *conn) listConfigResources(k *call, body []byte) error {
	req := kmsg.NewPtrListConfigResourcesRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrListConfigResourcesResponse()
		r.ConfigResources = []kmsg.ListConfigResourcesResponseConfigResource{}
		add := func(kind broker.ResourceType, name string) {
			one := kmsg.NewListConfigResourcesResponseConfigResource()
			one.Type, one.Name = int8(kind), name
			r.ConfigResources = append(r.ConfigResources, one)
		}
		topics, members := int8(broker.ResourceTopic), int8(broker.ResourceBroker)
		unknown := func(t int8) bool { return t != topics && t != members && !slices.Contains(emptyResources, t) }
		wants := func(kind int8) bool {
			return k.version > 0 && (len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, kind))
		}
		r.ErrorCode = k.code(k.onCluster(access.DescribeConfigs))
		if r.ErrorCode == 0 && slices.ContainsFunc(req.ResourceTypes, unknown) {
			r.ErrorCode = fault.UnsupportedVersion.Kafka()
		}
		if r.ErrorCode != 0 {
			o.message(r)
			return
		}
		if wants(topics) {
			for _, t := range c.s.port.Topics(k.who) {
				add(broker.ResourceTopic, t.Name)
			}
		}
		if wants(members) {
			for _, n := range c.nodes(c.s.port.Cluster(k.who)) {
				add(broker.ResourceBroker, strconv.Itoa(int(n.id)))
			}
		}
		o.message(r)
	}
	return nil
}

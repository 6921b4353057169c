package kafka

// ListConfigResources, versions 0 and 1, both flexible.
//
// v0 lists client metrics subscriptions (KIP-1000), of which there are none · v1 takes resource types (KIP-1142). Groups are listed
// if they have settings of their own. No types means all. An unknown type gets UNSUPPORTED_VERSION.

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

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
		unknown := func(t int8) bool { return broker.ResourceType(t).Check() != nil }
		wants := func(kind broker.ResourceType) bool {
			return k.version > 0 && (len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, int8(kind)))
		}
		r.ErrorCode = k.code(k.onCluster(access.DescribeConfigs))
		if r.ErrorCode == 0 && slices.ContainsFunc(req.ResourceTypes, unknown) {
			r.ErrorCode = fault.UnsupportedVersion.Kafka()
		}
		if r.ErrorCode != 0 {
			o.message(r)
			return
		}
		if wants(broker.ResourceTopic) {
			for _, t := range c.s.port.Topics(k.who) {
				add(broker.ResourceTopic, t.Name)
			}
		}
		for _, kind := range []broker.ResourceType{broker.ResourceBroker, broker.ResourceLogger} {
			for _, n := range c.nodes(c.s.port.Cluster(k.who)) {
				if wants(kind) {
					add(kind, strconv.Itoa(int(n.id)))
				}
			}
		}
		if wants(broker.ResourceGroup) {
			for _, name := range c.s.port.ConfiguredGroups(k.who) {
				add(broker.ResourceGroup, name)
			}
		}
		o.message(r)
	}
	return nil
}

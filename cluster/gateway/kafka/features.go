package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
)

// feature is a feature of KIP-584. Its level follows the builds of the nodes, and cannot be set.
type feature struct {
	name     string
	min, max int16
	gated    bool // it is at level 0 until every node knows Kafka 4's groups
}

var features = []feature{
	{name: "transaction.version", max: 2},                     // KIP-890
	{name: "group.version", max: 1, gated: true},              // KIP-848
	{name: "share.version", max: 2, gated: true},              // KIP-932, with the dead letters of KIP-1191
	{name: "metadata.version", min: 33, max: 33, gated: true}, // 4.4-IV2: tools show it as the cluster's version
}

// gatedRequests are announced together with the gated features.
var gatedRequests = []kmsg.Key{
	kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch,
	kmsg.ShareAcknowledge, kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
}

// The epoch has to grow with every change of the levels: clients go by the greatest that a node reports.
const (
	epochOfTransactions = 1
	epochOfGroupKinds   = 2
)

func (f feature) level(node broker.Identity) int16 {
	if f.gated && !node.GroupKinds {
		return 0
	}
	return f.max
}

// lastCommitByName is the newest OffsetCommit with topic names. franz-go sends a request that a program has built in the newest announced
// version, and does not fill in topic ids. Such programs work with 0.2.0, so a higher version is announced only on request.
const lastCommitByName = 9

// announce fills a response with the requests and features that clients may use.
func (c *conn) announce(r *kmsg.ApiVersionsResponse, version int16, node broker.Identity) {
	for _, a := range served() {
		if a.key == keyOffsetCommit && !c.s.o.CommitByTopicID {
			a.max = lastCommitByName
		}
		if node.GroupKinds || !slices.Contains(gatedRequests, kmsg.Key(a.key)) {
			r.ApiKeys = append(r.ApiKeys, apiRange(&a))
		}
	}
	r.FinalizedFeaturesEpoch = epochOfTransactions
	if node.GroupKinds {
		r.FinalizedFeaturesEpoch = epochOfGroupKinds
	}
	for _, f := range features {
		if f.min > 0 || version >= apiVersionsFromZero {
			r.SupportedFeatures = append(r.SupportedFeatures,
				kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MinVersion: f.min, MaxVersion: f.max})
		}
		if level := f.level(node); level > 0 {
			r.FinalizedFeatures = append(r.FinalizedFeatures,
				kmsg.ApiVersionsResponseFinalizedFeature{Name: f.name, MinVersionLevel: level, MaxVersionLevel: level})
		}
	}
}

package kafka

// UpdateFeatures, versions 0 to 2, all flexible (KIP-584).
//
// v1 upgrade type, validate only · v2 no results per feature. Levels follow the builds of the nodes, so a request succeeds only if
// it names the current levels. As in Kafka 4, one invalid update fails the whole request.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
)

const wireInvalidUpdateVersion int16 = 95

func (c *conn) updateFeatures(k *call, body []byte) error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrUpdateFeaturesResponse()
	k.answer = func(o *output) { o.message(r) }
	if err := k.onCluster(access.Alter); err != nil {
		r.ErrorCode, r.ErrorMessage = k.code(err), kafkaMessage(err)
		return nil
	}
	node := c.s.port.Identity()
	for _, u := range req.FeatureUpdates {
		if err := checkFeatureLevel(node, u.Feature, u.MaxVersionLevel); err != nil {
			r.ErrorCode, r.ErrorMessage, r.Results = wireInvalidUpdateVersion, kafkaMessage(err), nil
			return nil
		}
		r.Results = append(r.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	return nil
}

func checkFeatureLevel(node broker.Identity, name string, level int16) error {
	i := slices.IndexFunc(features, func(f feature) bool { return f.name == name })
	switch {
	case i < 0 && level == 0, i >= 0 && level == features[i].level(node):
		return nil
	case i < 0:
		return fmt.Errorf("feature %.80q is not supported", name)
	}
	return fmt.Errorf("%s is at level %d and cannot be set to %d: a feature is enabled automatically when every node has a build with it",
		name, features[i].level(node), level)
}

package registry

import (
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
)

// ResourceOf is what the rules for a subject name: its topic, or a topic of its own name. schema.Global is the cluster's.
func ResourceOf(subject string) access.Resource {
	if subject == schema.Global {
		return access.Resource{Kind: access.Cluster, Name: access.ClusterName}
	}
	topic, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		topic = strings.TrimSuffix(subject, "-key")
	}
	return access.Resource{Kind: access.Topic, Name: topic}
}

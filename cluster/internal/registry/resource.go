package registry

import (
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/schema"
)

// ResourceOf returns the ACL resource of a subject: its topic, or a topic of the subject's own name. For schema.Global it is the
// cluster.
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

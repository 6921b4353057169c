package cluster

import "github.com/millstream-io/millstream/cluster/internal/status"

// RelaxedTopic is a topic whose records are acknowledged before they are durable: a power cut may lose those of its
// last FlushMs milliseconds.
type RelaxedTopic struct {
	Topic   string
	FlushMs int64
}

// String says what the topic risks.
func (r RelaxedTopic) String() string { return status.RelaxedTopic(r).String() }

// Relaxed lists the relaxed topics of the cluster, by name.
func (i *Inspection) Relaxed() []RelaxedTopic {
	var all []RelaxedTopic
	for _, r := range status.RelaxedOf(i.of.Table()) {
		all = append(all, RelaxedTopic(r))
	}
	return all
}

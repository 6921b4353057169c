package placement

import "github.com/millstream-io/millstream/proto/record"

// Origin says where a mirror copies a topic from.
type Origin struct {
	Mirror  string         // the name of the connector
	Cluster string         // the ID of the other cluster
	Topic   record.TopicID // the topic's ID there; zero if that cluster has none
}

// FromJetStream is the Origin.Cluster of every topic that is mirrored from a NATS system, which has no ID.
const FromJetStream = "JetStream"

// StreamRestore is the Origin.Mirror of a topic that a NATS client's restore writes, or has written. No connector can have this name.
// Origin.Cluster is the number of the node that receives the archive.
const StreamRestore = "(restore)"

// Mirror is the state of a topic that a mirror has created. It is immutable.
type Mirror struct {
	Origin
	// Epoch counts the promotions that were given up. Copies carry it, and a promotion fences it in each partition.
	Epoch record.ProducerEpoch
	// Firsts has, by partition, the other cluster's log start at the first copy: no reader here has missed a record below it.
	// It may be shorter than the topic.
	Firsts    []record.Offset
	Promotion *Promotion // nil until the topic is promoted
}

// Promotion records the end of a topic's mirroring.
type Promotion struct {
	TimeMs  int64
	Cut     []record.Offset // the end offset of each partition that it had then; later records were written here
	Forced  bool            // the other cluster may have records beyond the cut
	Reverse bool            // later records are copied to the other cluster
}

// Mirrored reports whether only the topic's mirror may write to it.
func (t *Topic) Mirrored() bool { return t.Mirror != nil && t.Mirror.Promotion == nil }

// MirroredBy names the mirror that alone may write to the topic. It returns "" if there is none.
func (t *Topic) MirroredBy() string {
	if !t.Mirrored() {
		return ""
	}
	return t.Mirror.Mirror
}

// Firsts returns Mirror.Firsts, or nil.
func (t *Topic) Firsts() []record.Offset {
	if t.Mirror == nil {
		return nil
	}
	return t.Mirror.Firsts
}

// FirstCopied returns the element of Mirror.Firsts for a partition, or 0.
func (t *Topic) FirstCopied(p record.Partition) record.Offset {
	if firsts := t.Firsts(); p >= 0 && int(p) < len(firsts) {
		return firsts[p]
	}
	return 0
}

// NearestReplicas returns the replication factor for the copy of a topic that has some replicas in another cluster. Only a cluster
// of fewer than three nodes gives a single replica to a topic that had more.
func NearestReplicas(t *Table, there int) int {
	nodes := len(staying(t))
	if there < 2 || nodes < 3 {
		return 1
	}
	return min(max(there, 3), nodes)
}

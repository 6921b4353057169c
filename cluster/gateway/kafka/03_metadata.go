package kafka

// Metadata, versions 0 to 13.
//
// Topics asked: v0 empty means all; from v1 null means all and empty none · v4 the client says whether
// topics may be made (older ones always may) · v5 offline replicas · v7 leader epochs · v8 authorised
// operations (v11 drops the cluster's) · v9 flexible · v10 topic ids · v12 topics by id, with a null name
// (Java: an empty one) · v13 an error for the whole, always none here.
//
// A topic that was made just now, and a partition whose leader is not known or cannot be dialled, is
// answered LEADER_NOT_AVAILABLE with leader -1; clients ask again. What can be no topic's name is answered
// INVALID_TOPIC_EXCEPTION: Java waits until its time is up for a topic that is only unknown. This member stands in the answer under
// the address that the door advertises. Every replica counts as in sync.
//
// A topic that the client may not describe is TOPIC_AUTHORIZATION_FAILED by name and UNKNOWN_TOPIC_ID by id, whether it exists or not.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	metadataNullIsAll int16 = 1
	metadataMayRefuse int16 = 4

	// autoCreateMost is how many topics one request makes; the client asks again for those that are left.
	autoCreateMost = 100
	// autoCreateTimeout is how long a Metadata request waits for the topics that it makes.
	autoCreateTimeout = 5 * time.Second
)

// metadataCall is a Metadata request on its way.
type metadataCall struct {
	c    *conn
	k    *call
	req  *kmsg.MetadataRequest
	made map[string]error // by name, of topics that were made for this request
}

func (c *conn) metadata(k *call, body []byte) error {
	req := kmsg.NewPtrMetadataRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	m := &metadataCall{c: c, k: k, req: req}
	k.answer = func(o *output) { o.message(m.answer()) }
	missing := m.missing()
	if len(missing) == 0 {
		return nil
	}
	k.owe()
	deadline := c.s.o.Now().Add(autoCreateTimeout)
	c.s.port.CreateTopics(k.who, missing, false, deadline, func(made []broker.CreatedTopic) {
		m.made = make(map[string]error, len(made))
		for _, t := range made {
			m.made[t.Name] = t.Err
		}
		k.done()
	})
	return nil
}

// missing lists the topics to make: those asked by name that do not exist, where client and member allow it.
func (m *metadataCall) missing() (list []broker.NewTopic) {
	if !m.c.s.port.AutoCreate() || (m.k.version >= metadataMayRefuse && !m.req.AllowAutoTopicCreation) {
		return nil
	}
	seen := map[string]bool{}
	for _, t := range m.req.Topics {
		if byID(&t) || seen[*t.Topic] || config.CheckName(*t.Topic) != nil {
			continue
		}
		_, err := m.c.s.port.Topic(m.k.who, broker.TopicRef{Name: *t.Topic})
		if fault.CodeOf(err) != fault.UnknownTopicOrPartition {
			continue
		}
		if len(list) == autoCreateMost {
			break
		}
		seen[*t.Topic] = true
		list = append(list, broker.NewTopic{Name: *t.Topic, Partitions: -1, Replicas: -1})
	}
	return list
}

// answer makes the answer from what is known now.
func (m *metadataCall) answer() kmsg.Response {
	port, who := m.c.s.port, m.k.who
	cluster := port.Cluster(who)
	nodes := m.c.nodes(cluster)
	r := kmsg.NewPtrMetadataResponse()
	r.ClusterID = &cluster.ID
	r.ControllerID = controllerID(cluster, nodes)
	if m.req.IncludeClusterAuthorizedOperations {
		r.AuthorizedOperations = m.k.operations(access.Cluster, access.ClusterName)
	}
	for _, n := range nodes {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = n.id, n.host, n.port, n.rack
		r.Brokers = append(r.Brokers, b)
	}
	all := m.req.Topics == nil
	if m.k.version < metadataNullIsAll {
		all = len(m.req.Topics) == 0
	}
	if all {
		topics := port.Topics(who)
		for i := range topics {
			r.Topics = append(r.Topics, m.topic(nodes, &topics[i]))
		}
		return r
	}
	told := map[record.TopicID]bool{}
	for i := range m.req.Topics {
		q := &m.req.Topics[i]
		ref := broker.TopicRef{ID: q.TopicID}
		if !byID(q) {
			ref = broker.TopicRef{Name: *q.Topic}
		}
		t, err := port.Topic(who, ref)
		switch {
		case err != nil:
			r.Topics = append(r.Topics, m.refused(q, err))
		case !told[t.ID]: // once: a small request must not make an answer of any size
			told[t.ID] = true
			r.Topics = append(r.Topics, m.topic(nodes, &t))
		}
	}
	return r
}

func controllerID(cluster broker.Cluster, nodes []node) int32 {
	if n, ok := findNode(nodes, int32(cluster.Controller)); ok {
		return n.id
	}
	return noNode
}

// byID reports whether a topic is asked by its id. Where there is one the name does not count: Java sends an empty
// one beside it.
func byID(q *kmsg.MetadataRequestTopic) bool { return q.Topic == nil || q.TopicID != record.TopicID{} }

// refused answers for a topic of the request that the port does not tell of.
func (m *metadataCall) refused(q *kmsg.MetadataRequestTopic, refusal error) kmsg.MetadataResponseTopic {
	if byID(q) {
		r := kmsg.NewMetadataResponseTopic()
		r.TopicID = q.TopicID
		r.ErrorCode = fault.UnknownTopicID.Kafka()
		return r
	}
	r := kmsg.NewMetadataResponseTopic()
	r.Topic = q.Topic
	err, tried := m.made[*q.Topic]
	switch code := fault.CodeOf(err); {
	case config.CheckName(*q.Topic) != nil:
		r.ErrorCode = fault.InvalidTopic.Kafka()
	case !tried:
		r.ErrorCode = m.k.code(refusal)
	case code == fault.None, code == fault.TopicAlreadyExists:
		r.ErrorCode = fault.LeaderNotAvailable.Kafka() // this member's table lags behind
	default:
		r.ErrorCode = m.k.code(err)
	}
	return r
}

// topic describes a topic that exists.
func (m *metadataCall) topic(nodes []node, t *broker.Topic) kmsg.MetadataResponseTopic {
	r := kmsg.NewMetadataResponseTopic()
	r.Topic = &t.Name
	r.TopicID = t.ID
	r.IsInternal = t.Internal
	if m.req.IncludeTopicAuthorizedOperations {
		r.AuthorizedOperations = m.k.operations(access.Topic, t.Name)
	}
	r.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i := range t.Partitions {
		p := &r.Partitions[i]
		p.Default()
		p.Partition = int32(i)
		p.Replicas = make([]int32, 0, len(t.Partitions[i].Replicas))
		for _, replica := range t.Partitions[i].Replicas {
			p.Replicas = append(p.Replicas, int32(replica.Member))
		}
		var ok bool
		p.Leader, p.LeaderEpoch, p.ISR, ok = m.c.standing(m.k.who, nodes, broker.TopicRef{ID: t.ID}, record.Partition(i), p.Replicas)
		if !ok {
			p.ErrorCode = fault.LeaderNotAvailable.Kafka()
		}
		p.OfflineReplicas = []int32{}
	}
	return r
}

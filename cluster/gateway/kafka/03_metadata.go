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
// the address that the door advertises. A member that is away stands in it only while it leads one of the partitions. During an
// election the answer waits for its end, for half a second at most: franz-go asks again only after five.
//
// A topic that the client may not describe is TOPIC_AUTHORIZATION_FAILED by name and UNKNOWN_TOPIC_ID by id, whether it exists or not.

import (
	"slices"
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
	k.owe()
	if len(missing) == 0 {
		c.whenAllLed(k.who, m.asked(), k.done)
		return nil
	}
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

// all reports whether the request is for all topics.
func (m *metadataCall) all() bool {
	return m.req.Topics == nil || m.k.version < metadataNullIsAll && len(m.req.Topics) == 0
}

// asked lists the topics of the request that exist, each once. A member alone has no elections to wait for, and lists none.
func (m *metadataCall) asked() (topics []broker.Topic) {
	port, who := m.c.s.port, m.k.who
	switch {
	case len(port.Cluster(who).Members) < 3:
		return nil
	case m.all():
		return port.Topics(who)
	}
	seen := map[record.TopicID]bool{}
	for i := range m.req.Topics {
		if t, err := port.Topic(who, refOf(&m.req.Topics[i])); err == nil && !seen[t.ID] {
			seen[t.ID], topics = true, append(topics, t)
		}
	}
	return topics
}

func refOf(q *kmsg.MetadataRequestTopic) broker.TopicRef {
	if byID(q) {
		return broker.TopicRef{ID: q.TopicID}
	}
	return broker.TopicRef{Name: *q.Topic}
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
	nodes := m.c.allNodes(cluster)
	r := kmsg.NewPtrMetadataResponse()
	r.ClusterID, r.Topics = &cluster.ID, m.topics(nodes)
	if m.req.IncludeClusterAuthorizedOperations {
		r.AuthorizedOperations = m.k.operations(access.Cluster, access.ClusterName)
	}
	nodes = slices.DeleteFunc(nodes, func(n node) bool {
		return n.away && !slices.ContainsFunc(r.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == n.id })
		})
	})
	r.ControllerID = controllerID(cluster, nodes)
	for _, n := range nodes {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = n.id, n.host, n.port, n.rack
		r.Brokers = append(r.Brokers, b)
	}
	return r
}

// topics describes those that were asked for.
func (m *metadataCall) topics(nodes []node) (described []kmsg.MetadataResponseTopic) {
	port, who := m.c.s.port, m.k.who
	if m.all() {
		topics := port.Topics(who)
		for i := range topics {
			described = append(described, m.topic(nodes, &topics[i]))
		}
		return described
	}
	told := map[record.TopicID]bool{}
	for i := range m.req.Topics {
		q := &m.req.Topics[i]
		t, err := port.Topic(who, refOf(q))
		switch {
		case err != nil:
			described = append(described, m.refused(q, err))
		case !told[t.ID]: // once: a small request must not make an answer of any size
			told[t.ID] = true
			described = append(described, m.topic(nodes, &t))
		}
	}
	return described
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
		p.Replicas = nodeIDs(t.Partitions[i].Members())
		var ok bool
		p.Leader, p.LeaderEpoch, p.ISR, ok = m.c.standing(m.k.who, nodes, t, record.Partition(i))
		if !ok {
			p.ErrorCode = fault.LeaderNotAvailable.Kafka()
		}
		p.OfflineReplicas = []int32{}
	}
	return r
}

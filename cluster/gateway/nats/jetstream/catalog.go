package jetstream

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/nats/mapping"
	"github.com/millstream-io/millstream/proto/record"
)

// streamView is a partition as a stream, at one version of the metadata. It is immutable.
type streamView struct {
	name      string
	topic     broker.Topic
	partition record.Partition
	prefix    string         // the part of subjects that keys omit
	config    *config.Stream // never nil; the zero value if no subjects are bound
	client    clientSettings
	transform *mapping.Mapping // of the subjects of publishes; may be nil

	// All views of one topic share this.
	conditionMs *atomic.Int64 // when a publish last had a condition
}

// clientSettings is the stream settings that the engine stores for clients but does not use: config.Stream.Client.
type clientSettings struct {
	Description    string                  `json:"description,omitempty"`
	Metadata       map[string]string       `json:"metadata,omitempty"`
	Storage        js.StorageType          `json:"storage,omitempty"`
	Compression    js.StoreCompression     `json:"compression,omitempty"`
	PersistMode    js.PersistModeType      `json:"persist_mode,omitempty"`
	FirstSeq       uint64                  `json:"first_seq,omitempty"` // 0 or 1, which are the same
	NoAck          bool                    `json:"no_ack,omitempty"`
	AllowDirect    bool                    `json:"allow_direct,omitempty"`
	MirrorDirect   bool                    `json:"mirror_direct,omitempty"`
	ConsumerLimits js.StreamConsumerLimits `json:"consumer_limits,omitzero"`

	OwnTopic bool `json:"own_topic,omitempty"` // the topic was created for the stream, which therefore sets its cleanup policy
}

// partitionMark separates topic and partition in a stream name. Topic names cannot contain it.
const partitionMark = "~"

// streamName returns the stream name of a single-partition topic. Topics whose stream names would collide are rejected at
// creation.
func streamName(topic string) string { return strings.ReplaceAll(topic, ".", "_") }

func newView(t broker.Topic) *streamView {
	st := &streamView{
		name: streamName(t.Name), topic: t, prefix: t.Config.SubjectPrefix(t.Name), config: t.Config.Stream,
		conditionMs: new(atomic.Int64),
	}
	if st.config == nil {
		st.config, st.client.AllowDirect = &config.Stream{}, true
		return st
	}
	st.transform = st.config.Transform.Compile()
	// A manually set topic setting may contain anything. What cannot be parsed counts as not set.
	_ = json.Unmarshal(st.config.Client, &st.client)
	return st
}

// bound reports whether the stream has subjects to publish to.
func (st *streamView) bound() bool { return st.topic.Config.Stream != nil }

// part returns the view of one partition of a topic that has several.
func (st *streamView) part(p int) *streamView {
	other := *st
	other.name, other.partition = st.name+partitionMark+strconv.Itoa(p), record.Partition(p)
	return &other
}

// at addresses this incarnation of the stream.
func (st *streamView) at(who caller.Who, deadline time.Time) broker.At {
	return broker.At{Who: who, Topic: st.topic.Name, TopicID: st.topic.ID, Partition: st.partition, Deadline: deadline}
}

// cluster returns the stream's leader and replicas. followers is what the leader has reported, if it was asked.
func (s *Service) cluster(who caller.Who, st *streamView, followers []stream.Follower) *js.ClusterInfo {
	c := s.port.Cluster(who)
	info := &js.ClusterInfo{Name: c.ID}
	lead := s.port.Leader(who, broker.TopicRef{ID: st.topic.ID}, st.partition)
	if elected(lead) {
		info.Leader = nodeName(lead.Member)
	}
	for _, replica := range st.topic.Partitions[st.partition].Replicas {
		if elected(lead) && replica.Member == lead.Member {
			continue
		}
		peer := &js.PeerInfo{Name: nodeName(replica.Member), Peer: strconv.Itoa(int(replica.Member))}
		for _, m := range c.Members {
			peer.Offline = peer.Offline || m.ID == replica.Member && m.Away
		}
		peer.Current = !peer.Offline && (lead.InSync == nil || slices.Contains(lead.InSync, replica.Member))
		for _, f := range followers {
			if f.Node == replica.Member {
				peer.Current, peer.Active, peer.Lag = f.InSync, f.Silent, f.Lag
			}
		}
		info.Replicas = append(info.Replicas, peer)
	}
	return info
}

// elected reports whether a leader has been elected. The broker may also name a node that is only likely to lead.
func elected(l broker.Leadership) bool { return l.Known && l.Epoch != record.NoEpoch }

// nodeName returns a node's name as clients see it.
func nodeName(id record.MemberID) string { return "millstream-" + strconv.Itoa(int(id)) }

// catalog is the non-internal topics at one version of the metadata. It is immutable, and shared by all clients: nothing in it is
// revealed to a client before authorize or visible has allowed it.
type catalog struct {
	version uint64
	byName  map[string]*streamView   // for a topic with several partitions, the name without a partition
	mirrors map[string][]*streamView // by the name of their origin

	subjects  func() *matcher // built for the first publish
	storesOwn bool            // a stream stores subjects that start with ownPrefix
}

// current returns the catalog of the newest metadata. It costs two loads unless that has changed.
func (s *Service) current() *catalog {
	if c := s.catalog.Load(); c != nil && c.version == s.port.MetadataVersion() {
		return c
	}
	s.rebuilding.Lock()
	defer s.rebuilding.Unlock()
	// The version is read before the topics: a change between both makes one rebuild too many, never one too few.
	old, version := s.catalog.Load(), s.port.MetadataVersion()
	if old == nil {
		old = &catalog{}
	} else if old.version == version {
		return old
	}
	c := &catalog{version: version, byName: make(map[string]*streamView, len(old.byName)), mirrors: map[string][]*streamView{}}
	for _, t := range s.unguarded.Topics(caller.Local("nats")) {
		if t.Internal || t.Mirror == placement.StreamRestore {
			continue
		}
		st := old.byName[streamName(t.Name)]
		if st == nil || st.topic.Config != t.Config { // a changed topic is copied together with its configuration
			before := st
			st = newView(t)
			if before != nil {
				st.conditionMs = before.conditionMs
			}
		}
		c.byName[st.name] = st
		if m := st.config.Mirror; m != nil {
			c.mirrors[m.Name] = append(c.mirrors[m.Name], st)
		}
		c.storesOwn = c.storesOwn || slices.ContainsFunc(st.config.Subjects, func(s string) bool { return nats.Overlap(s, ownPrefix+">") })
	}
	c.subjects = sync.OnceValue(func() *matcher { return newMatcher(c.byName) })
	s.catalog.Store(c)
	return c
}

// lookup finds a stream by its name. Error: errStreamNotFound.
func (s *Service) lookup(name string) (*streamView, error) {
	topic, number, numbered := strings.Cut(name, partitionMark)
	st := s.current().byName[topic]
	if st == nil || numbered != (len(st.topic.Partitions) > 1) {
		return nil, errStreamNotFound
	}
	if !numbered {
		return st, nil
	}
	p, err := strconv.Atoi(number)
	if err != nil || p < 0 || p >= len(st.topic.Partitions) || strconv.Itoa(p) != number {
		return nil, errStreamNotFound
	}
	return st.part(p), nil
}

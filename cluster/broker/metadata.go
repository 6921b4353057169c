package broker

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Metadata is the part of Port that describes the cluster and its topics, as far as the caller may see them. Its methods do not
// block, and their results are immutable.
type Metadata interface {
	// Cluster describes the cluster and its nodes.
	Cluster(who Who) Cluster
	// Topics returns all topics, ascending by name.
	Topics(who Who) []Topic
	// MetadataVersion changes whenever the result of Topics may change. It is cheap, and needs no permission.
	MetadataVersion() uint64
	// Topic finds one topic. Errors: fault.UnknownTopicOrPartition for a name, fault.UnknownTopicID for an id.
	Topic(who Who, t TopicRef) (Topic, error)
	// Leader returns the leader of a partition. Known is also false if the partition does not exist.
	Leader(who Who, t TopicRef, p record.Partition) Leadership
	// CheckProduce returns the error with which a Produce of size bytes would be rejected, so that a gateway need not read the
	// records. Nil does not guarantee success.
	CheckProduce(who Who, t TopicRef, p record.Partition, size int) error
	// Quorum describes the replicas of the metadata log.
	Quorum(who Who) Quorum
	// AutoCreate reports whether this node creates topics on first use. It needs no permission.
	AutoCreate() bool
	// Identity is what a gateway needs to negotiate with a client that has not authenticated yet. It needs no permission.
	Identity() Identity
	// ConfiguredGroups lists the groups that have settings of their own, ascending.
	ConfiguredGroups(who Who) []string
}

// Identity names a node, and says which features all nodes of its cluster have.
type Identity struct {
	ClusterID  string
	Self       record.MemberID
	GroupKinds bool // see meta.KnowGroupKinds
}

// Cluster identifies a cluster and lists its nodes.
type Cluster struct {
	ID         string
	Self       record.MemberID     // this node
	Controller record.MemberID     // the leader of the metadata log
	Members    []*placement.Member // ascending by id
}

// Topic is one incarnation of a topic: a topic that is deleted and recreated is a different one.
type Topic struct {
	Name       string
	ID         record.TopicID
	Internal   bool                  // only the cluster itself writes it
	Partitions []placement.Partition // by number
	Config     *config.Topic
	GrownFrom  []int32 // as far as it was recorded; see placement.EarlierCounts
	NodesEver  int     // of the cluster
	Ends       []placement.Ends
	Mirror     string // the mirror that alone writes it; "" once it is promoted

	FirstCopied []record.Offset // see placement.Mirror.Firsts
}

// GrowthOf is placement.GrowthOf.
func (t Topic) GrowthOf(p record.Partition) placement.Growth {
	return placement.GrowthOf(t.Ends, p, len(t.Partitions))
}

// EarlierCounts is placement.EarlierCounts.
//
// Unstable: it is for the gateways and for SQL.
func (t Topic) EarlierCounts() []int32 {
	return placement.EarlierCounts(t.GrownFrom, t.Partitions, t.NodesEver)
}

// Catalog serves the requests that need only the metadata table. It is safe for concurrent use.
type Catalog struct {
	self  record.MemberID
	table *atomic.Pointer[placement.Table]
}

// NewCatalog returns the catalog of a node; table holds the latest metadata.
func NewCatalog(self record.MemberID, table *atomic.Pointer[placement.Table]) Catalog {
	return Catalog{self, table}
}

// Table returns the latest metadata, for internal callers: it is immutable, and not filtered by ACLs.
func (c Catalog) Table() *placement.Table { return c.table.Load() }

// Cluster implements Metadata for a node that leads the metadata.
func (c Catalog) Cluster(Who) Cluster {
	t := c.Table()
	return Cluster{ID: t.ClusterID, Self: c.self, Controller: c.self, Members: t.MembersByID()}
}

// Identity implements Metadata.
func (c Catalog) Identity() Identity {
	t := c.Table()
	return Identity{ClusterID: t.ClusterID, Self: c.self, GroupKinds: meta.KnowGroupKinds(t) == nil}
}

// Topics implements Metadata.
func (c Catalog) Topics(Who) []Topic {
	all := c.Table().TopicsByName()
	out := make([]Topic, len(all))
	for i, t := range all {
		out[i] = c.topicOf(t)
	}
	return out
}

// MetadataVersion implements Metadata.
func (c Catalog) MetadataVersion() uint64 { return c.Table().Version }

// Topic implements Metadata.
func (c Catalog) Topic(_ Who, ref TopicRef) (Topic, error) {
	t, err := c.topic(ref.Name, ref.ID)
	if err != nil {
		return Topic{}, err
	}
	return c.topicOf(t), nil
}

func (c Catalog) topicOf(t *placement.Topic) Topic {
	return Topic{
		Name: t.Name, ID: t.ID, Internal: t.Internal, Partitions: t.Partitions, Config: &t.Config, Mirror: t.MirroredBy(),
		GrownFrom: t.GrownFrom, NodesEver: c.Table().NodesEver(), Ends: t.Ends, FirstCopied: t.Firsts(),
	}
}

// topic finds a topic by id where one is given, else by name.
func (c Catalog) topic(name string, id record.TopicID) (*placement.Topic, error) {
	t := c.Table()
	if !id.IsZero() {
		if found := t.ByID[id]; found != nil {
			return found, nil
		}
		return nil, UnknownID(id)
	}
	if found := t.Topics[name]; found != nil {
		return found, nil
	}
	return nil, fault.New(fault.UnknownTopicOrPartition, "topic %q does not exist", name).
		WithHint("create it, or check the name with a topic listing")
}

// UnknownID returns the error for an unknown topic id. Gateways use it for the zero id, which TopicRef treats as no id.
func UnknownID(id record.TopicID) error {
	return fault.New(fault.UnknownTopicID, "no topic has the id %s", id).
		WithHint("the topic may have been deleted or recreated: refresh the metadata")
}

// CheckProduce implements Metadata.
func (c Catalog) CheckProduce(_ Who, ref TopicRef, p record.Partition, size int) error {
	t, err := c.topic(ref.Name, ref.ID)
	switch {
	case fault.CodeOf(err) == fault.UnknownTopicID:
		return fault.New(fault.UnknownTopicID, "no topic has the id %s", ref.ID)
	case err != nil || p < 0 || int(p) >= len(t.Partitions):
		return fault.New(fault.UnknownTopicOrPartition, "topic %q has no partition %d", ref.Name, p)
	case size < record.HeaderSize:
		return fault.New(fault.InvalidRecord, "no record batch for %s/%d", t.Name, p).
			WithHint("send exactly one batch for each partition")
	case t.Config.MaxMessageBytes > 0 && size > t.Config.MaxMessageBytes:
		return fault.New(fault.RecordTooLarge, "batch of %d bytes for %s/%d, its max.message.bytes is %d",
			size, t.Name, p, t.Config.MaxMessageBytes).
			WithHint("%s", smallerBatches(t))
	}
	return nil
}

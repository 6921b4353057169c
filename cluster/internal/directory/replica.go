package directory

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Replica is a replica that lives here.
type Replica struct {
	id       record.ReplicaID
	tp       record.TopicPartition
	topic    *placement.Topic // nil for the metadata log
	view     atomic.Pointer[segment.View]
	bell     broker.Bell
	busy     atomic.Uint64 // see replica.Ports
	ref      atomic.Pointer[actors.Ref]
	settings atomic.Pointer[partition.Settings]
	failed   atomic.Pointer[error] // why it ended by itself
	ended    chan struct{}         // closed when it did, and what follows it is in its place
	endOnce  sync.Once
	readOnly atomic.Bool        // since it ended its log is served without being written to
	voters   []record.ReplicaID // of the group, where it begins with this replica
	joins    bool               // the group is there: this replica gets the log from it

	recoveredIn uint64        // see placement.Replica
	replays     atomic.Uint64 // how often it was started anew after a repair

	unreadable atomic.Pointer[error] // why not even that can be done
}

func newPlaced(h placement.Hosted) *Replica {
	p := &Replica{id: h.Replica, tp: h.Partition, topic: h.Topic, joins: h.Joins, recoveredIn: h.RecoveredIn, ended: make(chan struct{})}
	for _, peer := range h.Peers {
		p.voters = append(p.voters, peer.ID)
	}
	s := SettingsOf(h.Topic)
	p.settings.Store(&s)
	return p
}

// Hide takes the view away, and tells those who wait for more of it.
func (p *Replica) Hide() {
	p.view.Store(nil)
	p.bell.Ring(nil)
}

// Name is how messages call the partition: "topic/3".
func (p *Replica) Name() string {
	if p.topic == nil {
		return "the metadata log"
	}
	return fmt.Sprintf("%s/%d", p.topic.Name, p.tp.Partition)
}

// IsServing reports whether a replica knows who leads, and has committed in that one's epoch if it is itself.
func (p *Replica) IsServing() bool {
	v := p.view.Load()
	return v != nil && v.LeaderReplica != 0 && (!v.Leader || v.Ready)
}

// MetadataName is what the metadata log is called where partitions are listed. No topic may have this name.
const MetadataName = "__cluster_metadata"

// TopicName implements broker.LocalReplica.
func (p *Replica) TopicName() string {
	if p.topic == nil {
		return MetadataName
	}
	return p.topic.Name
}

// orNil keeps a nil pointer from becoming a non-nil interface.
func (p *Replica) orNil() broker.LocalReplica {
	if p == nil {
		return nil
	}
	return p
}

// ID implements broker.LocalReplica.
func (p *Replica) ID() record.ReplicaID { return p.id }

// Partition implements broker.LocalReplica.
func (p *Replica) Partition() record.TopicPartition { return p.tp }

// Topic implements broker.LocalReplica.
func (p *Replica) Topic() *placement.Topic { return p.topic }

// View implements broker.LocalReplica.
func (p *Replica) View() *segment.View { return p.view.Load() }

// Ref implements broker.LocalReplica.
func (p *Replica) Ref() *actors.Ref { return p.ref.Load() }

// Term implements broker.LocalReplica.
func (p *Replica) Term() (uint64, error) {
	if cause := p.failed.Load(); cause != nil {
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s has stopped: %w", p.Name(), *cause).
			WithHint("millstream doctor says what is damaged")
	}
	switch v := p.view.Load(); {
	case v == nil || v.Leader && !v.Ready || p.ref.Load() == nil:
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s is loading its log", p.Name()).WithHint("retry in a moment")
	case !v.Leader:
		return 0, fault.New(fault.NotLeader, "this node does not lead partition %s", p.Name()).WithHint("ask its leader")
	default:
		return uint64(v.Epoch), nil
	}
}

// Failure is why the replica has ended by itself, or nil.
func (p *Replica) Failure() error {
	if err := p.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// IsReadOnly reports whether damage has ended the replica, and what is left of its log is served.
func (p *Replica) IsReadOnly() bool { return p.readOnly.Load() }

// Views is where the replica publishes its views. Only the replica stores them.
func (p *Replica) Views() *atomic.Pointer[segment.View] { return &p.view }

// Busy identifies the message that the replica is handling; it is 0 between messages. See replica.Ports.
func (p *Replica) Busy() uint64 { return p.busy.Load() }

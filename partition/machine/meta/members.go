package meta

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// RegisterMember adds a node or replaces its registration. The fields by which other nodes reach it must be all set or all empty.
// Errors: fault.InvalidRequest for that, and for the id 0 or an id beyond Kafka's 32 bits; those of CheckLife.
func (p Policy) RegisterMember(t *placement.Table, m placement.Member) (Command, error) {
	if m.ID == 0 || m.ID > math.MaxInt32 {
		return Command{}, fault.New(fault.InvalidRequest, "node id %d is not in 1 to %d", m.ID, math.MaxInt32)
	}
	if t.Removed[m.ID] != nil {
		return Command{}, Removed(m.ID)
	}
	if m.Link == "" {
		return registerMember(m.ID, m.Address, m.Rack), nil
	}
	if m.Metadata == 0 || m.Start == 0 || m.Newest < versionOfSeveral {
		return Command{}, fault.New(fault.InvalidRequest,
			"node %d can be reached at %s, but does not say its metadata replica (%d), start (%d) or newest format (%d)",
			m.ID, m.Link, m.Metadata, m.Start, m.Newest)
	}
	if was, ok := t.Members[m.ID]; ok {
		if err := notOlder(was, m.Start, m.Life); err != nil {
			return Command{}, err
		}
	}
	c := registerReachable(m)
	c.stored.Version = versionOfOperations
	if m.Listeners == "" || Readable(t, c) != nil {
		m.Listeners = "" // it registers its listeners once all nodes can read them
		c = registerReachable(m)
	}
	return c, nil
}

// JoinMember assigns ids to a new data directory, which the table then has (placement.Table.ByDirectory); there is no command if
// it has them already. Errors: fault.InvalidRequest without a directory or a link address, if no node is reachable, or for the
// link address of a live node; fault.UnsupportedVersion for a build that cannot read the metadata log.
func (p Policy) JoinMember(t *placement.Table, directory uint64, link string, newest uint32) (Command, error) {
	others := t.MembersByID()
	there := slices.IndexFunc(others, func(m *placement.Member) bool { return m.Link == link && !m.Away })
	switch _, joined := t.ByDirectory(directory); {
	case joined:
		return Command{}, nil
	case directory == 0 || link == "":
		return Command{}, fault.New(fault.InvalidRequest, "directory %d at %q cannot join: both are required", directory, link)
	case len(others) == 0:
		return Command{}, fault.New(fault.InvalidRequest, "the cluster's first node has not registered yet").WithHint("retry")
	case !t.Joinable():
		return Command{}, fault.New(fault.InvalidRequest, "no node can join: the cluster's nodes have no link address").
			WithHint("start the first node with an address for other nodes")
	case there >= 0:
		return Command{}, fault.New(fault.InvalidRequest, "%s is the address of node %d, which is up", link, others[there].ID).
			WithHint("give each node an address of its own; one that takes the place of another waits until that has gone")
	case newest < readByAll(t):
		return Command{}, fault.New(fault.UnsupportedVersion,
			"the node at %s reads metadata up to version %d, the cluster writes version %d", link, newest, readByAll(t)).
			WithHint("start it with the build of the other nodes")
	}
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_JoinMember{
		JoinMember: &diskv1.JoinMember{Directory: directory, Link: link, Newest: newest},
	}}), nil
}

// MarkMember marks a node as away since a time, in Unix ms, or as back.
func (p Policy) MarkMember(m record.MemberID, away bool, sinceMs int64) Command {
	mark := &diskv1.MarkMember{MemberId: uint64(m), Away: away}
	if away {
		mark.SinceMs = sinceMs
	}
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_MarkMember{MarkMember: mark}})
}

// CheckLife fences a process that is not the latest registered incarnation of its node. Errors: fault.FencedInstanceID for an
// older start, or another incarnation of the same start; fault.InvalidRequest for a node or a start that has not registered.
func CheckLife(t *placement.Table, m record.MemberID, start, incarnation uint64) error {
	was, ok := t.Members[m]
	if t.Removed[m] != nil {
		return Removed(m)
	}
	if !ok || was.Start == 0 || start > was.Start {
		return fault.New(fault.InvalidRequest, "start %d of node %d has not registered", start, m).
			WithHint("register it first")
	}
	return notOlder(was, start, incarnation)
}

// notOlder rejects a start of a node that a later start has superseded. Such a data directory lacks some of what the node has
// acknowledged, so its replicas would break their raft promises.
func notOlder(was *placement.Member, start, incarnation uint64) error {
	switch {
	case start < was.Start:
		return fenced("node %d begins with start %d, and was started %d times already: its data directory is an older copy",
			was.ID, start, was.Start)
	case start == was.Start && incarnation != was.Life:
		return fenced("start %d of node %d has registered from another process: there are two copies of its data directory",
			start, was.ID)
	}
	return nil
}

func registerMember(id record.MemberID, address, rack string) Command {
	return command(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_RegisterMember{
		RegisterMember: &diskv1.RegisterMember{MemberId: uint64(id), Address: address, Rack: rack},
	}})
}

func registerReachable(m placement.Member) Command {
	m.Away, m.Directory = false, 0 // the machine has these already
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_RegisterMember{RegisterMember: storedMember(&m)}})
}

// several builds a command that only multi-node clusters use.
func several(c *diskv1.MetadataCommand) Command {
	c.Version = versionOfSeveral
	return Command{c}
}

// ofSeveral reports whether builds before versionOfSeveral would lose something of the command.
func ofSeveral(c *diskv1.MetadataCommand) bool {
	switch c := c.Change.(type) {
	case *diskv1.MetadataCommand_RegisterMember:
		is := memberOf(c.RegisterMember)
		return reachable(&is)
	case *diskv1.MetadataCommand_CreateTopic:
		return c.CreateTopic.GetDefaultReplicas()
	case *diskv1.MetadataCommand_JoinMember, *diskv1.MetadataCommand_MarkMember,
		*diskv1.MetadataCommand_MoveReplicas, *diskv1.MetadataCommand_ReplicasMoved:
		return true
	}
	return false
}

func wellFormedMember(c *diskv1.RegisterMember) bool {
	is := memberOf(c)
	return is.ID != 0 && !c.GetAway() && c.GetDirectory() == 0 && is == withStanding(is, c) &&
		(!reachable(&is) || is.Link != "" && is.Metadata != 0 && is.Start != 0)
}

// memberOf is a node as it registers.
func memberOf(c *diskv1.RegisterMember) placement.Member {
	return placement.Member{
		ID: record.MemberID(c.GetMemberId()), Address: c.GetAddress(), Rack: c.GetRack(), Link: c.GetLink(), GRPC: c.GetGrpc(),
		Metadata: record.ReplicaID(c.GetMetadataReplicaId()), Start: c.GetStart(), Life: c.GetLife(), Newest: c.GetNewest(),
		Listeners: c.GetListeners(),
	}
}

// withStanding adds the state that the cluster has assigned to a node, which only snapshots carry.
func withStanding(is placement.Member, c *diskv1.RegisterMember) placement.Member {
	is.State, is.Successor, is.AwaySinceMs = placement.State(c.GetState()), record.MemberID(c.GetSuccessor()), c.GetAwaySinceMs()
	is.LeaderRate, is.FollowerRate = c.GetLeaderRate(), c.GetFollowerRate()
	return is
}

func (m *Machine) registerMember(c *diskv1.RegisterMember) error {
	is := memberOf(c)
	was, known := m.table.Members[is.ID]
	switch {
	case m.table.Removed[is.ID] != nil:
		return Removed(is.ID)
	case is.Link == "":
		if known && was.Link != "" && len(m.table.Members) > 1 {
			return fault.New(fault.InvalidRequest, "node %d does not say any more where %d others reach it", is.ID,
				len(m.table.Members)-1).WithHint("start it with its address for other nodes")
		}
	case known:
		if err := notOlder(was, is.Start, is.Life); err != nil {
			return err
		}
		if was.Metadata != 0 && was.Metadata != is.Metadata {
			return fenced("node %d has replica %d of the metadata log, not %d: another data directory has its id",
				is.ID, was.Metadata, is.Metadata)
		}
		is.Directory, is.State, is.Successor = was.Directory, was.State, was.Successor
		is.LeaderRate, is.FollowerRate = was.LeaderRate, was.FollowerRate
	case len(m.table.Members) > 0:
		return fenced("node %d has never joined this cluster, or the cluster has lost that", is.ID)
	}
	if !m.freeMetadata(is) {
		return fault.New(fault.InvalidRequest, "replica %d of the metadata log is not for node %d", is.Metadata, is.ID)
	}
	m.putMember(is)
	return nil
}

// freeMetadata reports whether the metadata replica of a node, if it has one, was assigned and belongs to no other node.
func (m *Machine) freeMetadata(is placement.Member) bool {
	if is.Metadata == 0 {
		return true
	}
	for _, other := range m.table.Members {
		if other.ID != is.ID && other.Metadata == is.Metadata {
			return false
		}
	}
	return is.Metadata < m.nextReplica
}

// joinMember assigns ids. Removed nodes keep their rows, so the id after the highest was never used. The new node is away until
// it registers.
func (m *Machine) joinMember(c *diskv1.JoinMember) error {
	if _, joined := m.table.ByDirectory(c.Directory); joined {
		return nil
	}
	last := m.lastMember()
	if last >= math.MaxInt32 {
		return fault.New(fault.PolicyViolation, "no node can join: the ids are used up")
	}
	is := placement.Member{
		ID: last + 1, Link: c.Link, Metadata: m.nextReplica, Newest: c.Newest, Directory: c.Directory, Away: true,
	}
	m.nextReplica++
	m.putMember(is)
	return nil
}

// lastMember is the highest id that a node may ever have had.
func (m *Machine) lastMember() record.MemberID {
	last := max(m.nextMember, 1) - 1
	for _, members := range []map[record.MemberID]*placement.Member{m.table.Members, m.table.Removed} {
		for id := range members {
			last = max(last, id)
		}
	}
	return last
}

func (m *Machine) markMember(c *diskv1.MarkMember) error {
	was, ok := m.table.Members[record.MemberID(c.MemberId)]
	if !ok {
		return unknownMember(record.MemberID(c.MemberId))
	}
	is := *was
	is.Away, is.AwaySinceMs = c.Away, c.SinceMs
	m.putMember(is)
	return nil
}

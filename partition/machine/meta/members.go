package meta

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// RegisterMember adds a member or replaces what is known of it. What it says of where other members reach it must be whole,
// or not there at all. Errors: fault.InvalidRequest for that, and for the id 0 or one that Kafka's 32 bits cannot carry;
// those of CheckLife.
func (p Policy) RegisterMember(t *placement.Table, m placement.Member) (Command, error) {
	if m.ID == 0 || m.ID > math.MaxInt32 {
		return Command{}, fault.New(fault.InvalidRequest, "member id %d is not in 1 to %d", m.ID, math.MaxInt32)
	}
	if t.Removed[m.ID] != nil {
		return Command{}, Removed(m.ID)
	}
	if m.Link == "" {
		return registerMember(m.ID, m.Address, m.Rack), nil
	}
	if m.Metadata == 0 || m.Start == 0 || m.Newest < versionOfSeveral {
		return Command{}, fault.New(fault.InvalidRequest,
			"member %d can be reached at %s, but does not say its metadata replica (%d), start (%d) or newest format (%d)",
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
		m.Listeners = "" // it registers them once all can read that
		c = registerReachable(m)
	}
	return c, nil
}

// JoinMember gives a new data directory its ids, which the table has afterwards (placement.Table.ByDirectory); there is no
// command where it has them. Errors: fault.InvalidRequest without a directory or a link, where no member can be reached, or
// with the link of a member that is there; fault.UnsupportedVersion for a build that cannot read the metadata log.
func (p Policy) JoinMember(t *placement.Table, directory uint64, link string, newest uint32) (Command, error) {
	others := t.MembersByID()
	there := slices.IndexFunc(others, func(m *placement.Member) bool { return m.Link == link && !m.Away })
	switch _, joined := t.ByDirectory(directory); {
	case joined:
		return Command{}, nil
	case directory == 0 || link == "":
		return Command{}, fault.New(fault.InvalidRequest, "directory %d at %q cannot join: both have to be said", directory, link)
	case !t.Joinable():
		return Command{}, fault.New(fault.InvalidRequest, "nobody can join: the members do not say where to reach them").
			WithHint("start the first member with an address for other members")
	case there >= 0:
		return Command{}, fault.New(fault.InvalidRequest, "%s is the address of member %d, which is there", link, others[there].ID).
			WithHint("give each member an address of its own; one that takes the place of another waits until that has gone")
	case newest < readByAll(t):
		return Command{}, fault.New(fault.UnsupportedVersion,
			"the member at %s reads metadata up to version %d, the cluster writes version %d", link, newest, readByAll(t)).
			WithHint("start it with the build of the other members")
	}
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_JoinMember{
		JoinMember: &diskv1.JoinMember{Directory: directory, Link: link, Newest: newest},
	}}), nil
}

// MarkMember says that nobody has heard of a member since a time, in ms since 1970, or that it is back.
func (p Policy) MarkMember(m record.MemberID, away bool, sinceMs int64) Command {
	mark := &diskv1.MarkMember{MemberId: uint64(m), Away: away}
	if away {
		mark.SinceMs = sinceMs
	}
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_MarkMember{MarkMember: mark}})
}

// CheckLife refuses who speaks for a member and is not what registered as it last. Errors: fault.FencedInstanceID for an
// older start or another life of the same one; fault.InvalidRequest for a member or a start that has not registered.
func CheckLife(t *placement.Table, m record.MemberID, start, life uint64) error {
	was, ok := t.Members[m]
	if t.Removed[m] != nil {
		return Removed(m)
	}
	if !ok || was.Start == 0 || start > was.Start {
		return fault.New(fault.InvalidRequest, "start %d of member %d has not registered", start, m).
			WithHint("register it first")
	}
	return notOlder(was, start, life)
}

// notOlder refuses a start of a member that another one has overtaken. What such a directory has acknowledged is not all in
// it, so its replicas would vote against what they have promised.
func notOlder(was *placement.Member, start, life uint64) error {
	switch {
	case start < was.Start:
		return fenced("member %d begins with start %d, and was started %d times already: its data directory is an older copy",
			was.ID, start, was.Start)
	case start == was.Start && life != was.Life:
		return fenced("start %d of member %d has registered from another process: there are two copies of its data directory",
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
	m.Away, m.Directory = false, 0 // the machine knows
	return several(&diskv1.MetadataCommand{Change: &diskv1.MetadataCommand_RegisterMember{RegisterMember: storedMember(&m)}})
}

// several makes a command of what only clusters of several members have.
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

// memberOf is a member as it registers.
func memberOf(c *diskv1.RegisterMember) placement.Member {
	return placement.Member{
		ID: record.MemberID(c.GetMemberId()), Address: c.GetAddress(), Rack: c.GetRack(), Link: c.GetLink(), GRPC: c.GetGrpc(),
		Metadata: record.ReplicaID(c.GetMetadataReplicaId()), Start: c.GetStart(), Life: c.GetLife(), Newest: c.GetNewest(),
		Listeners: c.GetListeners(),
	}
}

// withStanding adds what the cluster has decided of a member, which only snapshots have.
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
			return fault.New(fault.InvalidRequest, "member %d does not say any more where %d others reach it", is.ID,
				len(m.table.Members)-1).WithHint("start it with its address for other members")
		}
	case known:
		if err := notOlder(was, is.Start, is.Life); err != nil {
			return err
		}
		if was.Metadata != 0 && was.Metadata != is.Metadata {
			return fenced("member %d has replica %d of the metadata log, not %d: another data directory has its id",
				is.ID, was.Metadata, is.Metadata)
		}
		is.Directory, is.State, is.Successor = was.Directory, was.State, was.Successor
		is.LeaderRate, is.FollowerRate = was.LeaderRate, was.FollowerRate
	case len(m.table.Members) > 0:
		return fenced("member %d has never joined this cluster, or the cluster has lost that", is.ID)
	}
	if !m.freeMetadata(is) {
		return fault.New(fault.InvalidRequest, "replica %d of the metadata log is not for member %d", is.Metadata, is.ID)
	}
	m.putMember(is)
	return nil
}

// freeMetadata reports whether the metadata replica of a member, if it has one, was given and belongs to nobody else.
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

// joinMember gives ids. Removed members keep their rows, so the id behind the highest was never given. The new one is away
// until it registers.
func (m *Machine) joinMember(c *diskv1.JoinMember) error {
	if _, joined := m.table.ByDirectory(c.Directory); joined {
		return nil
	}
	last := m.lastMember()
	if last >= math.MaxInt32 {
		return fault.New(fault.PolicyViolation, "no member can join: the ids are used up")
	}
	is := placement.Member{
		ID: last + 1, Link: c.Link, Metadata: m.nextReplica, Newest: c.Newest, Directory: c.Directory, Away: true,
	}
	m.nextReplica++
	m.putMember(is)
	return nil
}

// lastMember is the highest id that a member may ever have had.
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

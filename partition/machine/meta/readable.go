package meta

import (
	"errors"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Newest is the newest command version that this build reads. A node reports it when it registers.
const Newest = versionOfTables

// Readable rejects a command that some node could not decode, which would stop that node's replica of the metadata log. A node
// that reports no build is assumed to read what a single node writes. An away node is ignored if the cluster has given it up, or
// does so by this command; otherwise it would block every later feature forever. While an upgrade is held open, it also rejects what
// the earlier build could not decode. Error: fault.UnsupportedVersion.
func Readable(t *placement.Table, c Command) error {
	if err := readByNodes(t, c); err != nil {
		return err
	}
	return withinHold(t, c.stored.Version)
}

func readByNodes(t *placement.Table, c Command) error {
	if v := c.stored.Version; v >= versionOfTransactions && v <= Newest && len(t.Members) == 1 {
		return nil // a single node writes this version too, and is then the caller
	}
	for _, m := range t.MembersByID() {
		newest := m.Newest
		if r := c.stored.GetRegisterMember(); record.MemberID(r.GetMemberId()) == m.ID {
			newest = r.GetNewest() // it has another build now
		}
		newest = max(newest, versionOfSeveral-1)
		if c.stored.Version > newest && !givenUp(t, m, c) {
			return fault.New(fault.UnsupportedVersion, "this needs version %d of the metadata, and node %d reads up to %d",
				c.stored.Version, m.ID, newest).
				WithHint("start every node with the newest build, then retry")
		}
	}
	return nil
}

func givenUp(t *placement.Table, m *placement.Member, c Command) bool {
	set := c.stored.GetSetMemberState()
	named := record.MemberID(set.GetMemberId()) == m.ID && placement.State(set.GetState()) >= placement.StateLeaving
	return m.Away && (named || m.State == placement.StateLeaving || t.Abandoned(m.ID))
}

// KnowOperations rejects node states, the balancer and recoveries while any node runs a build without them. Error:
// fault.UnsupportedVersion.
func KnowOperations(t *placement.Table) error {
	return know(t, versionOfOperations, "this works when every node has a build that knows it")
}

// Upgrading reports whether a node lacks the commands of the balancer, or the live nodes run different builds.
func Upgrading(t *placement.Table) bool {
	versions := map[uint32]bool{}
	for _, m := range t.Members {
		if !m.Away {
			versions[m.Newest] = true
		}
	}
	return len(versions) > 1 || KnowOperations(t) != nil
}

// KnowTransactions rejects the first use of transactions while any node runs a build without them. Error:
// fault.UnsupportedVersion.
func KnowTransactions(t *placement.Table) error {
	return Readable(t, Command{&diskv1.MetadataCommand{Version: versionOfTransactions}})
}

// KnowStreams rejects the first use of streams and queues while any node runs a build without them. Error:
// fault.UnsupportedVersion.
func KnowStreams(t *placement.Table) error {
	return know(t, versionOfStreams, "streams and queues begin when every node has a build that knows them")
}

// KnowErasure rejects an erasure while any node runs a build that would keep the record. Error: fault.UnsupportedVersion.
func KnowErasure(t *placement.Table) error {
	return know(t, versionOfErasure, "records can be erased when every node has a build that does it")
}

// KnowAccess rejects users, ACLs and quotas while a node has a build without them. Error: fault.UnsupportedVersion.
func KnowAccess(t *placement.Table) error {
	return know(t, versionOfAccess, "users, ACLs and quotas begin when every node has a build that knows them")
}

// KnowDefinitions rejects definitions while a node has a build without them. Error: fault.UnsupportedVersion.
func KnowDefinitions(t *placement.Table) error {
	return know(t, versionOfDefinitions, "definitions can be stored when every node has a build that knows them")
}

// KnowRevisions rejects a query that a node would compile to another topology. Error: fault.UnsupportedVersion.
func KnowRevisions(t *placement.Table) error {
	return know(t, versionOfRevisions, "a query can have these settings when every node has a build that knows them")
}

// KnowPlans rejects what needs SQL's relational planner while a node has a build without it. Error: fault.UnsupportedVersion.
func KnowPlans(t *placement.Table) error {
	return know(t, versionOfPlans, "this statement works when every node has a build with the relational planner")
}

// KnowGroupKinds rejects consumer groups (KIP-848), share groups (KIP-932) and group settings while a node has a build that would drop
// their records. Error: fault.UnsupportedVersion.
func KnowGroupKinds(t *placement.Table) error {
	return know(t, versionOfGroupKinds, "the consumer protocol, share groups and group settings work when every node knows them")
}

// KnowObjectStorage rejects tiered storage and backups while a node has a build without them. Error: fault.UnsupportedVersion.
func KnowObjectStorage(t *placement.Table) error {
	return know(t, versionOfObjectStorage, "tiered storage and backups work when every node has a build that knows them")
}

// KnowWorkers rejects what needs the requests for workers and jobs while a node has a build without them.
// Error: fault.UnsupportedVersion.
func KnowWorkers(t *placement.Table) error {
	return know(t, versionOfWorkers, "workers and commands for jobs are available when every node has a build that knows them")
}

// KnowEncryption rejects encrypted uploads while a node has a build that cannot read them. Error: fault.UnsupportedVersion.
func KnowEncryption(t *placement.Table) error {
	return know(t, versionOfProtection, "objects are encrypted when every node has a build that can read them")
}

// KnowPartialBackups rejects a partial backup or restore while a node has a build that would take it for a complete one.
// Error: fault.UnsupportedVersion.
func KnowPartialBackups(t *placement.Table) error {
	return know(t, versionOfProtection, "partial backups and restores work when every node has a build that knows them")
}

// KnowWaitingMessages rejects storing the messages of a blocked actor while a node has a build that would refuse its task's store.
// Error: fault.UnsupportedVersion.
func KnowWaitingMessages(t *placement.Table) error {
	return know(t, versionOfProtection, "the messages of blocked actors wait in the store when every node has a build that knows them")
}

// KnowProtobufRequests rejects forwarding requests as Protobuf while a node has a build that decodes only their JSON.
// Error: fault.UnsupportedVersion.
func KnowProtobufRequests(t *placement.Table) error {
	return know(t, versionOfProtection, "requests are forwarded as Protobuf when every node has a build that decodes them")
}

func know(t *placement.Table, version uint32, when string) error {
	if err, ok := errors.AsType[*fault.Error](readByNodes(t, Command{&diskv1.MetadataCommand{Version: version}})); ok {
		return fault.New(fault.UnsupportedVersion, "%s: %s", when, err.Message).
			WithHint("finish the upgrade of all nodes, then try again")
	}
	return withinHold(t, version)
}

// readByAll is the newest version that the metadata log of a joinable cluster may hold.
func readByAll(t *placement.Table) uint32 {
	if t.HeldAt != 0 {
		return min(oldestBuild(t), t.HeldAt)
	}
	return oldestBuild(t)
}

// oldestBuild is the lowest Newest among the nodes of a joinable cluster that it has not given up.
func oldestBuild(t *placement.Table) uint32 {
	version := uint32(Newest)
	for _, m := range t.Members {
		if m.Newest < version && !givenUp(t, m, Command{}) {
			version = m.Newest
		}
	}
	return max(version, versionOfSeveral)
}

// KnowDatabaseTypes rejects SQL's types and plans that follow a source database, while a node has a build that would misread them.
// Error: fault.UnsupportedVersion.
func KnowDatabaseTypes(t *placement.Table) error {
	return know(t, versionOfProtection, "this statement works when every node has a build with the types of databases")
}

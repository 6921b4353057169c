package meta

import (
	"errors"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Newest is the newest version of a command that this build reads: what it says of itself when it registers.
const Newest = versionOfOperations

// Readable refuses a command that a member would not understand, which would end its replica of the metadata log. A member
// that says nothing of its build is taken to read what a single member writes. One that is away does not count where the cluster
// has given it up, or does so by this command: it would block every later feature for ever. Error: fault.UnsupportedVersion.
func Readable(t *placement.Table, c Command) error {
	if v := c.stored.Version; v >= versionOfTransactions && v <= Newest && len(t.Members) == 1 {
		return nil // a single member writes it too, and is who asks
	}
	for _, m := range t.MembersByID() {
		newest := m.Newest
		if r := c.stored.GetRegisterMember(); record.MemberID(r.GetMemberId()) == m.ID {
			newest = r.GetNewest() // it has another build now
		}
		newest = max(newest, versionOfSeveral-1)
		if c.stored.Version > newest && !givenUp(t, m, c) {
			return fault.New(fault.UnsupportedVersion, "this needs version %d of the metadata, and member %d reads up to %d",
				c.stored.Version, m.ID, newest).
				WithHint("start every member with the newest build, then ask again")
		}
	}
	return nil
}

func givenUp(t *placement.Table, m *placement.Member, c Command) bool {
	set := c.stored.GetSetMemberState()
	named := record.MemberID(set.GetMemberId()) == m.ID && placement.State(set.GetState()) >= placement.StateLeaving
	return m.Away && (named || m.State == placement.StateLeaving || t.Abandoned(m.ID))
}

// KnowOperations refuses states of members, the balancer and recoveries while a member has a build without them. Error:
// fault.UnsupportedVersion.
func KnowOperations(t *placement.Table) error {
	return know(t, versionOfOperations, "this works when every member has a build that knows it")
}

// Upgrading reports whether a member lacks the commands of the balancer, or members that are there run different builds.
func Upgrading(t *placement.Table) bool {
	versions := map[uint32]bool{}
	for _, m := range t.Members {
		if !m.Away {
			versions[m.Newest] = true
		}
	}
	return len(versions) > 1 || KnowOperations(t) != nil
}

// KnowTransactions refuses to begin with transactions while a member has a build without them. Error:
// fault.UnsupportedVersion.
func KnowTransactions(t *placement.Table) error {
	return Readable(t, Command{&diskv1.MetadataCommand{Version: versionOfTransactions}})
}

// KnowStreams refuses to begin with streams and queues while a member has a build without them. Error: fault.UnsupportedVersion.
func KnowStreams(t *placement.Table) error {
	return know(t, versionOfStreams, "streams and queues begin when every member has a build that knows them")
}

// KnowErasure refuses to erase a record while a member has a build that would keep it. Error: fault.UnsupportedVersion.
func KnowErasure(t *placement.Table) error {
	return know(t, versionOfErasure, "records can be erased when every member has a build that does it")
}

// KnowAccess refuses users, rules and quotas while a member has a build without them. Error: fault.UnsupportedVersion.
func KnowAccess(t *placement.Table) error {
	return know(t, versionOfAccess, "users, rules and quotas begin when every member has a build that knows them")
}

// KnowDefinitions refuses definitions while a member has a build without them. Error: fault.UnsupportedVersion.
func KnowDefinitions(t *placement.Table) error {
	return know(t, versionOfDefinitions, "definitions can be stored when every member has a build that knows them")
}

// KnowRevisions refuses a query that a member would compile to another topology. Error: fault.UnsupportedVersion.
func KnowRevisions(t *placement.Table) error {
	return know(t, versionOfRevisions, "a query can have these settings when every member has a build that knows them")
}

func know(t *placement.Table, version uint32, when string) error {
	if err, ok := errors.AsType[*fault.Error](Readable(t, Command{&diskv1.MetadataCommand{Version: version}})); ok {
		return fault.New(fault.UnsupportedVersion, "%s: %s", when, err.Message).
			WithHint("finish the upgrade of all members, then try again")
	}
	return nil
}

// readByAll is the newest version that the log of a cluster may hold, where others can join it.
func readByAll(t *placement.Table) uint32 {
	version := uint32(Newest)
	for _, m := range t.Members {
		if m.Newest < version && !givenUp(t, m, Command{}) {
			version = m.Newest
		}
	}
	return max(version, versionOfSeveral)
}

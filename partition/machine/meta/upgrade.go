package meta

// Holding an upgrade open.
//
// A feature with a new format waits until every node reports that format's version (Readable). So an upgrade finishes by itself
// when the last node has the new build, and the way back closes with the first use of such a feature. A hold keeps the way back
// open: it pins the version of the oldest node, 0.3.0's at the least, and Readable then answers as if that node were still there.
//
//	nodes at 18 18 18 → 19 18 18 → hold, at 18 → 19 19 19, still at 18 → finish → version 19 may be written
//
// The hold is a definition, not a key of the configuration and not a command of its own: releases reject keys and commands that
// they do not know, but store a definition of any kind. So a controller of the earlier release can commit the hold, and nodes that
// go back keep it for the next attempt.

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The kind and the name of the hold's definition.
const (
	upgradeKind = "upgrade"
	holdName    = "hold"
)

// holdBody is the body of that definition. Later builds may add fields, but must keep this one: earlier ones read it.
type holdBody struct {
	Format uint32 `json:"format"`
	// Unconfirmed marks a hold that may have come too late; see BeginHold.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// BeforeHolds is the Newest of 0.3.0, the last release that knows no hold and does not note its version in the data directory.
const BeforeHolds = versionOfWorkers

// releases names the versions that were the Newest of a release.
var releases = map[uint32]string{versionOfDefinitions: "0.2.0", versionOfWorkers: "0.3.0"}

// features names, for operators, what waits for each version after 0.2.0. It is empty for a version without a format.
var features = map[uint32]string{
	versionOfRevisions:     "properties of queries",
	versionOfOperations:    "the balancer, draining and removing nodes, throttles and named listeners",
	versionOfPlans:         "SQL views and the relational planner",
	versionOfGroupKinds:    "the consumer protocol, share groups, group settings and cluster-wide defaults",
	versionOfObjectStorage: "tiered storage and backups",
	versionOfWorkers:       "workers and the list of jobs",
	versionOfHolds:         "",
	versionOfProtection: "encrypted objects, partial backups, the record of losses, the stored backlog of blocked actors, " +
		"schema id validation, overlapping filters, priority groups and advisories of NATS, " +
		"and database types, microseconds and rebuilds in SQL",
	versionOfMirrors: "mirrors",
	versionOfTables:  "Iceberg tables",
}

// FormatName is the release whose Newest is this version, such as "0.3.0". Other builds are like "format 19 (after 0.3.0)".
func FormatName(version uint32) string {
	if name, ok := releases[version]; ok {
		return name
	}
	for earlier := min(version, Newest); earlier > 0; earlier-- {
		if name, ok := releases[earlier]; ok {
			return fmt.Sprintf("format %d (after %s)", version, name)
		}
	}
	return fmt.Sprintf("format %d", version)
}

// Upgrade is how far the upgrade of a cluster is.
type Upgrade struct {
	HeldAt  string            // the FormatName at which it is held open; empty without a hold
	ForNext bool              // the hold is at the format of this build, so it keeps no way back from it
	Behind  []record.MemberID // the nodes whose build is older than another node's, ascending
	Waiting []string          // the features of this build that wait for those nodes, or for the end of the hold
}

// Held reports whether the hold is for this upgrade, and not for the next. self is the node that has called UpgradeOf: a hold at the
// build of a node that is behind is for this upgrade.
func (u Upgrade) Held(self record.MemberID) bool {
	return u.HeldAt != "" && (!u.ForNext || slices.Contains(u.Behind, self))
}

// UpgradeOf describes the upgrade of a cluster. It is zero if all nodes have this build, and there is no hold.
func UpgradeOf(t *placement.Table) (u Upgrade) {
	var newest uint32
	for _, m := range t.Members {
		newest = max(newest, m.Newest)
	}
	// A hold above every node's build is left from an upgrade that has gone back. It holds neither this build nor the next.
	if held := AssuredHold(t); held != 0 && held <= max(newest, Newest) {
		u.HeldAt, u.ForNext = FormatName(held), held >= Newest
	}
	for _, m := range t.MembersByID() {
		if m.Newest < newest && !givenUp(t, m, Command{}) {
			u.Behind = append(u.Behind, m.ID)
		}
	}
	for version := uint32(versionOfDefinitions + 1); version <= Newest; version++ {
		if features[version] != "" && know(t, version, "") != nil {
			u.Waiting = append(u.Waiting, features[version])
		}
	}
	return u
}

// FormatOf is the FormatName of a node's build. A standalone node registers no version, and is the caller.
func FormatOf(m *placement.Member) string {
	if m.Link == "" {
		return FormatName(Newest)
	}
	return FormatName(m.Newest)
}

// HoldUpgrade returns the change that holds the cluster at the version of its oldest node, but at least at that of 0.3.0. It keeps
// a hold that is lower. It is for a node that has not registered its new build yet, so the hold cannot come too late. A standalone node
// registers no version, so the caller passes that of the build that last ran in its directory.
//
// Here and in FinishUpgrade there is a change even if the table needs none: the controller then detects an outdated table.
func HoldUpgrade(t *placement.Table, standalone uint32) []definition.Change {
	return planHold(t, standalone, false)
}

// BeginHold is HoldUpgrade for a running node. The last old node may register its new build before the change is committed, and newer
// formats are then free for a moment. So the hold is stored as unconfirmed, and ConfirmHold must follow.
func BeginHold(t *placement.Table) []definition.Change { return planHold(t, Newest, t.Joinable()) }

func planHold(t *placement.Table, standalone uint32, unconfirmed bool) []definition.Change {
	version := standalone
	if t.Joinable() {
		version = oldestBuild(t)
	}
	// A lower hold could not be kept: nodes of 0.3.0 would ignore it. It would also stop repairs and backups.
	version = max(version, BeforeHolds)
	stored, held := t.Definition(upgradeKind, holdName)
	confirmsStored := !unconfirmed && isUnconfirmed(t) && heldAt(t) == version
	if held && heldAt(t) <= version && !confirmsStored {
		return storeHold(t, stored.Body)
	}
	return storeHold(t, encodeHold(holdBody{version, unconfirmed}))
}

// ConfirmHold returns the change that confirms a hold of BeginHold, at AssuredHold. It is empty for any other table.
func ConfirmHold(t *placement.Table) []definition.Change {
	if !isUnconfirmed(t) {
		return nil
	}
	return storeHold(t, encodeHold(holdBody{Format: AssuredHold(t)}))
}

// ConfirmTimelyHold is ConfirmHold for a caller that answers no operator: it never raises a hold, which would free newer formats.
func ConfirmTimelyHold(t *placement.Table) []definition.Change {
	if AssuredHold(t) != t.HeldAt {
		return nil
	}
	return ConfirmHold(t)
}

// AssuredHold is the version to which a hold is known to keep the way back, or 0 without a hold. An unconfirmed hold was in time if
// an old node is still there. Otherwise it promises no more than the builds that run.
func AssuredHold(t *placement.Table) uint32 {
	if isUnconfirmed(t) {
		return max(t.HeldAt, oldestBuild(t))
	}
	return t.HeldAt
}

func isUnconfirmed(t *placement.Table) bool {
	stored, _ := t.Definition(upgradeKind, holdName)
	var body holdBody
	return json.Unmarshal(stored.Body, &body) == nil && body.Unconfirmed
}

func encodeHold(b holdBody) []byte {
	body, err := json.Marshal(b)
	must(err == nil, "encode hold: %v", err)
	return body
}

func storeHold(t *placement.Table, body []byte) []definition.Change {
	stored, _ := t.Definition(upgradeKind, holdName)
	return []definition.Change{{Definition: definition.Definition{Kind: upgradeKind, Name: holdName, Body: body}, Expect: stored.Version}}
}

// FinishUpgrade returns the change that ends the hold, if there is one.
func FinishUpgrade(t *placement.Table) []definition.Change {
	stored, _ := t.Definition(upgradeKind, holdName)
	return []definition.Change{{Definition: definition.Definition{Kind: upgradeKind, Name: holdName}, Drop: true, Expect: stored.Version}}
}

// heldAt reads the value of placement.Table.HeldAt from the table's definitions.
func heldAt(t *placement.Table) uint32 {
	stored, held := t.Definition(upgradeKind, holdName)
	if !held {
		return 0
	}
	var body holdBody
	if json.Unmarshal(stored.Body, &body) != nil || body.Format < versionOfDefinitions {
		return BeforeHolds // a hold that cannot be read still holds, until the operator ends it
	}
	return body.Format
}

// withinHold rejects a version that a hold keeps back. The message has the remedy, because some protocols drop the hint.
func withinHold(t *placement.Table, version uint32) error {
	if t.HeldAt == 0 || version <= t.HeldAt {
		return nil
	}
	const message = "the upgrade is held open at %s until `millstream cluster upgrade finish`"
	return fault.New(fault.UnsupportedVersion, message, FormatName(t.HeldAt)).
		WithHint("finish it when no node needs to go back to the earlier build, then retry")
}

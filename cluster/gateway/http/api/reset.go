package api

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type resetBody struct {
	To         router.Word        `json:"to"`
	Topic      string             `json:"topic"`
	Partitions []record.Partition `json:"partitions"`
	Execute    bool               `json:"execute"`
}

// move is one partition of a reset. From is -1 where nothing was committed.
type move struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	From      record.Offset    `json:"from"`
	To        record.Offset    `json:"to"`
}

func (c call) resetGroup() error {
	name := c.PathValue("group")
	var body resetBody
	if err := c.Decode(&body, `{"to":"earliest","topic":"orders","execute":false}`); err != nil {
		return err
	}
	committed, store, err := c.resettable(name, body.Topic != "")
	if err != nil {
		return err
	}
	moves, err := c.planReset(name, body, committed)
	if err != nil {
		return err
	}
	if body.Execute {
		if err := store(name, moves); err != nil {
			return err
		}
	}
	return c.JSON(http.StatusOK, map[string]any{"done": body.Execute, "offsets": moves})
}

// planReset returns where a reset moves the offsets of a group or a queue.
func (c call) planReset(name string, body resetBody, committed map[broker.PartitionName]broker.CommitOffset) ([]move, error) {
	to, ok := c.position(string(body.To))
	if !ok {
		return nil, invalid("to=%.60q is not an offset or a time", body.To).
			WithHint(`"earliest", "latest", an offset, "+10" or "-10" (from where the group is), "-1h" or "2026-01-31T12:00:00Z"`)
	}
	target := seek.Target{Position: to}
	if by, err := strconv.ParseInt(string(body.To), 10, 64); err == nil && strings.ContainsAny(string(body.To), "+-") {
		target = seek.Target{Shifts: true, By: by}
	}
	wanted, err := c.toReset(name, body, committed)
	if err != nil {
		return nil, err
	}
	held, err := c.knownExtents(wanted, false)
	if err != nil {
		return nil, err
	}
	atTime, err := c.offsetsAtTime(target.Position, wanted, held)
	if err != nil {
		return nil, err
	}
	logs := make([]seek.Log, len(wanted))
	for i, p := range wanted {
		logs[i] = seek.Log{Topic: p.Topic, Partition: p.Partition, Committed: -1, Start: held[i].start, End: held[i].end, AtTime: atTime[i]}
		if o, ok := committed[p]; ok {
			logs[i].Committed = o.Offset
		}
	}
	var moves []move
	for _, m := range seek.PlanReset(logs, target) {
		moves = append(moves, move(m))
	}
	if len(moves) == 0 {
		return nil, nothingToMove(name)
	}
	return moves, nil
}

func nothingToMove(name string) error {
	return fault.New(fault.GroupIDNotFound, "group %q has no offsets to move", name).WithHint(`name a "topic", and a position in it`)
}

// resettable returns the offsets of a group that is not in use, and the function that stores new ones.
// With mayBeNew the group need not exist.
func (c call) resettable(name string, mayBeNew bool) (map[broker.PartitionName]broker.CommitOffset, func(string, []move) error, error) {
	report, err := c.inspect(name)
	switch {
	case err != nil && (!mayBeNew || !errors.Is(err, fault.GroupIDNotFound)):
		return nil, nil, err
	case report.Members > 0 && !report.Hosted:
		return nil, nil, fault.New(fault.NonEmptyGroup, "group %q has members, which commit offsets of their own", name).
			WithHint("stop its members first")
	case isShare(report):
		starts, err := c.startOffsets(name)
		return starts, c.setStartOffsets, err
	}
	committed, err := c.committed(name)
	for _, o := range committed {
		if o.Generation > 0 {
			return nil, nil, broker.OffsetsOfState(name)
		}
	}
	if err == nil {
		err = c.checkNoState(name)
	}
	return committed, c.commit, err
}

// checkNoState refuses to change the offsets of an application or a job with changelogs.
func (c call) checkNoState(name string) error {
	changelogs := slices.DeleteFunc(slices.Clone(c.Port.Topics(c.Who)), func(t broker.Topic) bool { return !seek.IsChangelogOf(t.Name, name) })
	if len(changelogs) == 0 {
		return nil
	}
	groups, _ := c.groups() // without them, more topics count as its own
	var others []string
	for _, g := range groups {
		if strings.HasPrefix(g.Name, name+"-") {
			if ofTasks, _ := c.isOfTasks(g.Name); ofTasks {
				others = append(others, g.Name)
			}
		}
	}
	if !slices.ContainsFunc(changelogs, func(t broker.Topic) bool { return seek.IsChangelogOf(t.Name, name, others...) }) {
		return nil
	}
	ofTasks, err := c.isOfTasks(name)
	if ofTasks {
		return broker.OffsetsOfState(name)
	}
	return err
}

// isOfTasks reports whether stream tasks have committed offsets of a group.
func (c call) isOfTasks(group string) (bool, error) {
	committed, err := c.committed(group)
	for _, o := range committed {
		if seek.CommittedByTask(o.Metadata) {
			return true, nil
		}
	}
	return false, err
}

// toReset returns the partitions of the named topic, or else those with a committed offset.
func (c call) toReset(name string, body resetBody, committed map[broker.PartitionName]broker.CommitOffset) ([]broker.PartitionName, error) {
	wanted := slices.DeleteFunc(ascending(committed), func(p broker.PartitionName) bool { return !c.has(p) })
	if body.Topic == "" && len(body.Partitions) > 0 {
		return nil, invalid("partitions are named, and no topic").WithHint(`add "topic"`)
	}
	if body.Topic != "" {
		t, err := c.topic(body.Topic)
		if err != nil {
			return nil, err
		}
		named := map[record.Partition]bool{}
		for _, n := range body.Partitions {
			if n < 0 || int(n) >= len(t.Partitions) {
				return nil, noPartition(t, int(n))
			}
			named[n] = true
		}
		wanted = slices.DeleteFunc(partitionsOf(t), func(p broker.PartitionName) bool { return len(named) > 0 && !named[p.Partition] })
	}
	if len(wanted) == 0 {
		return nil, nothingToMove(name)
	}
	// Authorize first, or the commit could succeed for some topics and be denied for others.
	err := c.Port.Authorize(c.Who, access.Read, access.Resource{Kind: access.Group, Name: name})
	for i := 0; err == nil && i < len(wanted); i++ {
		if i == 0 || wanted[i].Topic != wanted[i-1].Topic {
			err = c.Port.Authorize(c.Who, access.Read, topicNamed(wanted[i].Topic))
		}
	}
	return wanted, err
}

// commit fails at the coordinator if a member has joined the group meanwhile.
func (c call) commit(name string, moves []move) error {
	commit := broker.CommitGroup{Who: c.Who, Group: name, Generation: group.NoGeneration, Deadline: c.by()}
	for _, m := range moves {
		commit.Offsets = append(commit.Offsets,
			broker.CommitOffset{Topic: m.Topic, Partition: m.Partition, Offset: m.To, LeaderEpoch: record.NoEpoch})
	}
	refusals, err := broker.Await(c.Context(), func(done func([]error)) { c.Port.CommitGroup(commit, done) })
	return cmp.Or(err, cmp.Or(refusals...))
}

package redis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/topology/connect"
)

// Redis does not tell who has acknowledged an entry. So before it acknowledges any, a task leaves a mark in the group: a consumer that
// reads nothing, and whose name has the task's durable source offset. Unlike a key, it goes with the group.
//
// If a task starts at source offset 2.50 and finds its mark at 2.80, the cluster has gone back to an older snapshot, and lacks 30 entries.
// The mark also has one of them, so it shows when an operator has moved the group back.

// markForm follows markPrefix: the task, its source offset, and an entry. It is a stored format.
// Redis lists a task's marks oldest first.
const markForm = "%d:%010d.%016d:%s"

const anyMark = "acknowledged:"

// markPrefix differs between the connectors that share a group.
func (s *source) markPrefix() string {
	return fmt.Sprintf(anyMark+"%.6x:", sha256.Sum256([]byte(s.task.ClusterID+" "+s.task.Connector)))
}

// checkMarks fails if this task, or a removed one in its share, has acknowledged entries that the cluster does not have.
func (s *source) checkMarks(ctx context.Context, from connect.Resume, stream string, consumers []string) error {
	var skips []string
	for _, name := range consumers {
		var task int
		var at connect.Mark
		var id string
		if _, err := fmt.Sscanf(name, s.markPrefix()+markForm, &task, &at[0], &at[1], &id); err != nil {
			continue
		}
		stored, known := from.Positions[consumerPrefix+strconv.Itoa(task)]
		switch {
		case at.Compare(stored.At) <= 0:
			if task == s.task.Number {
				s.marks[stream] = append(s.marks[stream], name)
			}
			continue
		case s.isRewound(ctx, stream, id): // also for another task, which cannot tell once this one has read on
		case task%s.task.Count != s.task.Number:
			continue
		case !known && s.task.Config["group"] != "":
			s.task.Logger.Warn("group was read by a task that has no offset", "stream", stream, "group", s.group)
			s.losses.Add(s.task.Now(), "mark", "the connector has read its group before, but has no offset of that. That is right if it was "+
				"reset or recreated. After a start from an older snapshot, entries are missing: "+s.RewindAdvice())
		default:
			skips = append(skips, fmt.Sprintf("`XGROUP DELCONSUMER %q %q %s`", stream, s.group, name))
			continue
		}
		if _, err := s.do(ctx, cmd("XGROUP", "DELCONSUMER", stream, s.group, name)); err != nil {
			return err
		}
	}
	if skips == nil {
		return nil
	}
	return fmt.Errorf("the connector has acknowledged entries that this cluster does not have, as after a start from an older snapshot: "+
		"stop it and the group's other readers, %s, and resume it. To skip them instead, run %s", s.RewindAdvice(), strings.Join(skips, " and "))
}

// isRewound reports whether the group is known to deliver an entry again.
func (s *source) isRewound(ctx context.Context, stream, id string) bool {
	last := s.lastDelivered(ctx, stream)
	return last != "" && compareIDs(last, id) < 0
}

// lastDelivered returns the group's position, or "" if the server does not report it.
func (s *source) lastDelivered(ctx context.Context, stream string) string {
	last, _ := redigo.String(s.groupField(ctx, stream, "last-delivered-id"), nil)
	return last
}

// groupField returns a field of XINFO GROUPS, or nil.
func (s *source) groupField(ctx context.Context, stream, key string) any {
	groups, _ := s.do(ctx, cmd("XINFO", "GROUPS", stream))
	for _, g := range list(groups) {
		if name, _ := redigo.String(field(g, "name"), nil); name == s.group {
			return field(g, key)
		}
	}
	return nil
}

// moveMark must precede the acknowledgement of a stream's entries, of which id is the last. It deletes first, so that marks cannot pile up
// without the permission for that. A crash in between leaves the newest of them.
func (s *source) moveMark(ctx context.Context, stream string, at connect.Mark, id any) (err error) {
	for err == nil && len(s.marks[stream]) > 1 {
		if _, err = s.do(ctx, cmd("XGROUP", "DELCONSUMER", stream, s.group, s.marks[stream][0])); err == nil {
			s.marks[stream] = s.marks[stream][1:]
		}
	}
	if name := s.markPrefix() + fmt.Sprintf(markForm, s.task.Number, at[0], at[1], id); err == nil {
		if _, err = s.do(ctx, cmd("XGROUP", "CREATECONSUMER", stream, s.group, name)); err == nil {
			s.marks[stream] = append(s.marks[stream], name)
		}
	}
	if why := code(err); why != "" { // an ACL, a proxy or a full memory may still allow XACK
		s.losses.Add(s.task.Now(), "unmarked", "the connector cannot note in Redis what it has read ("+why+"), so it would miss entries after "+
			"a start from an older snapshot: allow its user XGROUP CREATECONSUMER and XGROUP DELCONSUMER, and restart it")
		return nil
	}
	return err
}

// compareIDs orders entry IDs, which are two decimal numbers without leading zeros.
func compareIDs(a, b string) int {
	timeA, _, _ := strings.Cut(a, "-")
	timeB, _, _ := strings.Cut(b, "-")
	return cmp.Or(len(timeA)-len(timeB), strings.Compare(timeA, timeB), len(a)-len(b), strings.Compare(a, b))
}

package redis

// A group may be ahead of the cluster without a mark of this connector: a restored cluster has another ID, and 0.3.0 leaves no marks. So
// a task then looks for the newest entry that the cluster has. Without offsets there is none; otherwise the topic's last records name it.
// If that is 100-0, and the group has delivered 200-0, which is not pending, then the entries in between will never come.
//
// An operator or another reader may have advanced the group on purpose, so this is only a warning. A source offset keeps it over restarts.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	beforeAll   = "0-0"
	tailTimeout = 10 * time.Second
	// defaultRetention is how old an entry must be to count as expired if the topic shows no record.
	defaultRetention = 7 * 24 * time.Hour
	// maxHoles limits the entries that are fetched to count them.
	maxHoles = 500
	// skippedWhere has a task and a stream. skippedNote has the newest stored entry, the group's position, and the time of the warning
	// in Unix seconds, or 0 after a rewind. They are a stored format.
	skippedWhere = "skipped:%d:%s"
	skippedNote  = "%s %s %d"
)

// SetTail implements history.TailReader.
func (s *source) SetTail(tail history.Tail) { s.tail = tail }

// checkGroup must precede the task's first read, and checkMarks, which deletes marks.
func (s *source) checkGroup(ctx context.Context, from connect.Resume, stream string) error {
	var (
		after, upTo string
		since       int64
	)
	where, last := fmt.Sprintf(skippedWhere, s.task.Number, stream), s.lastDelivered(ctx, stream)
	stored := from.Positions[where].Note
	_, _ = fmt.Sscanf(stored, skippedNote, &after, &upTo, &since) // there usually is none
	switch {
	case last == "":
		s.losses.Add(s.task.Now(), "unchecked", "the connector cannot check whether its group has passed entries that the topic lacks, "+
			"as after a restore: allow its user XINFO GROUPS, and restart it")
	case last == upTo:
	case upTo != "" && compareIDs(last, upTo) < 0:
		upTo, since = last, 0
	case last != beforeAll:
		if id, err := s.skippedAfter(ctx, from, stream, last); err != nil {
			return err
		} else if id != "" {
			after, upTo, since = id, last, s.task.Now().Unix()
			s.task.Logger.Warn("group is ahead of the connector", "stream", stream, "group", s.group, "from", after, "to", upTo)
		}
	}
	if note := fmt.Sprintf(skippedNote, after, upTo, since); upTo != "" && note != stored {
		s.joined = append(s.joined, connect.Record{Position: connect.Position{Where: where, At: s.at, Note: note}})
	}
	if since != 0 {
		s.losses.Add(time.Unix(since, 0), where, fmt.Sprintf("the group had passed entries up to %s of which the connector has no record, "+
			"as after a restore or a start from an older copy: unless they were filtered out, have expired or were for another reader, "+
			"stop the connector, run "+
			"`XGROUP SETID %q %q %s` in Redis, and resume it", upTo, stream, s.group, after))
	}
	return nil
}

// skippedAfter returns the entry after which the group has passed entries that the cluster lacks, or "".
func (s *source) skippedAfter(ctx context.Context, from connect.Resume, stream, last string) (string, error) {
	consumers, err := s.consumers(ctx, stream)
	has := func(prefix string) bool {
		return slices.ContainsFunc(consumers, func(name string) bool { return strings.HasPrefix(name, prefix) })
	}
	if err != nil || has(s.markPrefix()) {
		return "", err
	}
	tasks := taskOffsets(from)
	after, stored, latest := beforeAll, s.readTail(ctx, tasks), s.task.Config["start"] == "latest"
	foreign := has(anyMark) && (len(tasks) == 0 || s.task.Config["group"] == "")
	switch {
	case stored != nil && stored.newest[stream] != "":
		after = stored.newest[stream]
	case foreign, len(tasks) == 0 && !latest:
	case stored == nil && len(tasks) > 0, !has(consumerPrefix), latest && !s.hasAdvanced(ctx, from, stream, last):
		return "", nil
	}
	if compareIDs(last, after) <= 0 || s.arePending(ctx, stream, after, last) || !foreign && s.isExplained(ctx, stream, after, last) {
		return "", nil
	}
	if consumers, err = s.consumers(ctx, stream); err != nil || has(s.markPrefix()) { // another task has acknowledged them just now
		return "", err
	}
	return after, nil
}

// arePending reports whether the first and the last entry in (after, last] will be delivered again.
func (s *source) arePending(ctx context.Context, stream, after, last string) bool {
	first, _ := s.do(ctx, cmd("XRANGE", stream, "("+after, last, "COUNT", 1))
	for _, e := range append(entries(first), entry{id: last}) {
		if pending, _ := s.do(ctx, cmd("XPENDING", stream, s.group, e.id, e.id, 1)); len(list(pending)) == 0 {
			return false
		}
	}
	return true
}

func taskOffsets(from connect.Resume) (tasks []connect.Position) {
	for where, p := range from.Positions {
		if strings.HasPrefix(where, consumerPrefix) {
			tasks = append(tasks, connect.Position{Where: where, At: p.At})
		}
	}
	return tasks
}

// storedEntries is what the topic's last records show. A hole among them may be a filtered or expired record.
type storedEntries struct {
	newest   map[string]string // by stream
	unproven map[string]bool   // streams that some task does not reach from its offset without a hole
	trailing int               // the holes after the tasks' last records
	horizon  string            // entries before it may be in records that are too old to be seen
}

// readTail returns nil if the task has no offsets, or cannot read the topic.
func (s *source) readTail(ctx context.Context, tasks []connect.Position) *storedEntries {
	if s.tail == nil || len(tasks) == 0 {
		return s.stored
	}
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	stored, seen := &storedEntries{newest: map[string]string{}, unproven: map[string]bool{}}, map[connect.Position]entryID{}
	err := s.tail(ctx, func(p connect.Position, headers []record.Header) {
		e := entryID{header(headers, "redis.stream"), header(headers, "redis.id")}
		if seen[p] = e; compareIDs(e.id, stored.newest[e.stream]) > 0 {
			stored.newest[e.stream] = e.id
		}
	})
	if s.tail = nil; err != nil {
		s.losses.Add(s.task.Now(), "tail", fmt.Sprintf("the connector could not compare its group with its topic (%v). "+
			"After a start from an older copy, entries are missing: %s", err, s.RewindAdvice()))
		return nil
	}
	for _, p := range tasks {
		stored.walkBack(p, seen, s.streams)
	}
	if stored.horizon == "" {
		stored.horizon = fmt.Sprint(s.task.Now().Add(-defaultRetention).UnixMilli(), "-0")
	}
	s.stored = stored
	return stored
}

// walkBack follows a task's last run from its offset, over the trailing holes, to the next hole.
func (e *storedEntries) walkBack(p connect.Position, seen map[connect.Position]entryID, streams []string) {
	holes, oldest, reached := 0, "", map[string]bool{}
	for ; p.At[1] > 0 && seen[p].id == "" && holes < maxHoles; p.At[1]-- {
		holes++
	}
	for ; seen[p].id != ""; p.At[1]-- {
		oldest, reached[seen[p].stream] = seen[p].id, true
	}
	if e.trailing += holes; compareIDs(oldest, e.horizon) > 0 {
		e.horizon = oldest
	}
	for _, stream := range streams {
		if holes > 0 || !reached[stream] && p.At != (connect.Mark{1}) {
			e.unproven[stream] = true
		}
	}
}

// isExplained reports whether the entries in (after, last] are too old to be seen, or exactly fill the trailing holes.
func (s *source) isExplained(ctx context.Context, stream, after, last string) bool {
	if s.stored == nil || !s.stored.unproven[stream] {
		return false
	}
	if compareIDs(last, s.stored.horizon) <= 0 {
		return true
	}
	passed, _ := s.do(ctx, cmd("XRANGE", stream, "("+after, last, "COUNT", min(s.stored.trailing, maxHoles)+1))
	return s.stored.trailing > 0 && len(list(passed)) == s.stored.trailing
}

// hasAdvanced reports whether a group that began at its stream's end has delivered entries, unless to another task just now.
func (s *source) hasAdvanced(ctx context.Context, from connect.Resume, stream, last string) bool {
	pending, _ := s.do(ctx, cmd("XPENDING", stream, s.group, last, last, 1))
	if idleMs, ok := element(element(pending, 0), 2).(int64); ok && s.task.Count > 1 && idleMs < tailTimeout.Milliseconds() {
		return false
	}
	read, _ := s.groupField(ctx, stream, "entries-read").(int64) // since Redis 7
	return read > 0 || s.task.Count == 1 && from.Positions["joined:"+stream].Note != s.group && len(taskOffsets(from)) == 0
}

func header(all []record.Header, key string) string {
	if i := slices.IndexFunc(all, func(h record.Header) bool { return h.Key == key }); i >= 0 {
		return string(all[i].Value)
	}
	return ""
}

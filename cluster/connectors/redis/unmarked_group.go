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
	case last == "", last == upTo:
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
			"as after a restore or a start from an older copy: unless they were for another reader, stop the connector, run "+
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
	after := s.newestStored(ctx, tasks)[stream]
	switch {
	case after != "":
	case len(tasks) == 0 && s.task.Config["start"] != "latest", has(anyMark) && (len(tasks) == 0 || s.task.Config["group"] == ""):
		after = beforeAll
	default:
		return "", nil
	}
	if compareIDs(last, after) <= 0 || s.arePending(ctx, stream, after, last) {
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

// newestStored returns the newest entry of each stream for which the topic's last records prove it. They do if they reach without a hole
// from each task's offset back to an entry of the stream, or to the task's very first record. A hole may be a filtered or expired record.
func (s *source) newestStored(ctx context.Context, tasks []connect.Position) map[string]string {
	if s.tail == nil || len(tasks) == 0 {
		return s.newest
	}
	ctx, cancel := context.WithTimeout(ctx, tailTimeout)
	defer cancel()
	newest, streamAt := map[string]string{}, map[connect.Position]string{}
	err := s.tail(ctx, func(p connect.Position, headers []record.Header) {
		stream, id := header(headers, "redis.stream"), header(headers, "redis.id")
		if streamAt[p] = stream; compareIDs(id, newest[stream]) > 0 {
			newest[stream] = id
		}
	})
	if s.tail = nil; err != nil {
		s.losses.Add(s.task.Now(), "tail", fmt.Sprintf("the connector could not compare its group with its topic (%v). "+
			"After a start from an older copy, entries are missing: %s", err, s.RewindAdvice()))
		return nil
	}
	for _, p := range tasks {
		reached := map[string]bool{}
		for ; streamAt[p] != ""; p.At[1]-- {
			reached[streamAt[p]] = true
		}
		for stream := range newest {
			if !reached[stream] && p.At != (connect.Mark{1}) {
				delete(newest, stream)
			}
		}
	}
	s.newest = newest
	return newest
}

func header(all []record.Header, key string) string {
	if i := slices.IndexFunc(all, func(h record.Header) bool { return h.Key == key }); i >= 0 {
		return string(all[i].Value)
	}
	return ""
}

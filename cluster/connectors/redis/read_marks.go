package redis

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/topology/connect"
)

// The only reader of a group notes, in its source offset, the last entry that it has read of each stream. It acknowledges an entry only
// when that note is durable. So if the note has 5-0, and 6-0 is delivered but not pending, the cluster has gone back to an older snapshot.

// maxNoteBytes is room for some dozens of streams. With more, nothing is noted.
const maxNoteBytes = 2048

// resumeMarks fails if the group has passed entries that the source has not stored.
func (s *source) resumeMarks(ctx context.Context, from connect.Resume) error {
	note := from.Positions[s.name].Note
	if s.task.Count > 1 || s.task.Config["group"] != "" {
		if note != "" { // other readers will outdate it
			s.joined = append(s.joined, connect.Record{Position: connect.Position{Where: s.name, At: s.at}})
		}
		return nil
	}
	var stored map[string]string
	_ = json.Unmarshal([]byte(note), &stored) // 0.3.0 writes none, and a user may remove it
	s.marks = map[string]string{}
	for _, stream := range s.streams {
		mark := stored[stream]
		if mark == "" {
			continue
		}
		s.marks[stream] = mark
		if passed, err := s.passed(ctx, stream, mark); err != nil && code(err) != "NOPERM" {
			return fmt.Errorf("check group %q of stream %q: %w", s.group, stream, err)
		} else if passed {
			return fmt.Errorf("the group has passed entries that this cluster has not stored, as after a start from an older snapshot: "+
				"run `XGROUP SETID %q %s %s` in Redis; to skip them instead, remove the note with `millstream connect offsets %s --set FILE`",
				stream, s.group, mark, s.task.Connector)
		}
	}
	return nil
}

// passed reports whether the first delivered entry after mark is no longer pending. If all are deleted, it asks for the last.
func (s *source) passed(ctx context.Context, stream, mark string) (bool, error) {
	groups, err := s.do(ctx, cmd("XINFO", "GROUPS", stream))
	for _, g := range list(groups) {
		name, _ := redigo.String(field(g, "name"), nil)
		id, _ := redigo.String(field(g, "last-delivered-id"), nil)
		if name != s.group || compareIDs(id, mark) <= 0 {
			continue
		}
		next, err := s.do(ctx, cmd("XRANGE", stream, "("+mark, id, "COUNT", 1))
		if err != nil {
			return false, err
		}
		if found := entries(next); len(found) > 0 {
			id = found[0].id
		}
		pending, err := s.do(ctx, cmd("XPENDING", stream, s.group, id, id, 1))
		return err == nil && len(list(pending)) == 0, err
	}
	return false, err
}

// noter returns what moves the mark of a stream to each entry of one reply, and gives its note. A pending entry starts no mark, since later
// ones may be acknowledged.
func (s *source) noter(stream string) func(id string) string {
	others := maps.Clone(s.marks)
	delete(others, stream)
	object, _ := json.Marshal(others) // text cannot fail
	name, _ := json.Marshal(stream)
	if s.marks == nil || len(object)+len(name) > maxNoteBytes {
		return func(string) string { return "" }
	}
	head, tail := "{"+string(name)+`:"`, `"}`
	if len(others) > 0 {
		tail = `",` + string(object[1:])
	}
	return func(id string) string {
		if fresh := len(s.scans) == 0; fresh || s.marks[stream] != "" && compareIDs(id, s.marks[stream]) > 0 {
			s.marks[stream] = id
		}
		return head + s.marks[stream] + tail
	}
}

// compareIDs orders entry IDs, which are two decimal numbers without leading zeros.
func compareIDs(a, b string) int {
	timeA, _, _ := strings.Cut(a, "-")
	timeB, _, _ := strings.Cut(b, "-")
	return cmp.Or(len(timeA)-len(timeB), strings.Compare(timeA, timeB), len(a)-len(b), strings.Compare(a, b))
}

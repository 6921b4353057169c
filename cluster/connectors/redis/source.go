package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

// consumerPrefix followed by a task's number is the task's consumer name.
const consumerPrefix = "task-"

// Source returns the plugin redis-source, which reads Redis streams as a consumer group.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "redis-source", Doc: "Reads Redis streams as a consumer group.", KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "streams", Type: connect.List, Required: true, Doc: "the keys of the streams"},
			connect.Key{Name: "topic", Required: true, Doc: "the destination topic"},
			connect.Key{Name: "group", Doc: "the consumer group; connect-NAME if not set"},
			connect.Key{Name: "start", Default: "earliest", Choices: []string{"earliest", "latest"}, Doc: "where a new group begins"},
			connect.Key{Name: "key.field", Doc: "the field that is the key"},
			connect.Key{Name: "value.field", Doc: "the field that is the value, with the others as headers; not set: all fields as JSON"},
			connect.Key{Name: "batch.size", Type: connect.Int, Default: "500", Min: 1, Max: 100_000, Doc: "entries of a stream in one reply"},
			connect.Key{
				Name: "claim.idle.ms", Type: connect.Duration, Default: "60000", Min: 100,
				Doc: "read an entry again that was delivered and not acknowledged for this long",
			},
			messages.PayloadKey(),
		),
		Validate: func(c connect.Config) []connect.Problem {
			if len(c.List("streams")) == 0 {
				return connect.Problemf("streams", "names no stream")
			}
			_, problems := server(c)
			return problems
		},
		Check:  checkStreams,
		Tasks:  func(_ connect.Config, limit int) int { return limit },
		Writes: func(c connect.Config) []string { return []string{c["topic"]} },
		Forget: forget,
		CheckOffset: func(_ connect.Config, was, _ connect.Position) error {
			return history.CheckRemote(was, "run `XGROUP SETID STREAM GROUP ID` in Redis, with the redis.id header of the last record to keep")
		},
		Source: func(t connect.Task) connect.Source {
			return &source{task: t, group: group(t), name: consumerPrefix + strconv.Itoa(t.Number), marks: map[string][]string{}}
		},
	}
}

func group(t connect.Task) string {
	if name := t.Config["group"]; name != "" {
		return name
	}
	return "connect-" + t.Connector
}

func checkStreams(ctx context.Context, t connect.Task) []connect.Problem {
	return check(ctx, t, func(c *connection) []connect.Problem {
		for _, stream := range t.Config.List("streams") {
			if _, err := c.do(ctx, cmd("XLEN", stream)); err != nil {
				return connect.Problemf("streams", "%q cannot be read as a stream: %v", stream, err)
			}
		}
		return nil
	})
}

// forget keeps a group that the settings name, since other consumers may belong to it.
func forget(ctx context.Context, t connect.Task) error {
	if t.Config["group"] != "" {
		return nil
	}
	var c connection
	defer func() { _ = c.Close() }()
	if err := c.open(ctx, t); err != nil {
		return err
	}
	for _, stream := range t.Config.List("streams") {
		_, err := c.do(ctx, cmd("XGROUP", "DESTROY", stream, group(t)))
		if err != nil && code(err) != "WRONGTYPE" && !strings.Contains(err.Error(), "requires the key to exist") {
			return err
		}
	}
	return nil
}

type source struct {
	connection
	task        connect.Task
	group, name string
	streams     []string

	joined  []connect.Record // source offsets to return first
	scans   []scan           // run before new entries are read
	claimed time.Time
	marks   map[string][]string // this task's, by stream, oldest first; see moveMark
	tail    history.Tail        // nil once it is read
	stored  *storedEntries      // see readTail

	at      connect.Mark // {task attempt, entries read in it}
	unacked []entryID    // the newest of those entries
	missed  int64
	losses  messages.Losses // that a remedy ends, or that the next attempt finds again
	deleted messages.Losses // of entries that are gone
}

// scan iterates over old entries: those pending for a consumer, the idle entries of all consumers (no consumer), or all entries
// in a preview.
type scan struct{ stream, consumer, cursor string }

type entryID struct{ stream, id string }

func (s *source) Open(ctx context.Context, from connect.Resume) error {
	if err := s.open(ctx, s.task); err != nil {
		return err
	}
	s.streams = slices.Compact(slices.Sorted(slices.Values(s.task.Config.List("streams"))))
	s.at, s.claimed = connect.Mark{messages.NewLogs(from).NewGeneration(s.name)}, s.task.Now()
	for _, stream := range s.streams {
		if s.task.Preview {
			s.scans = append(s.scans, scan{stream: stream, cursor: "0"})
		} else if err := s.join(ctx, from, stream); err != nil {
			return fmt.Errorf("join group %q of stream %q: %w", s.group, stream, err)
		}
	}
	return nil
}

// RewindAdvice implements history.Rewinder.
func (s *source) RewindAdvice() string {
	return fmt.Sprintf("for each stream run `XGROUP SETID STREAM %s ID` in Redis, with an ID from before the loss, or 0 for all", s.group)
}

// start returns where the group starts if it does not exist. Only the first group may start at the end: Redis can lose a group,
// and the entries added since are unread. So a source offset records that the group has existed.
func (s *source) start(from connect.Resume, stream string) string {
	where := "joined:" + stream
	if s.task.Config["start"] != "latest" || from.Positions[where].Note == s.group {
		return "0"
	}
	if s.task.Number == 0 {
		s.joined = append(s.joined, connect.Record{Position: connect.Position{Where: where, At: s.at, Note: s.group}})
	}
	return "$"
}

// join schedules reading the pending entries of this task, and its share of those of removed tasks.
func (s *source) join(ctx context.Context, from connect.Resume, stream string) error {
	start := s.start(from, stream)
	if _, err := s.do(ctx, cmd("XGROUP", "CREATE", stream, s.group, start, "MKSTREAM")); err != nil && code(err) != "BUSYGROUP" {
		return err
	}
	if s.task.Number == 0 {
		s.miss(stream, s.trimmedUnread(ctx, stream))
	}
	if err := s.checkGroup(ctx, from, stream); err != nil {
		return err
	}
	consumers, err := s.consumers(ctx, stream)
	if err != nil {
		return err
	}
	for _, name := range consumers {
		number, ours := strings.CutPrefix(name, consumerPrefix)
		if n, err := strconv.Atoi(number); ours && err == nil && n%s.task.Count == s.task.Number {
			s.scans = append(s.scans, scan{stream, name, "0"})
		}
	}
	return s.checkMarks(ctx, from, stream, consumers)
}

func (s *source) consumers(ctx context.Context, stream string) (names []string, _ error) {
	all, err := redigo.Values(s.do(ctx, cmd("XINFO", "CONSUMERS", stream, s.group)))
	for _, consumer := range all {
		name, _ := redigo.String(element(consumer, 1), nil)
		names = append(names, name)
	}
	return names, err
}

// trimmedUnread returns how many entries were trimmed before they were delivered to the group. It is 0 if the server does not
// report that: before Redis 7, without the permission, or for a group that has read nothing.
func (s *source) trimmedUnread(ctx context.Context, stream string) int {
	about, _ := s.do(ctx, cmd("XINFO", "STREAM", stream))
	groups, _ := s.do(ctx, cmd("XINFO", "GROUPS", stream))
	added, _ := field(about, "entries-added").(int64)
	length, _ := field(about, "length").(int64)
	for _, g := range list(groups) {
		name, _ := redigo.String(field(g, "name"), nil)
		if read, told := field(g, "entries-read").(int64); told && name == s.group {
			// Redis 7.0 keeps its count too low after a loss. Nothing new is lost while an entry that was read still exists.
			if kept, _ := s.do(ctx, cmd("XRANGE", stream, "-", field(g, "last-delivered-id"), "COUNT", 1)); len(list(kept)) == 0 {
				return int(max(0, added-length-read))
			}
		}
	}
	return 0
}

// field looks up a name in a reply of alternating names and values. It returns nil if the name is missing.
func field(reply any, name string) any {
	for i := 0; i < len(list(reply)); i += 2 {
		if text, _ := redigo.String(element(reply, i), nil); text == name {
			return element(reply, i+1)
		}
	}
	return nil
}

func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	if s.task.Preview {
		return s.peek(ctx)
	}
	if joined := s.joined; joined != nil {
		s.joined = nil
		return joined, nil
	}
	// A replaced task attempt may take entries after this attempt has scanned for them.
	if now := s.task.Now(); len(s.scans) == 0 && now.Sub(s.claimed) >= s.task.Config.Duration("claim.idle.ms") {
		s.claimed = now
		for _, stream := range s.streams {
			s.scans = append(s.scans, scan{stream: stream, cursor: "0"})
		}
	}
	if len(s.scans) > 0 {
		return s.readOld(ctx)
	}
	args := redigo.Args{"GROUP", s.group, s.name, "COUNT", s.task.Config["batch.size"], "BLOCK", 100, "STREAMS"}.AddFlat(s.streams)
	reply, err := s.do(ctx, cmd("XREADGROUP", append(args, slices.Repeat([]any{">"}, len(s.streams))...)...))
	var records []connect.Record
	for _, one := range list(reply) {
		stream, _ := redigo.String(element(one, 0), nil)
		records = append(records, s.records(stream, entries(element(one, 1)))...)
	}
	return records, err
}

func (s *source) readOld(ctx context.Context) ([]connect.Record, error) {
	at, count := &s.scans[0], s.task.Config["batch.size"]
	var found []entry
	if at.consumer == "" {
		idle := s.task.Config.Duration("claim.idle.ms").Milliseconds()
		reply, err := s.do(ctx, cmd("XAUTOCLAIM", at.stream, s.group, s.name, idle, at.cursor, "COUNT", count))
		if err != nil {
			return nil, err
		}
		found = entries(element(reply, 1))
		at.cursor, _ = redigo.String(element(reply, 0), nil)
		s.miss(at.stream, len(list(element(reply, 2))))
	} else {
		reply, err := s.do(ctx, cmd("XREADGROUP", "GROUP", s.group, at.consumer, "COUNT", count, "STREAMS", at.stream, at.cursor))
		if err != nil {
			return nil, err
		}
		found, at.cursor = entries(element(element(reply, 0), 1)), ""
		if len(found) > 0 {
			at.cursor = found[len(found)-1].id
		}
	}
	records := s.records(at.stream, found)
	if at.cursor == "" || at.cursor == "0-0" {
		s.scans = s.scans[1:]
	}
	return records, nil
}

// peek reads without a group.
func (s *source) peek(ctx context.Context) ([]connect.Record, error) {
	args := redigo.Args{"COUNT", 10, "BLOCK", 100, "STREAMS"}.AddFlat(s.streams)
	for _, at := range s.scans {
		args = append(args, at.cursor)
	}
	reply, err := s.do(ctx, cmd("XREAD", args...))
	var records []connect.Record
	for _, one := range list(reply) {
		stream, _ := redigo.String(element(one, 0), nil)
		found := entries(element(one, 1))
		if i := slices.Index(s.streams, stream); i >= 0 && len(found) > 0 {
			s.scans[i].cursor = found[len(found)-1].id
			records = append(records, s.records(stream, found)...)
		}
	}
	return records, err
}

func (s *source) records(stream string, found []entry) []connect.Record {
	records := make([]connect.Record, len(found))
	deleted := 0
	for i, e := range found {
		if e.fields == nil {
			deleted++ // its record only advances the source offset, so that it is acknowledged with the others
		} else {
			records[i] = e.record(s.task.Config, stream)
		}
		s.at[1]++
		records[i].Position = connect.Position{Where: s.name, At: s.at}
		s.unacked = append(s.unacked, entryID{stream, e.id})
	}
	s.miss(stream, deleted)
	return records
}

func (s *source) miss(stream string, entries int) {
	if entries > 0 {
		s.missed += int64(entries)
		s.task.Logger.Warn("entries were deleted before they were acknowledged", "stream", stream, "records", entries)
		s.deleted.Add(s.task.Now(), stream, fmt.Sprintf("entries of stream %q were deleted before they were stored here "+
			"(missed_records counts them): let the stream keep more", stream))
	}
}

func (s *source) Acked(ctx context.Context, up []connect.Position) error {
	for _, p := range up {
		n := len(s.unacked) - int(s.at[1]-p.At[1])
		if s.task.Preview || p.Where != s.name || p.At[0] != s.at[0] || n <= 0 {
			continue
		}
		ids := map[string][]any{}
		for _, e := range s.unacked[:n] {
			ids[e.stream] = append(ids[e.stream], e.id)
		}
		for stream, all := range ids {
			if err := s.moveMark(ctx, stream, p.At, all[len(all)-1]); err != nil {
				return err
			}
			for some := range slices.Chunk(all, 10_000) {
				if _, err := s.do(ctx, cmd("XACK", append([]any{stream, s.group}, some...)...)); err != nil {
					return err
				}
			}
		}
		s.unacked = slices.Delete(s.unacked, 0, n)
	}
	return nil
}

func (s *source) Figures() map[string]int64 {
	return map[string]int64{"unacknowledged_records": int64(len(s.unacked)), "missed_records": s.missed}
}

// ReportTo implements history.Reporter.
func (s *source) ReportTo(keep func(subject, warning string)) { s.deleted.Keep = keep }

func (s *source) Warnings() []string {
	return append(s.losses.Warnings(s.task.Now()), s.deleted.Warnings(s.task.Now())...)
}

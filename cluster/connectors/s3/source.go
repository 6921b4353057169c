package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// whole is the line number in the source offset after a completely read object.
	whole = 1 << 62
	// maxPlanned bounds the objects that one listing plans to read.
	maxPlanned = 50_000

	topicPlaceholder = "${topic}"
)

// Source returns the plugin s3-source, which reads the objects of s3-sink, and other objects of lines.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "s3-source", Doc: "Reads what s3-sink has written, and other objects of lines.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "topic", Required: true, Doc: "the destination topic; ${topic} in it stands for the topic that a record names"},
			connect.Key{Name: "objects.regex", Doc: "only objects with this pattern somewhere in their names"},
			connect.Key{
				Name: "format", Default: "auto", Choices: []string{"auto", "records", "values"},
				Doc: "whether a line is a record of s3-sink or a value; auto looks at the object's name",
			},
			connect.Key{Name: "poll.interval.ms", Type: connect.Duration, Default: "30000", Min: 10, Doc: "how often the folder is listed"},
			messages.PayloadKey(),
		),
		Validate: func(c connect.Config) []connect.Problem {
			problems := validateBucket(c)
			if _, err := new(pattern.Budget).Compile(c["objects.regex"]); err != nil {
				problems = append(problems, connect.Problem{Key: "objects.regex", Message: err.Error()})
			}
			return problems
		},
		Check: check,
		Tasks: func(_ connect.Config, limit int) int { return limit },
		Writes: func(c connect.Config) []string {
			if strings.Contains(c["topic"], topicPlaceholder) {
				return nil
			}
			return []string{c["topic"]}
		},
		Source: func(t connect.Task) connect.Source { return &source{task: t, blocked: map[string]blocked{}} },
	}
}

// source has one source partition for each chain of the sink, with {first offset of the object, line}, and one for each other
// object, with {generation, line, hash of its ETag}. So an archive of any size has few source offsets, and other objects may
// arrive in any order.
type source struct {
	bucket
	task    connect.Task
	ctx     context.Context // of Open, since an object is read over several calls
	pattern *regexp.Regexp

	logs    messages.Logs
	known   map[string]connect.Mark // the last source offsets that were returned or acknowledged
	touched map[string]bool         // those of this task attempt
	short   map[string]bool         // chains that ended before their source offsets in the last listing
	listed  time.Time
	planned []planned
	object  *object // of planned[0]

	blocked map[string]blocked // by source partition
	round   uint64             // counts listings; one that maxPlanned has cut continues in the same round
	cut     bool
	losses  messages.Losses
}

// planned is an object that has lines after source offset.
type planned struct {
	name, etag string
	size       int64
	position   connect.Position
}

func (s *source) Open(ctx context.Context, from connect.Resume) (err error) {
	if s.pattern, err = regexp.Compile(s.task.Config["objects.regex"]); err != nil {
		return connect.Fatal(err)
	}
	s.ctx, s.logs, s.known, s.touched = ctx, messages.NewLogs(from), map[string]connect.Mark{}, map[string]bool{}
	for where, p := range from.Positions {
		if s.owns(where) {
			s.known[where] = p.At
		}
	}
	return s.open(s.task)
}

func (s *source) owns(where string) bool {
	return messages.Hash(where)%uint64(s.task.Count) == uint64(s.task.Number)
}

func (s *source) Read(ctx context.Context) ([]connect.Record, error) {
	for len(s.planned) > 0 && s.isBlocked(s.planned[0].position.Where) {
		s.planned = s.planned[1:]
	}
	if len(s.planned) > 0 {
		return s.readObject(ctx)
	}
	if s.task.Preview && !s.listed.IsZero() { // a complete listing is read, and a preview does not wait for the next
		return nil, io.EOF
	}
	wait := s.listed.Add(s.task.Config.Duration("poll.interval.ms")).Sub(s.task.Now())
	if wait <= 0 {
		return s.plan(ctx)
	}
	return nil, backoff.Sleep(ctx, min(wait, messages.ReadWait))
}

// plan lists the folder. It returns records that delete the source offsets of deleted objects.
func (s *source) plan(ctx context.Context) ([]connect.Record, error) {
	unseen, limit := maps.Clone(s.known), maxPlanned
	short := map[string]bool{} // chains whose last object so far lies before their source offset
	if s.task.Preview {
		limit = 100
	}
	if !s.cut {
		s.round++
	}
	stillThere := map[string]bool{} // of s.standing
	for o, err := range s.list(ctx, minio.ListObjectsOptions{Prefix: folder(s.task.Config), Recursive: true}) {
		if err != nil {
			return nil, err
		}
		where, first, chained := parseLink(o.Key)
		if !chained {
			where = o.Key
		}
		if delete(unseen, where); !s.owns(where) || o.Size == 0 || strings.HasSuffix(o.Key, "/") || !s.pattern.MatchString(o.Key) {
			continue
		}
		if s.blocked[where].name == o.Key {
			stillThere[where] = true
		}
		at := connect.Mark{uint64(first)}
		if last, ok := s.known[where]; !chained {
			at = s.resume(where, messages.Hash(o.ETag))
		} else if short[where] = ok && last[0] > at[0]; short[where] {
			continue
		} else if ok && last[0] == at[0] {
			at[1] = last[1]
		}
		if at[1] < whole && !s.skipBlocked(where, o.Key, o.ETag) {
			s.planned = append(s.planned, planned{o.Key, o.ETag, o.Size, connect.Position{Where: where, At: at}})
		}
		s.cut = len(s.planned) >= limit
		if s.cut {
			return nil, nil // the next listing follows these at once
		}
	}
	s.listed, s.cut = s.task.Now(), false
	s.forgetBlocked(stillThere)
	s.warnOfShort(short)
	var gone []connect.Record
	for where, at := range unseen {
		if !strings.HasSuffix(where, "/") { // a chain continues after objects that have expired
			gone = append(gone, connect.Record{Position: connect.Position{Where: where, At: at, Gone: true}})
			delete(s.known, where)
			delete(s.touched, where)
			s.logs.Forget(where)
		}
	}
	return gone, nil
}

// warnOfShort warns about chains that may have been rewritten. Their source offsets cannot restart, so they are read again only
// on request.
func (s *source) warnOfShort(short map[string]bool) {
	for where, is := range short {
		if is && !s.short[where] {
			s.task.Logger.Warn("a folder ends before what has been read of it: if it has been written again, delete its offset", "identity", where)
		}
	}
	s.short = short
}

// resume reads an object that has been replaced as a new one.
func (s *source) resume(where string, etag uint64) connect.Mark {
	if last := s.known[where]; s.touched[where] && last[2] == etag {
		return last
	} else if s.touched[where] {
		return connect.Mark{last[0] + 1, 0, etag}
	}
	start := s.logs.Start(where, func(m connect.Mark) bool { return m[2] != etag })
	return connect.Mark{start.Generation, max(start.Next, 1) - 1, etag}
}

func (s *source) readObject(ctx context.Context) ([]connect.Record, error) {
	var records []connect.Record
	p := &s.planned[0]
	if s.object == nil {
		s.object = s.newObject(s.ctx, p.name, p.etag)
	}
	defer context.AfterFunc(ctx, s.object.cancel)()
	defer func(from connect.Mark) {
		if at := p.position; at.At != from {
			s.known[at.Where], s.touched[at.Where] = at.At, true
		}
	}(p.position.At)
	// Each record has the object's name in a header, which may be far longer than its line.
	for begun := s.object.bytes; s.object.bytes-begun+int64(len(records)*(len(p.name)+100)) < messages.ReadBytes; {
		line, err := s.object.next()
		_, bad := errors.AsType[unreadable](err)
		switch {
		case errors.Is(err, io.EOF):
			p.position.At[1] = whole
			s.object.close()
			s.object, s.planned = nil, s.planned[1:]
			delete(s.blocked, p.position.Where)
			return append(records, connect.Record{Position: p.position}), nil
		case errors.Is(err, errLongLine) && s.object.line > p.position.At[1]:
			s.block(fmt.Sprintf("has more than 32 MiB in line %d, and is read up to that: replace it", s.object.line), true)
			return records, nil
		case errors.Is(err, errLongLine): // release 0.2.0 has made a dead letter of it
		case err != nil && refusal(s.object.broken) != "":
			s.block(refusal(s.object.broken), false)
			return records, nil
		case err != nil && !bad:
			return nil, fmt.Errorf("read %q: %w", p.name, err)
		case s.object.line > p.position.At[1] && (bad || len(line) > 0):
			p.position.At[1] = s.object.line
			records = append(records, s.record(p, line, err))
		}
	}
	delete(s.blocked, p.position.Where)
	return records, nil
}

func (s *source) record(p *planned, line []byte, bad error) connect.Record {
	c := s.task.Config
	r, value := connect.Record{Headers: []record.Header{{Key: "s3.object", Value: []byte(p.name)}}}, line
	named := strings.HasSuffix(strings.TrimSuffix(p.name, suffixGzip), suffixRecords)
	if bad == nil && (c["format"] == "records" || c["format"] == "auto" && named) {
		r, value, bad = parseRecord(line)
	}
	if bad == nil && r.Topic == "" && strings.Contains(c["topic"], topicPlaceholder) {
		bad = errors.New("the line names no topic, which the setting topic asks for")
	}
	r.Topic, r.Position = strings.ReplaceAll(c["topic"], topicPlaceholder, cmp.Or(r.Topic, "unknown")), p.position
	if bad != nil {
		r.Value, r.Bad = data.Bytes(line), fmt.Errorf("line %d of %q: %w", p.position.At[1], p.name, bad)
		return r
	}
	messages.SetPayload(&r, c, value)
	return r
}

func (s *source) Acked(context.Context, []connect.Position) error { return nil }

func (s *source) Figures() map[string]int64 {
	var size int64
	for _, p := range s.planned {
		size += p.size
	}
	return map[string]int64{"lag_bytes": size, "waiting_objects": int64(len(s.planned)), "unreadable_objects": int64(len(s.blocked))}
}

func (s *source) Close() error {
	if s.object != nil {
		s.object.close()
	}
	return s.bucket.Close()
}

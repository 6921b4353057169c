package redis

import (
	"bytes"
	"context"
	"errors"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var errTruncation = errors.New("a truncation is not carried out in Redis: delete the keys by hand")

// Sink returns the plugin redis-sink, which writes records to Redis streams, strings or hashes.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "redis-sink", Doc: "Writes records to Redis streams, or keeps the last of each key as a string or a hash.",
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "redis.type", Default: "stream", Choices: []string{"stream", "string", "hash"}, Doc: "what is written"},
			connect.Key{Name: "redis.key", Doc: "the key in Redis; ${topic} for a stream, else ${topic}:${key}. " + messages.Placeholders},
			connect.Key{Name: "stream.maxlen", Type: connect.Int, Min: 1, Doc: "trim a stream to about this many entries"},
			connect.Key{Name: "ttl.ms", Type: connect.Duration, Min: 1, Doc: "a key expires this long after its last write"},
			messages.DigestKey("each entry of a stream"),
		),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := server(c)
			if _, err := template(c); err != nil {
				problems = append(problems, connect.Problem{Key: "redis.key", Message: err.Error()})
			}
			if c["stream.maxlen"] != "" && c["redis.type"] != "stream" {
				problems = append(problems, connect.Problem{Key: "stream.maxlen", Message: "is for redis.type stream only"})
			}
			return problems
		},
		Warn: func(given connect.Config) []connect.Problem {
			if t := given["redis.type"]; t != "" && !strings.EqualFold(t, "stream") { // only entries have a place
				return nil
			}
			return messages.WarnWithoutDigest(given, "the field place")
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(*connection) []connect.Problem { return nil })
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func template(c connect.Config) (messages.Template, error) {
	text := c["redis.key"]
	switch {
	case text != "":
	case c["redis.type"] == "stream":
		text = "${topic}"
	default:
		text = "${topic}:${key}"
	}
	return messages.ParseTemplate(text, func(s string) string { return s }) // no byte of a key is special to Redis
}

type sink struct {
	history.Branches
	connection
	task connect.Task
	key  messages.Template
}

func (s *sink) Open(ctx context.Context, _ []connect.Partition) (err error) {
	if s.key, err = template(s.task.Config); err != nil {
		return connect.Fatal(err)
	}
	return s.open(ctx, s.task)
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var commands []command
	var owners []int // of each command
	var refused connect.Refused
	for i := range records {
		some, err := s.commands(&records[i])
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
		}
		for _, one := range some {
			commands, owners = append(commands, one), append(owners, i)
		}
	}
	replies, err := s.pipeline(ctx, commands)
	if err != nil {
		return err
	}
	var expiries []command // sent afterwards, or a key of another type would get an expiry
	ttl, last := s.task.Config.Duration("ttl.ms").Milliseconds(), -1
	for i, reply := range replies {
		switch refusal, is := reply.(redigo.Error); {
		case is && code(refusal) != "WRONGTYPE":
			return explained(commands[i].name, refusal)
		case owners[i] == last:
		case is:
			refused = append(refused, connect.Refusal{Index: owners[i], Err: refusal})
		case ttl > 0:
			expiries = append(expiries, cmd("PEXPIRE", commands[i].args[0], ttl))
		}
		last = owners[i]
	}
	if replies, err = s.pipeline(ctx, expiries); err != nil {
		return err
	}
	for _, reply := range replies {
		if refusal, is := reply.(redigo.Error); is {
			return explained("PEXPIRE", refusal)
		}
	}
	return messages.Refusals(refused)
}

// commands returns the commands for a record. Each has the key as its first argument.
func (s *sink) commands(r *connect.Record) ([]command, error) {
	key, err := s.key.Fill(r)
	if err != nil {
		return nil, err
	}
	switch s.task.Config["redis.type"] {
	case "stream":
		return []command{s.addEntry(key, r, s.task.Config.Int("stream.maxlen"))}, nil
	case "string":
		return setString(key, r.Value)
	}
	return setHash(key, r.Value)
}

func (s *sink) addEntry(key string, r *connect.Record, maxLen int) command {
	args := []any{key}
	if maxLen > 0 {
		args = append(args, "MAXLEN", "~", maxLen)
	}
	args = append(args, "*", "place", messages.Place(r)+s.Suffix(r.Place))
	if r.Key.Tree != nil {
		args = append(args, "key", messages.Bytes(r.Key))
	}
	if r.Value.Tree != nil {
		args = append(args, "value", messages.Bytes(r.Value))
	}
	for _, h := range r.Headers {
		args = append(args, headerPrefix+h.Key, h.Value)
	}
	if digest := messages.IncludedDigest(s.task.Config, r); digest != "" {
		args = append(args, "digest", digest)
	}
	return cmd("XADD", args...)
}

// setString writes bytes unchanged, unless they are an envelope.
func setString(key string, v data.Value) ([]command, error) {
	if b, raw := v.Tree.([]byte); raw && bytes.Contains(b, []byte(`"op"`)) {
		tree := messages.Tree(v)
		if _, ok := change.Of(tree); ok {
			v = tree
		}
	}
	row, deleted := change.Row(v)
	switch {
	case deleted:
		return []command{cmd("DEL", key)}, nil
	case row.Tree == nil:
		return nil, errTruncation
	}
	return []command{cmd("SET", key, messages.Bytes(row))}, nil
}

func setHash(key string, v data.Value) ([]command, error) {
	row, deleted := change.Row(messages.Tree(v))
	members, ok := row.Tree.(data.Object)
	switch {
	case deleted:
		return []command{cmd("DEL", key)}, nil
	case row.Tree == nil:
		return nil, errTruncation
	case !ok:
		return nil, errors.New("a hash is made of an object, and the value is none: try value.converter auto, or redis.type string")
	}
	set, remove := cmd("HSET", key), cmd("HDEL", key)
	for i, m := range members {
		if text := messages.Bytes(row.Member(i)); text == nil {
			remove.args = append(remove.args, m.Name)
		} else if string(text) != change.Unavailable {
			set.args = append(set.args, m.Name, text)
		}
	}
	var commands []command
	for _, c := range []command{set, remove} {
		if len(c.args) > 1 {
			commands = append(commands, c)
		}
	}
	return commands, nil
}

package transform

import (
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// maxTopic bounds a name that a transform builds. In a sink it may be longer than a valid topic name.
const maxTopic = 4096

// Route sets the topic of a record. An empty name is an error, since it would silently drop a source's record.
func Route(r *connect.Record, topic string) error {
	if topic == "" || len(topic) > maxTopic {
		return fmt.Errorf("the name of the topic would be empty, or longer than %d bytes", maxTopic)
	}
	r.Topic = topic
	return nil
}

var regexRouter = connect.Transform{
	Name: "RegexRouter", Doc: "Renames the topics that a regular expression matches.", New: newRegexRouter,
	Keys: []connect.Key{
		{Name: "regex", Required: true, Doc: "a regular expression for the whole name"},
		{Name: "replacement", Required: true, Doc: "the new name, with $1 or ${name} for groups"},
	},
}

// renamer returns the new name if a regular expression matches the entire name, and otherwise the name itself.
type renamer func(name string) (_ string, matched bool)

func newRenamer(c connect.Config, regexKey, replacementKey string) (renamer, []connect.Problem) {
	re, err := compileRegex(c[regexKey])
	matches, again := compileWhole(c[regexKey])
	if err != nil || again != nil {
		return nil, connect.Problemf(regexKey, "%v", err)
	}
	by, err := compileReplacement(re, c[replacementKey])
	if err != nil {
		return nil, connect.Problemf(replacementKey, "%v", err)
	}
	return func(name string) (string, bool) {
		if !matches(name) {
			return name, false
		}
		at := re.FindStringSubmatchIndex(name) // Kafka replaces the first match, which may be less than the whole
		return string(by([]byte(name[:at[0]]), name, at, maxTopic)) + name[at[1]:], true
	}, nil
}

func newRegexRouter(c connect.Config) (connect.Step, []connect.Problem) {
	rename, problems := newRenamer(c, "regex", "replacement")
	if problems != nil {
		return nil, problems
	}
	var from, to string // records of one topic come in runs
	return func(r *connect.Record) (bool, error) {
		if r.Topic != from || from == "" {
			from = r.Topic
			to, _ = rename(from)
		}
		if to == from {
			return true, nil
		}
		return true, Route(r, to)
	}, nil
}

var timestampRouter = connect.Transform{
	Name: "TimestampRouter", Doc: "Adds the record's timestamp to the name of its topic.", New: newTimestampRouter,
	Keys: []connect.Key{
		{Name: "topic.format", Default: "${topic}-${timestamp}", Doc: "the new name"},
		{Name: "timestamp.format", Default: "yyyyMMdd", Doc: "a pattern of Java's SimpleDateFormat, in UTC"},
	},
}

func newTimestampRouter(c connect.Config) (connect.Step, []connect.Problem) {
	format, problems := dateFormat(c, "timestamp.format")
	name := c["topic.format"]
	if len(name) > maxTopic {
		return nil, connect.Problemf("topic.format", "takes at most %d bytes", maxTopic)
	}
	return func(r *connect.Record) (bool, error) {
		if r.Time.IsZero() {
			return false, errors.New("the record has no time")
		}
		stamp, ok := format.Append(nil, r.Time)
		if !ok {
			return false, errYears
		}
		return true, Route(r, strings.ReplaceAll(strings.ReplaceAll(name, "${topic}", r.Topic), "${timestamp}", string(stamp)))
	}, problems
}

package sql

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	keyNames        = "table.whitelist"
	keyInclude      = "table.include.list"
	keyExclude      = "table.exclude.list"
	keyIncrementing = "incrementing.column.name"
	keyTimestamp    = "timestamp.column.name"
)

// Source returns the plugin sql-source, which polls tables or a query in the databases of the given dialects.
func Source(dialects ...Dialect) connect.Plugin {
	return connect.Plugin{
		Name: "sql-source", Aliases: []string{"io.confluent.connect.jdbc.JdbcSourceConnector", "io.aiven.connect.jdbc.JdbcSourceConnector"},
		Doc:       "Polls tables or a query of PostgreSQL, MySQL, MariaDB or SQLite for new rows.",
		Guarantee: connect.AtLeastOnce,
		Keys:      append(connectionKeys(), sourceKeys()...),
		Foreign:   foreignSource,
		Validate: func(c connect.Config) []connect.Problem {
			_, _, problems := locate(dialects, c)
			_, more := readSourceSettings(c)
			return append(problems, more...)
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem { return checkSource(ctx, dialects, t) },
		Tasks: func(c connect.Config, limit int) int {
			if c[keyInclude] != "" {
				return limit
			}
			return max(1, min(limit, len(c.List(keyNames))))
		},
		Writes: func(c connect.Config) (topics []string) {
			if c["query"] != "" {
				return []string{topicOf(c, "")}
			}
			for _, name := range c.List(keyNames) {
				topics = append(topics, topicOf(c, parseTableName(name).name))
			}
			return topics
		},
		CheckOffset: func(given connect.Config, was, to connect.Position) error {
			if given["mode"] == "bulk" {
				return history.ErrNoOffsets
			}
			return history.CheckCounted(was, to, "set the columns in the note to the values of the last row to keep")
		},
		Source: func(t connect.Task) connect.Source { return &source{dialects: dialects, task: t} },
	}
}

func sourceKeys() []connect.Key {
	return []connect.Key{
		{Name: keyNames, Type: connect.List, Doc: "tables and views, each as NAME or SCHEMA.NAME"},
		{Name: keyInclude, Type: connect.List, Doc: "regular expressions for NAME or SCHEMA.NAME of tables, including tables created later"},
		{Name: keyExclude, Type: connect.List, Doc: "regular expressions for tables to exclude from table.include.list"},
		{Name: "query", Doc: "a SELECT, instead of tables"},
		{Name: "topic.prefix", Doc: "the prefix of each table's topic; for a query, the whole topic name"},
		{Name: "mode", Choices: []string{"incrementing", "timestamp", "timestamp+incrementing", "bulk"},
			Doc: "how new rows are detected; if not set, by the columns that are named"},
		{Name: keyIncrementing, Doc: "a column of increasing integers; the primary key if not set"},
		{Name: keyTimestamp, Type: connect.List, Doc: "the column with the time of a row's last change; of several, the first that is not null"},
		{Name: "timestamp.delay.interval.ms", Type: connect.Duration, Default: "2000",
			Doc: "how old a timestamp must be before its row is read: longer than the longest transaction"},
		{Name: "incrementing.delay.interval.ms", Type: connect.Duration, Default: "0",
			Doc: "in the mode incrementing, how long ago a number was seen before the rows up to it are read"},
		{Name: "db.timezone", Default: "UTC", Doc: "the time zone of timestamp columns that have no zone"},
		{Name: "poll.interval.ms", Type: connect.Duration, Min: 1, Doc: "the delay after all rows are read: 1s, or 1h in bulk mode"},
		{Name: "table.poll.interval.ms", Type: connect.Duration, Default: "60000", Min: 1, Doc: "how often to check for new tables"},
		{Name: "batch.max.rows", Type: connect.Int, Default: "2000", Min: 1, Max: 1_000_000, Doc: "the number of rows that one query requests"},
	}
}

type sourceSettings struct {
	query                   string
	include, exclude        []*regexp.Regexp
	timestamp, incrementing bool // neither: bulk
	pause                   time.Duration
	zone                    *time.Location
}

func readSourceSettings(c connect.Config) (s sourceSettings, problems []connect.Problem) {
	refuse := func(wrong bool, key, why string) {
		if wrong {
			problems = append(problems, connect.Problem{Key: key, Message: why})
		}
	}
	patterns := func(key string) (all []*regexp.Regexp) {
		var budget pattern.Budget
		for _, p := range c.List(key) {
			whole, err := budget.Whole(p)
			if err != nil {
				refuse(true, key, err.Error())
			}
			if all = append(all, whole); errors.Is(err, pattern.ErrTooLarge) {
				break // so is each further one
			}
		}
		return all
	}
	s.query, s.include, s.exclude = strings.TrimRight(c["query"], "; \t\r\n"), patterns(keyInclude), patterns(keyExclude)
	ways := []bool{s.query != "", s.include != nil, c.List(keyNames) != nil}
	refuse(len(slices.DeleteFunc(ways, func(set bool) bool { return !set })) != 1, keyNames,
		"exactly one of table.whitelist, table.include.list and query says what is read")
	refuse(s.exclude != nil && s.include == nil, keyExclude, "is only for table.include.list")
	refuse(s.query != "" && c["topic.prefix"] == "", "topic.prefix", "is needed: it names the topic of the query")
	refuse(notInTopic.MatchString(c["topic.prefix"]), "topic.prefix", "takes letters, digits, dots, dashes and underscores")

	s.timestamp, s.incrementing = c.List(keyTimestamp) != nil, c[keyIncrementing] != "" || c.List(keyTimestamp) == nil
	if mode := c["mode"]; mode != "" {
		s.timestamp, s.incrementing = strings.Contains(mode, "timestamp"), strings.Contains(mode, "incrementing")
	}
	refuse(s.timestamp && c.List(keyTimestamp) == nil, keyTimestamp, "is needed in this mode")
	refuse(s.incrementing && s.query != "" && c[keyIncrementing] == "", keyIncrementing,
		"is needed, since a query has no primary key; or set timestamp.column.name, or mode to bulk")
	s.pause = time.Second
	if c["mode"] == "bulk" {
		s.pause = time.Hour
	}
	s.pause = cmp.Or(c.Duration("poll.interval.ms"), s.pause)
	var err error
	s.zone, err = time.LoadLocation(c["db.timezone"])
	refuse(err != nil || s.zone == time.Local, "db.timezone", "takes the name of a zone, such as UTC or Europe/Berlin")
	return s, problems
}

var notInTopic = regexp.MustCompile(`[^\w.-]`)

func topicOf(c connect.Config, table string) string {
	return c["topic.prefix"] + notInTopic.ReplaceAllString(table, "_")
}

func checkSource(ctx context.Context, dialects []Dialect, t connect.Task) []connect.Problem {
	t.Number, t.Count = 0, 1
	s := &source{dialects: dialects, task: t}
	defer func() { _ = s.Close() }()
	err := s.Open(ctx, connect.Resume{})
	key := keyNames
	switch {
	case err == nil:
		return nil
	case s.db.conn == nil:
		key = keyURL
	case s.query != "":
		key = "query"
	case s.include != nil:
		key = keyInclude
	}
	return connect.Problemf(key, "%v", err)
}

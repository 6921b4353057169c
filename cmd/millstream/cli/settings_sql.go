package cli

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	sqlFileKey  = "sql.file"
	sqlFileHelp = "file with all the SQL that runs (headless mode); clients then cannot change streams, tables and queries"
)

// sqlSettings are about streaming SQL.
var sqlSettings = []setting{
	textSetting(sqlFileKey, sqlFileHelp, func(c *serverConfig) *string { return &c.sqlFile }),
	{"sql.max_queries", fmt.Sprint(statements.DefaultQueries), "maximum number of persistent queries in the cluster",
		func(c *serverConfig, v string) error { return takeInt(&c.member.SQL.Limits.Queries, v) }},
	{"sql.query_tasks", fmt.Sprint(statements.DefaultTasks), "maximum number of tasks per persistent query",
		func(c *serverConfig, v string) error { return takeInt(&c.member.SQL.Limits.Tasks, v) }},
	{"sql.query_state_bytes", fmt.Sprint(int64(statements.DefaultStateBytes)), "state on disk above which a persistent query is paused; " +
		"also the limit of a node's indexes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.SQL.Limits.StateBytes, v) }},
	{"sql.max_sessions", fmt.Sprint(transient.DefaultSessions), "maximum number of client queries that a node runs at the same time",
		func(c *serverConfig, v string) error { return takeInt(&c.member.SQL.Limits.Sessions, v) }},
	{"sql.session_bytes", fmt.Sprint(transient.DefaultSessionBytes), "memory for the state of one client query, in bytes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.SQL.Limits.SessionBytes, v) }},
	{"sql.session_time", "24h", "maximum duration of a client query",
		func(c *serverConfig, v string) error { return takeDuration(&c.member.SQL.Limits.SessionTime, v) }},
	{"sql.scan_rows", fmt.Sprint(transient.DefaultScanRows), "maximum rows that a table query returns with " +
		"neither a key nor LIMIT, except COPY TO",
		func(c *serverConfig, v string) error { return takeInt(&c.member.SQL.Limits.ScanRows, v) }},
}

// allSQL returns a SQL configuration with every format.
func allSQL() *statements.Config { return &statements.Config{Formats: schemaformat.All} }

// headless configures a node with the statements of a file, if one is named. An empty file is rejected: it would end all queries,
// and is probably a mistake.
func (s *shell) headless(c *statements.Config, file string) (err error) {
	if file == "" {
		return nil
	}
	if c.Headless, err = s.readSQL(file); err != nil {
		return err
	}
	switch all, err := syntax.ParseDialect(c.Headless, syntax.KSQL); {
	case err != nil:
		s.sayf("error: %s:%s", printable(file), printableLines(syntax.Marked(c.Headless, err)))
		return fail(exitUsage, "")
	case len(all) == 0:
		return usage("%s has no statement", file).hint("write some, or start without it")
	}
	return nil
}

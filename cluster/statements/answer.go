package statements

import (
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Request is statements that somebody wants done.
type Request struct {
	Who  caller.Who
	Text string
	// Properties are what SET has said before, such as auto.offset.reset.
	Properties map[string]string
}

// Result is the answer to a statement that is no query. Of Sources, Topics, Queries, Functions and Properties the one that Kind names is
// filled.
type Result struct {
	Statement string
	Kind      Kind
	Message   string   // what was done
	QueryID   string   // of the persistent query that was begun
	Notes     []string // what else the user should know: that a topic was declared, say

	Sources    []SourceReport
	Topics     []TopicReport
	Queries    []QueryReport
	Functions  []FunctionReport
	Properties map[string]string
}

// Kind says what a Result has.
type Kind string

// The kinds of results.
const (
	Done       Kind = "done"
	Streams    Kind = "streams"
	Tables     Kind = "tables"
	Topics     Kind = "topics"
	Queries    Kind = "queries"
	Functions  Kind = "functions"
	Properties Kind = "properties" // of SHOW PROPERTIES, SET and UNSET: all that hold now
	Source     Kind = "source"     // of DESCRIBE: one of Sources, and with EXTENDED the Queries that read and write it
	Function   Kind = "function"   // of DESCRIBE FUNCTION
	Query      Kind = "query"      // of EXPLAIN: one of Queries
)

// SourceReport is a stream or a table.
type SourceReport struct {
	sql.Source
	Statement        string
	Readers, Writers []string // ids of persistent queries
	Records          int64    // in its topic; with EXTENDED only
	RecordsPerSecond float64  // of the last minute; with EXTENDED only
}

// TopicReport is a topic.
type TopicReport struct {
	Name                 string
	Partitions, Replicas int
}

// QueryReport is a persistent query, a push query of this member, or a statement that is explained.
type QueryReport struct {
	ID, Statement string
	Push          bool
	State         string // RUNNING, PAUSED, STARTING, CATCHING_UP or ERROR; "" where it is only explained
	Why           string // it is paused or does not run
	Owner, App    string
	Sources       []string
	Sink, Topic   string
	DeadLetters   string // the topic
	Degraded      app.Degraded

	// With EXPLAIN and EXTENDED only.
	Columns              []row.Column
	Plan, Diagram        string
	LagRecords           int64
	Late, Skipped        int64
	Unmatched, Misplaced int64       // see app.Task
	Failures             []Failure   // on this member
	Watermarks           []Watermark // of the tasks that have one, or wait for one
}

// Watermark is how far event time has come in a task.
type Watermark struct {
	Task   string
	TimeMs int64  // 0: it has none yet
	HeldBy string // the input that holds it back, and why
}

// Failure is how often an expression has failed, and was NULL.
type Failure struct {
	Line, Column int
	Why          string
	Count        int64
}

// FunctionReport is a function or an aggregate.
type FunctionReport struct {
	Name        string
	Aggregate   bool
	Signatures  []string
	Description string
}

// Header is what a query tells before its first row.
type Header = transient.Header

// Rows takes the answer to a query.
type Rows = transient.Rows

// Ending is how a query has ended that was not cut off.
type Ending = transient.Ending

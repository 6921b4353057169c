package statements

import (
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Request is SQL text to execute, with its caller.
type Request struct {
	Who  caller.Who
	Text string
	// Properties are the session properties from earlier SET statements, such as auto.offset.reset.
	Properties map[string]string

	// Dialect is the dialect of Text, unless the property dialect is set.
	Dialect syntax.Dialect
	// Session describes a PostgreSQL connection: its time zone, and what the catalog's functions report. It may be zero.
	Session pgcatalog.Session
	// ParameterTypes are the types of $1, $2 and so on. A type that is missing or row.Unknown is inferred.
	ParameterTypes []row.Type
	// Parameters are their values, of the types that Prepare reports.
	Parameters row.Row
	// Prepared, if set, takes the place of Text, Dialect and ParameterTypes.
	Prepared *Prepared

	// Progress, if set, gets notes from a statement that waits because of create.wait, on the goroutine of Execute.
	//
	// Unstable: it is for the engine's gateways.
	Progress func(note string)
	// Exports means that Query is meant to return any number of rows, so that Limits.ScanRows does not apply.
	//
	// Unstable: it is for the engine's gateways.
	Exports bool
	// Snapshot, if set, makes Prepare and Query read what earlier requests with it have read.
	//
	// Unstable: it is for the engine's gateways.
	Snapshot *Snapshot
}

// Result is the response to a statement other than SELECT or PRINT. Kind says which of Sources, Topics, Queries, Functions and
// Properties is set.
type Result struct {
	Statement string
	Kind      Kind
	Message   string   // what was done
	QueryID   string   // of the persistent query that was started
	Rows      int64    // how many rows an INSERT, UPDATE, DELETE or TRUNCATE has affected
	Notes     []string // further information, for example that a topic was declared implicitly

	Sources    []SourceReport
	Topics     []TopicReport
	Queries    []QueryReport
	Functions  []FunctionReport
	Connectors []ConnectorReport // with Done: the one that was created, or only the Name of the one that was dropped
	Properties map[string]string

	// Columns are those of RETURNING, or nil.
	//
	// Unstable: it is for the engine's gateways.
	Columns []row.Column
	// Returned has the rows of RETURNING.
	//
	// Unstable: it is for the engine's gateways.
	Returned []row.Row
	// WrittenBytes counts the keys and values that a statement other than a plain INSERT has written.
	//
	// Unstable: it is for the quotas of the engine's gateways.
	WrittenBytes int64
}

// Kind says what a Result contains.
type Kind string

// The kinds of results.
const (
	Done       Kind = "done"
	Streams    Kind = "streams"
	Tables     Kind = "tables"
	Topics     Kind = "topics"
	Queries    Kind = "queries"
	Functions  Kind = "functions"
	Properties Kind = "properties" // of SHOW PROPERTIES, SET and UNSET: all current properties
	Source     Kind = "source"     // of DESCRIBE: one of Sources, and with EXTENDED the Queries that read and write it
	Function   Kind = "function"   // of DESCRIBE FUNCTION
	Query      Kind = "query"      // of EXPLAIN: one of Queries
	Views      Kind = "views"      // in Sources
	Connectors Kind = "connectors"
	Connector  Kind = "connector" // of DESCRIBE CONNECTOR: one of Connectors, and the Sources over its topics
)

// SourceReport describes a stream, a table or a view.
type SourceReport struct {
	sql.Source
	Statement          string
	View, Materialized bool     // both are set for a materialized view; any other view has no topic
	Undeclared         bool     // only Engine.Sources lists such a source
	Readers, Writers   []string // ids of persistent queries
	Records            int64    // in its topic; with EXTENDED only
	RecordsPerSecond   float64  // of the last minute; with EXTENDED only
}

// TopicReport describes a topic.
type TopicReport struct {
	Name                 string
	Partitions, Replicas int
}

// QueryReport describes a persistent query, a push query on this node, or the statement of an EXPLAIN.
type QueryReport struct {
	ID, Statement string
	Push          bool
	State         string // RUNNING, PAUSED, STARTING, CATCHING_UP or ERROR; "" for a statement that is only explained
	Why           string // why it is paused or not running; an expression that has failed; a problem upstream; a name that hides a topic
	Owner, App    string
	Sources       []string
	Sink, Topic   string
	DeadLetters   string // the dead-letter topic
	Degraded      app.Degraded

	// With EXPLAIN and EXTENDED only.
	Columns              []row.Column
	Plan, Diagram        string
	Relational           string   // the relational plan; empty for a query of the planner of 0.2.0
	Stores               []string // what each stateful operator keeps, and for how long
	Unbounded            []string // those of Stores that grow without a bound
	LagRecords           int64
	Late, Skipped        int64
	Unmatched, Misplaced int64       // see app.Task
	Failures             []Failure   // on this node
	Watermarks           []Watermark // of the tasks that have one, or wait for one
}

// ConnectorReport describes a connector, without its secrets.
type ConnectorReport struct {
	Name, Type, Class string
	State, Trace      string // FAILED if any task is; why it has failed, retries or is degraded
	Tasks             int
	Topics            []string // with DESCRIBE only
	// Info and Status are as the Connect API reports them. They may be nil.
	Info   *report.Info
	Status *report.Status
}

// Watermark is how far event time has advanced in a task.
type Watermark struct {
	Task   string
	TimeMs int64  // 0: it has none yet
	HeldBy string // the input that holds it back, and why
}

// Failure counts how often an expression has failed and evaluated to NULL.
type Failure struct {
	Line, Column int
	Why          string
	Count        int64
}

// FunctionReport describes a function or an aggregate.
type FunctionReport struct {
	Name        string
	Aggregate   bool
	Signatures  []string
	Description string
}

// Header is the metadata that a query sends before its first row.
type Header = transient.Header

// Rows receives the result of a query.
type Rows = transient.Rows

// Ending describes how a query has ended, unless it was interrupted.
type Ending = transient.Ending

package capturestate

import (
	"context"
	"time"
)

// State says whether a connector delivers changes.
type State string

// The states of a connector.
const (
	Running  State = "running"
	Starting State = "starting" // it is being placed or is connecting, or its node does not respond
	Retrying State = "retrying"
	Failed   State = "failed"
	Paused   State = "paused"
	Stopped  State = "stopped"
)

// MaxBehind is twice the time for which an idle PostgreSQL may leave the last record of its log partly flushed.
const MaxBehind = 30 * time.Second

// Table is the state of a captured table and its topic. Several tables may share a topic.
type Table struct {
	Connector    string
	Schema, Name string // Schema is the database in MySQL; both are empty in a warning about a former topic
	Topic        string // after the transforms

	State  State
	Reason string // for a State other than Running; it has no secrets, but may name the database's address
	// Snapshot means that the table waits for a snapshot, or is being read.
	Snapshot bool
	// Warnings says how the topic differs from the table, with remedies. Each names the table.
	Warnings []string
	// Behind means that the connector has not caught up with its database for MaxBehind: it lags, hangs, or has lost it without an error.
	Behind bool
	// Shape changes with the table's columns, types, enum labels and key, and with the connector's settings. "": unknown or dropped.
	Shape string
	// Unlogged lists the columns that the settings select, and that the log leaves out.
	Unlogged []string
	// Dropped means that the table was captured, and is gone from the database or from the connector's selection.
	Dropped bool
	Milestones
	// CheckedMs is a time, by the connector's clock, before any snapshot that this state does not reflect.
	CheckedMs int64

	// Outdated means that the connector's node is of a release that reports too little to vouch for the table.
	Outdated bool
	// Caveat says why the topic may lack writes after a flush. It completes "its connector …".
	Caveat string
	// Stream means that the topic is no copy of a table, so a flush does not wait for the connector, whose deletion is no problem.
	Stream bool
	// Schemaless means that its rows need not have the same fields.
	Schemaless bool
}

// Port gives the state of all captured tables of a cluster. It checks no permission.
type Port interface {
	// Tables returns a read-only list of all tables. Those of the given topics, or all if none is given, are usually at most 100 ms old,
	// and never older than a Flush on this node that has returned. It may block for their connectors' nodes, but never for a database.
	Tables(ctx context.Context, topics ...string) []Table
	// Others is Tables for the source connectors that describe no tables, by topic. Schema, Name and Shape are not set.
	Others(ctx context.Context, topics ...string) map[string][]Table
	// Renew makes Tables and Others newer than the call for the connectors of some topics. It blocks as they do.
	Renew(ctx context.Context, topics []string)
	// Flush waits until all that the databases have committed before the call is readable in topics, or is a warning in Tables. It
	// concerns the connectors that write any of the topics, or all connectors for nil. Its error names the connector. For nil, a
	// connector that a user has paused or stopped is left out.
	Flush(ctx context.Context, topics []string) error
}

package ksql

import (
	"github.com/millstream-io/millstream/proto/fault"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Entity is the response to a statement that is not a query. Type says which of the other fields are set.
type Entity struct {
	// Type is currentStatus, streams, tables, kafka_topics, queries, function_names, properties, sourceDescription,
	// describe_function, queryDescription, connector_info, connector_list, connector_description or drop_connector.
	Type      string    `json:"@type"`
	Statement string    `json:"statementText"`
	Warnings  []Warning `json:"warnings"`

	Status     *Status    `json:"commandStatus,omitempty"`
	Streams    []Source   `json:"streams,omitzero"`
	Tables     []Source   `json:"tables,omitzero"`
	Topics     []Topic    `json:"topics,omitzero"`
	Queries    []Query    `json:"queries,omitzero"`
	Functions  []Function `json:"functions,omitzero"`
	Properties []Property `json:"properties,omitzero"`
	Source     *Source    `json:"sourceDescription,omitempty"`
	Query      *Query     `json:"queryDescription,omitempty"`

	CommandID string `json:"commandId,omitempty"` // ksqlDB's Java client needs one with currentStatus; it identifies nothing

	Connectors    []Connector  `json:"connectors,omitzero"`
	ConnectorInfo *report.Info `json:"info,omitempty"`          // of the one that was created
	ConnectorName string       `json:"connectorName,omitempty"` // of the one that was dropped

	// Set by DESCRIBE CONNECTOR only.
	ConnectorClass  string         `json:"connectorClass,omitempty"`
	ConnectorStatus *report.Status `json:"status,omitempty"`
	ConnectorTopics []string       `json:"-"` // "topics" in JSON
	Sources         []Source       `json:"sources,omitzero"`
}

// Warning is a warning that accompanies a successful statement.
type Warning struct {
	Message string `json:"message"`
}

// Status says what a statement has done.
type Status struct {
	Status  string `json:"status"` // always SUCCESS
	Message string `json:"message"`
	QueryID string `json:"queryId,omitempty"`
}

// Source is a stream, a table or a view.
type Source struct {
	Type        string `json:"type"` // STREAM or TABLE
	Name        string `json:"name"`
	Topic       string `json:"topic"`
	KeyFormat   string `json:"keyFormat"`
	ValueFormat string `json:"valueFormat"`
	Windowed    bool   `json:"isWindowed"`

	View         bool `json:"isView,omitempty"`
	Materialized bool `json:"isMaterialized,omitempty"`

	// Set by DESCRIBE only.
	Fields     []Field `json:"fields,omitzero"`
	Timestamp  string  `json:"timestamp,omitempty"`
	Partitions int     `json:"partitions,omitempty"`
	Statement  string  `json:"statement,omitempty"`
	Readers    []Query `json:"readQueries,omitzero"`
	Writers    []Query `json:"writeQueries,omitzero"`

	// Set by DESCRIBE … EXTENDED only.
	Records          int64   `json:"records,omitempty"`
	RecordsPerSecond float64 `json:"recordsPerSecond,omitempty"`
}

// Field is a column, or a field of a struct.
type Field struct {
	Name   string `json:"name"`
	Schema Schema `json:"schema"`
	Type   string `json:"type,omitempty"` // KEY, or empty
}

// Schema is a type.
type Schema struct {
	Type       string         `json:"type"`
	Fields     []Field        `json:"fields,omitempty"`
	Member     *Schema        `json:"memberSchema,omitempty"`
	Parameters map[string]int `json:"parameters,omitempty"` // precision and scale
	SQL        string         `json:"sql"`                  // the type in SQL syntax
}

// Topic describes a topic. Replicas has the number of replicas of each partition.
type Topic struct {
	Name     string `json:"name"`
	Replicas []int  `json:"replicaInfo"`
}

// Query describes a running or an explained query.
type Query struct {
	ID          string   `json:"id"`
	Statement   string   `json:"queryString,omitempty"`
	Type        string   `json:"queryType,omitempty"` // PERSISTENT or PUSH
	State       string   `json:"state,omitempty"`
	Why         string   `json:"why,omitempty"` // the reason why it is not running
	Owner       string   `json:"owner,omitempty"`
	App         string   `json:"application,omitempty"`
	Sources     []string `json:"sources,omitzero"`
	Sinks       []string `json:"sinks,omitzero"`
	SinkTopics  []string `json:"sinkKafkaTopics,omitzero"`
	DeadLetters string   `json:"deadLetterTopic,omitempty"`

	Degraded app.Degraded `json:"degraded,omitzero"`

	// Set by EXPLAIN and EXTENDED only.
	Fields     []Field     `json:"fields,omitempty"`
	Plan       string      `json:"executionPlan,omitempty"`
	Relational string      `json:"relationalPlan,omitempty"`
	Stores     []string    `json:"stateStores,omitempty"`
	Unbounded  []string    `json:"unboundedState,omitempty"` // those of Stores that can grow for ever
	Diagram    string      `json:"topology,omitempty"`
	LagRecords int64       `json:"lagRecords,omitempty"`
	Late       int64       `json:"lateRecords,omitempty"`
	Skipped    int64       `json:"skippedRecords,omitempty"`
	Failures   []Failure   `json:"failures,omitempty"`
	Unmatched  int64       `json:"unmatchedRecords,omitempty"` // records for which a join found no row
	Misplaced  int64       `json:"misplacedKeys,omitempty"`    // rows of joined tables that are not in their key's partition
	Watermarks []Watermark `json:"watermarks,omitempty"`
}

// Watermark is the progress of event time in one task of a query.
type Watermark struct {
	Task   string `json:"task"`
	TimeMs int64  `json:"timeMs"`           // 0: it has none yet
	HeldBy string `json:"heldBy,omitempty"` // the input that holds it back, and why
}

// Failure counts how often an expression has failed and evaluated to NULL.
type Failure struct {
	Line   int    `json:"line"`
	Column int    `json:"column"`
	Why    string `json:"why"`
	Count  int64  `json:"count"`
}

// Function is a function or an aggregate.
type Function struct {
	Name        string   `json:"name"`
	Type        string   `json:"type"` // SCALAR or AGGREGATE
	Signatures  []string `json:"signatures"`
	Description string   `json:"description"`
}

// Property is a value set by SET, or a default.
type Property struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Header is the metadata that precedes the first row of a query.
type Header struct {
	QueryID  string    `json:"queryId"`
	Schema   string    `json:"schema"` // all columns as one string
	Names    []string  `json:"columnNames"`
	Types    []string  `json:"columnTypes"`
	Push     bool      `json:"push"` // a push query runs until it is ended
	Warnings []Warning `json:"warnings,omitempty"`
}

// Ending says how a query ended, if its response was not cut off.
type Ending struct {
	Message  string    `json:"finalMessage"`
	Closed   bool      `json:"closed,omitempty"` // by TERMINATE or /close-query, so rows may be missing; only in an event stream
	Warnings []Warning `json:"warnings,omitempty"`
}

// Error is an error response of the node.
type Error struct {
	Type     string   `json:"@type"`            // statement_error or generic_error
	Code     int      `json:"error_code"`       // the HTTP status followed by two more digits
	Message  string   `json:"message"`          // may span lines, with a marker under the error's position; ends with Hint
	Hint     string   `json:"hint,omitempty"`   // what to try
	Reason   string   `json:"reason,omitempty"` // as fault.Code.Reason gives it
	SQLState string   `json:"sqlState,omitempty"`
	Entities []Entity `json:"entities,omitempty"` // results of the statements that succeeded before

	Positions []Position `json:"positions,omitempty"` // of the errors in Message
}

// Position is an error at a place in the text of a request.
type Position struct {
	Offset  int    `json:"offset"` // in bytes, from 0
	Line    int    `json:"line"`   // from 1
	Column  int    `json:"column"` // in characters, from 1
	Message string `json:"message"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap lets fault.CodeOf and errors.Is find the code of Reason.
func (e *Error) Unwrap() error {
	if code, ok := fault.CodeOfReason(e.Reason); ok {
		return code
	}
	return nil
}

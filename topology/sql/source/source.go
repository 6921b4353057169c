package source

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Source is a stream or a table: a topic with columns. Its JSON is stored in the metadata.
type Source struct {
	Name       string   `json:"name"`
	Table      bool     `json:"table,omitempty"`
	Columns    []Column `json:"columns"`
	Topic      string   `json:"topic"`
	Partitions int      `json:"partitions,omitempty"` // of the topic; in a new Source 0 stands for the cluster's default
	Replicas   int      `json:"replicas,omitempty"`   // for a topic that is to be made; 0: the cluster's default

	KeyFormat   string `json:"key_format"`
	ValueFormat string `json:"value_format"`
	Delimiter   rune   `json:"delimiter,omitempty"`
	Unwrapped   bool   `json:"unwrapped,omitempty"`   // WRAP_SINGLE_VALUE = false
	WrappedKey  bool   `json:"wrapped_key,omitempty"` // its one key column is the field of an object

	Timestamp       string `json:"timestamp,omitempty"` // the column that has the event time
	TimestampFormat string `json:"timestamp_format,omitempty"`
	GraceMs         *int64 `json:"grace_ms,omitempty"` // the delay of WATERMARK FOR; nil: not declared

	WindowMs int64 `json:"window_ms,omitempty"` // size of the windows whose start ends each key; 0: none
	Session  bool  `json:"session,omitempty"`   // WindowMs is the gap of sessions, and keys have the end before the start

	// Hashed means that a query writes the topic, so each key is in the partition of its murmur2 hash. Other producers may use
	// other partitioners, so a join repartitions their records.
	Hashed bool `json:"hashed,omitempty"`
}

// Column is a column of a Source.
type Column struct {
	row.Column
	Key       bool `json:"key,omitempty"`
	OnlyInKey bool `json:"only_in_key,omitempty"` // otherwise a key column is also written into the value
	Hidden    bool `json:"hidden,omitempty"`      // it only identifies the rows of a materialized view, and * omits it
	// TimeUnit is that of a time which the records have as a number: one of TIME_UNITS, or "" if it is not declared.
	//
	// Unstable: it is for the engine.
	TimeUnit string `json:"time_unit,omitempty"`
}

// The formats that the planner has to know.
const (
	JSONFormat  = "JSON"
	KafkaFormat = "KAFKA"
	NoFormat    = "NONE"
	// DebeziumFormat is that of captured tables; see package debezium.
	DebeziumFormat = "DEBEZIUM"
	// ActorFormat is that of actors' states in a statement. A stored source has it with their serde, as in ACTOR_JSON.
	ActorFormat = "ACTOR"
)

// HasActorStates reports whether a source is over the changelog of an actor type.
func HasActorStates(s Source) bool {
	return s.ValueFormat == ActorFormat || strings.HasPrefix(s.ValueFormat, ActorFormat+"_")
}

// ErrDeleted is returned by a format.Reader for a value that deletes its key's row, as a null value does.
var ErrDeleted = errors.New("the record deletes its row")

// KeySpec describes the keys of the topic, without the window start at their end.
func (s Source) KeySpec() format.Spec {
	spec := format.Spec{Topic: s.Topic, IsKey: true, Delimiter: s.Delimiter, UnitsPerMs: s.unitsPerMs()}
	for _, c := range s.Columns {
		if c.Key {
			spec.Columns = append(spec.Columns, c.Column)
		}
	}
	spec.Unwrapped = len(spec.Columns) == 1 && !s.WrappedKey
	return spec
}

// ValueSpec describes the values of the topic.
func (s Source) ValueSpec() format.Spec {
	spec := format.Spec{Topic: s.Topic, Unwrapped: s.Unwrapped, Delimiter: s.Delimiter, UnitsPerMs: s.unitsPerMs()}
	for _, c := range s.Columns {
		if !c.OnlyInKey {
			spec.Columns = append(spec.Columns, c.Column)
		}
	}
	return spec
}

// Check returns an error if the source cannot be read, for example because its formats cannot carry its columns.
func (s Source) Check(formats format.Formats) error {
	for _, name := range []string{s.KeyFormat, s.ValueFormat} {
		if formats[name] == nil {
			known := slices.Sorted(maps.Keys(formats))
			return fmt.Errorf("there is no format %q here, only %s%s", name, strings.Join(known, ", "), syntax.DidYouMean(name, known))
		}
	}
	keys, values := s.KeySpec(), s.ValueSpec()
	if s.Table && len(keys.Columns) == 0 {
		return errors.New("a table needs a key; write PRIMARY KEY after the type of the column that the records' keys hold")
	}
	if !s.Table && s.ValueFormat == DebeziumFormat {
		return errors.New("the format DEBEZIUM updates and deletes rows; write CREATE TABLE, or read the change events as JSON")
	}
	if s.Unwrapped && len(values.Columns) != 1 {
		return fmt.Errorf("WRAP_SINGLE_VALUE = false is for one column in the value, not %d", len(values.Columns))
	}
	if len(keys.Columns) > 0 {
		if _, err := formats[s.KeyFormat].Reader(keys, format.AllSlots(len(keys.Columns))); err != nil {
			return fmt.Errorf("KEY_FORMAT %s: %w", s.KeyFormat, err)
		}
	}
	if _, err := formats[s.ValueFormat].Reader(values, format.AllSlots(len(values.Columns))); err != nil {
		return fmt.Errorf("VALUE_FORMAT %s: %w", s.ValueFormat, err)
	}
	_, _, err := s.Clock()
	return err
}

// Clock finds the column with the event time, and its parser. read is nil if the records' own timestamps are used.
func (s Source) Clock() (c Column, read func(row.Value) (ms int64, ok bool), err error) {
	if s.Timestamp == "" {
		return c, nil, nil
	}
	at := Find(s.ColumnNames(), syntax.Name{Text: s.Timestamp})
	if at < 0 {
		return c, nil, fmt.Errorf("TIMESTAMP: there is no column %s%s", syntax.QuoteName(s.Timestamp),
			syntax.DidYouMean(s.Timestamp, s.ColumnNames()))
	}
	switch c = s.Columns[at]; {
	case c.OnlyInKey:
		return c, nil, errors.New("TIMESTAMP takes a column of the value, not one of the key")
	case c.Type.Kind == row.Varchar && s.TimestampFormat != "":
		parse, err := expr.TimeParser(s.TimestampFormat)
		if err != nil {
			return c, nil, fmt.Errorf("TIMESTAMP_FORMAT: %w", err)
		}
		return c, func(v row.Value) (int64, bool) { return parse(v.Text) }, nil
	case c.Type.Kind == row.Varchar:
		return c, func(v row.Value) (int64, bool) {
			t, err := row.ParseText(row.Of(row.Timestamp), v.Text)
			return t.Int(), err == nil && t.Set
		}, nil
	case s.TimestampFormat != "":
		return c, nil, fmt.Errorf("TIMESTAMP_FORMAT is for a VARCHAR, and %s is %s; leave it out", syntax.QuoteName(c.Name), c.Type)
	case c.Type.Kind == row.BigInt, c.Type.Kind == row.Timestamp:
		return c, func(v row.Value) (int64, bool) { return v.Int(), v.Set && !row.IsInfinite(row.Timestamp, v) }, nil
	}
	return c, nil, fmt.Errorf("TIMESTAMP takes a BIGINT, a TIMESTAMP or a VARCHAR, and %s is %s", syntax.QuoteName(c.Name), c.Type)
}

// ColumnNames returns the names of the declared columns.
func (s Source) ColumnNames() []string {
	names := make([]string, len(s.Columns))
	for i, c := range s.Columns {
		names[i] = c.Name
	}
	return names
}

// Find returns the index of the name that n matches, or -1. An exact spelling has priority.
func Find(names []string, n syntax.Name) int {
	if at := slices.Index(names, n.Text); at >= 0 {
		return at
	}
	return slices.IndexFunc(names, n.Matches)
}

// NoColumn is the error for a name that is not among the known columns.
func NoColumn(n syntax.Name, where string, known []string) error {
	hint := syntax.DidYouMean(n.Text, known)
	if hint == "" && n.Quoted {
		hint = "; a text stands in single quotes, as " + syntax.QuoteString(n.Text)
	}
	return syntax.Errorf(n.Pos, "there is no column %s in %s%s", syntax.QuoteName(n.Text), where, hint)
}

// Env is the environment that statements are bound against.
type Env struct {
	// Source finds a stream or a table. Its errors are *syntax.Error.
	Source    func(n syntax.Name) (Source, error)
	Formats   format.Formats
	Functions []expr.Function
	// Failed is called for expressions that fail; see expr.Scope.
	Failed func(at syntax.Pos, why string)
	// MisreadConstant is that of expr.Scope. It may be nil.
	//
	// Unstable: it is for the engine.
	MisreadConstant func(warning string)
	// Interrupted is polled while a statement is compiled. Its error ends that, and is passed on. It may be nil.
	//
	// Unstable: it is for the engine.
	Interrupted func() error
	// Hold is told the bytes that compiling a statement is about to use. Its error ends that, and is passed on. It must be nil if the
	// compiled query is to run.
	//
	// Unstable: it is for the engine.
	Hold func(compiled, values int64) error
	// Stored lifts the limit on compiled expressions, for a query that an earlier release may have accepted.
	//
	// Unstable: it is for the engine.
	Stored bool
	// Infinite is asked before INSERT … VALUES writes an infinite date or timestamp. Its error refuses that. It may be nil.
	//
	// Unstable: it is for the engine.
	Infinite func() error
	// Complete may fill in the omitted columns of a row of INSERT … VALUES, and may keep the row. Its error refuses it. It may be nil.
	//
	// Unstable: it is for the engine.
	Complete func(r row.Row, omitted []int) error
	// TruncatedKey is told of a value of INSERT … VALUES for which Column.Truncates holds, in a key. Its error refuses the row.
	// It may be nil.
	//
	// Unstable: it is for the engine.
	TruncatedKey func(c Column, at syntax.Pos) error
	// Target, if set, finds what an INSERT writes to, in place of Source.
	//
	// Unstable: it is for the engine.
	Target func(n syntax.Name) (Source, error)
}

// TargetOf finds the stream or the table that an INSERT writes to.
func TargetOf(i *syntax.Insert, env Env) (Source, error) {
	if env.Target != nil {
		return env.Target(i.Into)
	}
	return env.Source(i.Into)
}

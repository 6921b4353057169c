package sql

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/legacy"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

type (
	// Source is a stream or a table: a topic with columns.
	Source = source.Source
	// Column is a column of a Source.
	Column = source.Column
	// Env is the environment that statements are bound against.
	Env = source.Env
	// Record is a record of INSERT … VALUES.
	Record = source.Record
	// RecordReader reads the records of a source outside a query.
	RecordReader = source.RecordReader
	// Misfit counts the records of a topic that a declaration cannot read.
	Misfit = source.Misfit
	// Options configures how a query runs.
	Options = legacy.Options
	// Plan is a query that is ready to run.
	Plan = legacy.Plan
	// Pull is a SELECT that is served from the state stores of a running query.
	Pull = legacy.Pull
)

const (
	// NewestRevision is the highest Options.Revision.
	NewestRevision = legacy.NewestRevision
	// DefaultMaxAhead is the default of Options.MaxAhead.
	DefaultMaxAhead = legacy.DefaultMaxAhead
)

// Func makes a Go function a user-defined function (UDF) of SQL; see expr.Func.
func Func(name string, f any) expr.Function { return expr.Func(name, f) }

// Compile plans a *syntax.Create with AS, a *syntax.Insert with a SELECT, or a *syntax.Select. Errors are *syntax.Error, joined.
func Compile(st syntax.Statement, env Env, o Options) (*Plan, error) {
	return legacy.Compile(st, env, o)
}

// CompilePull plans a SELECT without EMIT over the table that keeper writes. ok is false if the topic has to be read instead.
func CompilePull(s *syntax.Select, env Env, keeper *Plan) (_ *Pull, ok bool, err error) {
	return legacy.CompilePull(s, env, keeper)
}

// Declare builds the Source of a CREATE without AS. If the statement names no columns, or only key columns, the caller adds the
// others and calls Check. Errors are *syntax.Error, joined.
func Declare(c *syntax.Create, env Env) (Source, error) {
	if err := inPublic(c.Name); err != nil {
		return Source{}, err
	}
	return source.Declare(c, env)
}

// Values builds the records of INSERT … VALUES. A format with a schema registry blocks. Errors are *syntax.Error.
func Values(i *syntax.Insert, env Env) (into Source, records []Record, err error) {
	if err := inPublic(i.Into); err != nil {
		return Source{}, nil, err
	}
	return source.Values(i, env)
}

// inPublic refuses a name with another schema, which would be taken for the bare name.
func inPublic(n syntax.Name) error {
	if n.Schema == nil || n.Schema.Matches("public") {
		return nil
	}
	return syntax.Errorf(n.Schema.Pos, "only a node has schemas other than public; leave %s out", syntax.QuoteName(n.Schema.Text))
}

// NewRecordReader returns a reader for a source. Its errors are those of Source.Check.
func NewRecordReader(s Source, formats format.Formats) (r *RecordReader, err error) {
	return source.NewRecordReader(s, formats)
}

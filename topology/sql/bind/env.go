package bind

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Env is what a query is bound against.
type Env struct {
	// Scope has the dialect, the functions and the session's hooks. Its Resolve, Failed and Builds are not used. The error of its
	// Interrupted is passed on.
	Scope expr.Scope
	// Parameters are the types that the client gave for $1, $2 and so on. Missing ones and those of kind row.Unknown are inferred.
	Parameters []row.Type
	// NoRules, if set, says why the plan must not have a row.Type with Rules. Casts then mean what they did in release 0.3.0.
	NoRules error
	// Relation finds a name of FROM, also within views. schema is zero if it was not written. Its errors are passed on.
	Relation func(schema, name syntax.Name) (Relation, error)
	// Target, if set, finds the name that a statement writes to, in place of Relation.
	//
	// Unstable: it is for the engine.
	Target func(name syntax.Name) (Relation, error)
	// Search, if set, returns the schema for a name of FROM that has none, outside views. It may be zero. Its errors are passed on.
	//
	// Unstable: it is for the engine.
	Search func(name syntax.Name) (schema syntax.Name, _ error)
	// Public lists the names that mean the same with and without the schema public, outside views.
	Public []string
	// Databases, if set, tells where the rows of a source come from.
	Databases func(source.Source) rel.Databases
}

// Relation is what a name stands for: a Source, a View, or else constant Rows with their Columns.
type Relation struct {
	Schema string // that a column's name may begin with; "": any

	Source *source.Source
	View   *View

	Columns []row.Column // * omits one that is named tableoid, as in PostgreSQL
	Rows    []row.Row

	// Expanded, if set, is called when * or a whole row stands for the relation's columns.
	Expanded func()
}

// View is a stored query. Its dialect is always syntax.Postgres, and it keeps that meaning within a query of the other dialect.
type View struct {
	Query   *syntax.Query
	Columns []string // renames its first columns
	Public  []string // see Env
}

// Output is a continuous query in ksqlDB's form, with the keys of its results and their destination.
type Output struct {
	// Plan has the sink's columns first, in order and with their types. All columns of its root are needed.
	Plan *rel.Plan
	// Sink is zero for a SELECT. Its formats are not checked.
	Sink source.Source
	// Key lists the root's columns that are the key of a result, without its window. With a Sink they are its key columns.
	// A SELECT has one only with Upsert, and has none if its rows have no key in ksqlDB's sense.
	Key []int
	// WindowStart is the root's BIGINT column with the start of the result's window, or -1. WindowEnd is set for sessions only.
	WindowStart, WindowEnd int
	// Upsert means that a result replaces the previous one with its key and window, and that deletions are emitted.
	Upsert bool
	// KeepsKey means that each result is written with the key bytes of its source record.
	KeepsKey bool
}

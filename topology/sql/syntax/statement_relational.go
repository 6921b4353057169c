package syntax

import "time"

// CreateView is CREATE VIEW or CREATE MATERIALIZED VIEW. The query of a materialized view always has the dialect Postgres.
type CreateView struct {
	Written
	Materialized, OrReplace, IfNotExists bool
	Name                                 Name
	Columns                              []Name
	With                                 []Property
	Query                                *Query

	// NoData is WITH NO DATA.
	//
	// Unstable: it is for the engine.
	NoData bool
}

// DropView is DROP VIEW or DROP MATERIALIZED VIEW.
type DropView struct {
	Written
	Materialized, IfExists, Cascade, DeleteTopic bool
	Name                                         Name
}

// Watermark is WATERMARK FOR column AS column - delay in a declaration.
type Watermark struct {
	Column Name
	Delay  time.Duration
}

// Connector is CREATE, DROP, DESCRIBE or SHOW for connectors. Verb holds that keyword.
type Connector struct {
	Written
	Verb        string
	Type        string // SOURCE, SINK, or "" if not written
	Name        Name
	With        []Property
	Conditional bool // IF EXISTS or IF NOT EXISTS
}

// SessionCommand is a statement that only concerns a PostgreSQL connection.
type SessionCommand struct {
	Written
	// Verb is BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE, ROLLBACK TO, SET TRANSACTION, DEALLOCATE, DISCARD, RESET, SHOW, UNLISTEN,
	// DECLARE, FETCH, MOVE, CLOSE or COPY. Synonyms such as END are read as these.
	Verb    string
	Name    Name       // of the savepoint, prepared statement, setting or cursor; zero for ALL
	Query   *Query     // of DECLARE, and of COPY … TO STDOUT
	Count   int64      // of FETCH and MOVE; -1: ALL
	Options []Property // such as FORMAT, HEADER, BINARY, HOLD, ISOLATION and READ ONLY
}

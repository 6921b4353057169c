package syntax

// SchemaCommand is CREATE SCHEMA or DROP SCHEMA. Verb holds the first keyword.
//
// Unstable: it is for the engine.
type SchemaCommand struct {
	Written
	Verb        string
	Names       []Name // CREATE has one
	Owner       Name   // of AUTHORIZATION, or zero
	Conditional bool   // IF EXISTS or IF NOT EXISTS
	Cascade     bool
}

// Alter is ALTER of a relation or a schema. It has one of NewName, Owner and Key.
//
// Unstable: it is for the engine.
type Alter struct {
	Written
	Object   string // TABLE, STREAM, VIEW, MATERIALIZED VIEW or SCHEMA
	IfExists bool
	Name     Name
	NewName  Name
	Owner    Name
	Key      string // the text of a primary key, as a declaration has it among its columns
}

// Comment is COMMENT ON.
//
// Unstable: it is for the engine.
type Comment struct {
	Written
	Object       string // as in Alter, or COLUMN
	Name, Column Name
	Comment      string // "": it is removed
}

// Refresh is REFRESH MATERIALIZED VIEW.
//
// Unstable: it is for the engine.
type Refresh struct {
	Written
	Name Name
}

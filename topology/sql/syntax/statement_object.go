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

// DropList is a DROP of several relations. One of a single relation is a Drop or a DropView.
//
// Unstable: it is for the engine.
type DropList struct {
	Written
	Object                         string // TABLE, STREAM, VIEW or MATERIALIZED VIEW
	Names                          []Name
	IfExists, Cascade, DeleteTopic bool
}

// List returns the statement as a list with one name.
//
// Unstable: it is for the engine.
func (d *Drop) List() *DropList {
	list := &DropList{d.Written, "STREAM", []Name{d.Name}, d.IfExists, d.Cascade, d.DeleteTopic}
	if d.Table {
		list.Object = "TABLE"
	}
	return list
}

// List returns the statement as a list with one name.
//
// Unstable: it is for the engine.
func (d *DropView) List() *DropList {
	list := &DropList{d.Written, "VIEW", []Name{d.Name}, d.IfExists, d.Cascade, d.DeleteTopic}
	if d.Materialized {
		list.Object = "MATERIALIZED VIEW"
	}
	return list
}

// and returns the list with more names.
func (d *DropList) and(more []Name) *DropList {
	d.Names = append(d.Names, more...)
	return d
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

// Package pgcatalog presents streams, tables and views as PostgreSQL 15's system catalog: the tables of pg_catalog and
// information_schema, the functions that read them, the OIDs of types, and the settings of a session.
//
//	[]Relation, Session → Catalog → Table: rows for the binder
//	                              → Functions: for expr.Scope
//
// Invariants:
//   - A Catalog shows only the relations that it was given, and asks for them only when a query needs them.
//   - The OID of a relation is a hash of its name, so all nodes agree on it. Only a collision moves it.
//   - A table has the columns that it has in PostgreSQL. It is empty if Millstream has no such objects. Operators and casts
//     are part of the grammar here, so pg_operator and pg_cast are empty too.
//   - A setting accepts only values that the node honours, or that cannot change a result.
//
// The package must not do I/O, check ACLs, or look at the text of the query that reads it.
package pgcatalog

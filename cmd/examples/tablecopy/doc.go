// Command tablecopy makes a topic of a table, and a table of that topic, with two connectors and no code between them. It links only
// the plugins and the driver that it names.
//
//	orders in shop.db → sql-source → topic orders → sql-sink → orders in copy.db
//
// Given a database of PostgreSQL with wal_level=logical and one of its tables, it follows every change of that table instead, until
// Ctrl-C, and then drops its replication slot:
//
//	go run ./cmd/examples/tablecopy postgres://USER:PASSWORD@localhost/shop public.orders
package main

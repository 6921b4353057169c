// Command tablecopy copies a table to a topic, and that topic to another table, with two connectors and no code between them. It
// links only the plugins and the driver that it names.
//
//	orders in shop.db → sql-source → topic orders → sql-sink → orders in copy.db
//
// Given a PostgreSQL database with wal_level=logical and one of its tables, it captures every change of that table (change data
// capture) instead, until Ctrl-C, and then drops its replication slot:
//
//	go run ./cmd/examples/tablecopy postgres://USER:PASSWORD@localhost/shop public.orders
package main

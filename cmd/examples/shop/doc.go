// Command shop keeps the revenue of each country in a table of PostgreSQL, from the changes of two other tables:
//
//	customers, orders → postgres-cdc → SQL: join and sum → sql-sink → revenue
//
// It needs a database with wal_level=logical. There it makes the schema shop_example, places orders, prints the table once it equals
// PostgreSQL's own answer, and removes all that it has made. A second URL is used by the sink instead, such as that of a PgBouncer:
//
//	go run ./cmd/examples/shop postgres://USER:PASSWORD@localhost/DATABASE
package main

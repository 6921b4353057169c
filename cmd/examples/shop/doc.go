// Command shop maintains the revenue per country in a PostgreSQL table, by change data capture from two other tables:
//
//	customers, orders → postgres-cdc → SQL: join and sum → sql-sink → revenue
//
// It needs a database with wal_level=logical. There it creates the schema shop_example, places orders, prints the table once it
// equals PostgreSQL's own result, and removes everything that it has created. An optional second URL, such as that of a
// PgBouncer, is used by the sink:
//
//	go run ./cmd/examples/shop postgres://USER:PASSWORD@localhost/DATABASE
package main

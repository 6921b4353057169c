// Package pgtools runs PostgreSQL's tools, unmodified, against a node and against a real PostgreSQL, and compares what they print.
//
//	testdata/shop.sql → a node      → the tool → output ┐
//	                  → PostgreSQL  → the tool → output ┴ equal
//
// Both servers get the same user and the same name of the database. A test is skipped if its tool is not in $CI_TOOLS:
//
//	.ci/install python/pgtools && .ci/install python/duckdb && .ci/install python/dbt && .ci/install node/pgtools
//	go test -tags integration ./tests/pgtools -run Pgcli
//
// The package has only tests.
package pgtools

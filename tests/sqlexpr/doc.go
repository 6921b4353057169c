// Package sqlexpr compares the expressions and aggregates of the dialect postgres with a real PostgreSQL: result type, text and
// SQLSTATE.
//
// testdata/cases.txt has answers that were recorded from PostgreSQL 15, so that plain go test checks them without a server. To add
// cases, append expressions and run
//
//	go test -tags integration ./tests/sqlexpr -run Recorded -rewrite
//
// testdata/grammar.txt has the values and shapes from which the seeded tests build random expressions.
package sqlexpr

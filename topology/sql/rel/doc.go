// Package rel is the relational plan of a SQL query.
//
//	syntax → bind → rel → rewrite → dataflow (a topology: persistent and push queries)
//	                              → batch (a SELECT that ends, and the catalog)
//
// Invariants:
//   - A plan means a multiset of rows, whichever backend runs it. A rewrite keeps that meaning.
//   - Nodes and expressions are immutable once built, so they may be shared.
//   - Expressions have no names left: columns are Refs, and subqueries are Subplans.
//   - The plans of persistent queries are stored, so the meaning of a node never changes.
//
// The package must not do I/O or evaluate plans.
package rel

// Package bind turns the syntax tree of a query into a relational plan: it resolves names, checks types, infers the types of
// parameters, and inlines views and WITH.
//
// While a query is bound, each column is a *column, and expressions point to it. They get their positions, as rel.Ref or
// rel.Outer, only when the node that evaluates them is built.
//
// Invariants:
//   - The rules are PostgreSQL's. The dialect ksql differs where ksql.go says so, and agrees with package legacy.
//   - Plans are naive: package rewrite finds join keys and prunes columns.
//   - Work and nesting are bounded, whatever views and WITH expand to.
//
// The package must not do I/O or read rows.
package bind

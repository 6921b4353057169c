// Package tpch is a workload derived from the TPC-H specification of the Transaction Processing Performance Council: its eight tables,
// its 22 queries, and seeded rows and changes. The rows are not those of dbgen. Their domains are small, so that every query has a
// result on a few thousand rows. Figures from it are not comparable to published TPC-H results.
//
// It only returns SQL text for PostgreSQL, and must not do I/O.
package tpch

// Package syntax parses SQL text to a syntax tree with positions, and formats an expression as text.
//
//	text → lexer (a token at a time) → parser (recursive descent; precedence climbing for expressions) → []Statement
//
// Parse reads the grammar of release 0.2.0, and its trees never change. ParseDialect reads the full grammar with the same parser. It
// replaces special forms by calls, as PostgreSQL does: EXTRACT(YEAR FROM t) is extract('year', t).
//
// Invariants:
//   - The dialect KSQL accepts what Parse does, with equal expressions, except in a materialized view. It reserves no further word.
//   - A tree is at most MaxDepth deep, so code that reads it may recurse. A named window may add as much again.
//   - The output of Text, QuoteName and QuoteString parses back to their input.
//   - A word is reserved only if it could be mistaken for a name at the start of an expression.
//   - A feature of other dialects that this one lacks is rejected by name, not as a syntax error.
//
// The package must not know which streams, columns or functions exist.
package syntax

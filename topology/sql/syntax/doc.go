// Package syntax parses SQL text to a syntax tree with positions, and formats an expression as text.
//
//	text → lexer (a token at a time) → parser (recursive descent; precedence climbing for expressions) → []Statement
//
// Invariants:
//   - A tree is at most MaxDepth deep, so code that reads it may recurse.
//   - The output of Text, QuoteName and QuoteString parses back to their input.
//   - A word is reserved only if it could be mistaken for a name at the start of an expression.
//   - A feature of other dialects that this one lacks is rejected by name, not as a syntax error.
//
// The package must not know which streams, columns or functions exist.
package syntax

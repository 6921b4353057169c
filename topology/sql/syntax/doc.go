// Package syntax turns the text of SQL into a tree with positions, and an expression back into text.
//
//	text → lexer (a token at a time) → parser (recursive descent; precedence climbing for expressions) → []Statement
//
// Invariants:
//   - A tree is at most MaxDepth deep, so whoever reads it may recurse.
//   - What Text, QuoteName and QuoteString write parses back to what they were given.
//   - A word is reserved only if it could not be told from a name where an expression begins.
//   - What other dialects have and this one lacks is refused by its name, not as a fault of syntax.
//
// It must not know which streams, columns or functions there are.
package syntax

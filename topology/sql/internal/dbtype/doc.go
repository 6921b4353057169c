// Package dbtype has the rules by which a database compares and prints the types that have no row.Kind of their own.
//
// A value keeps the form that its record has, so topics read the same with and without rules. Only its type carries Rules, and
// everything that compares values goes through two functions of them:
//
//	type                    value     Canonical (equality)   Key (order)
//	char(3)                 "NL "     "NL"                   "NL"
//	citext                  "Ann"     "ann"                  "ann"
//	enum (low, high)        "high"    "high"                 00 00 00 02
//
// Two values have the same Key exactly if they have the same Canonical. Both are in state stores, so their results for given Rules
// never change. Where they may differ from the database, Rules.Exactness says so, and the statement gets a warning.
//
// The package knows neither rows nor plans.
package dbtype

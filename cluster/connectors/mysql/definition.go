package mysql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// effect is a change that a statement makes to the rows of a table without logging them. A table without a name means all tables
// of its database.
type effect struct {
	capture.Gap
	table  capture.Name
	column string // if only that column is affected
}

// words holds the remaining tokens of a statement.
type words []string

func (w *words) next() (word string) {
	if len(*w) > 0 {
		word, *w = (*w)[0], (*w)[1:]
	}
	return word
}

func (w *words) is(keywords ...string) bool {
	return len(*w) > 0 && slices.ContainsFunc(keywords, func(one string) bool { return strings.EqualFold(one, (*w)[0]) })
}

// skip skips these keywords, and reports whether there was one.
func (w *words) skip(keywords ...string) (found bool) {
	for ; w.is(keywords...); found = true {
		w.next()
	}
	return found
}

func (w *words) table(database string) capture.Name {
	name := unquote(w.next())
	if w.skip(".") {
		return capture.Name{Space: name, Table: unquote(w.next())}
	}
	return capture.Name{Space: database, Table: name}
}

// split splits at the commas outside brackets.
func (w words) split() (parts []words) {
	depth, from := 0, 0
	for i, word := range w {
		switch {
		case word == "(":
			depth++
		case word == ")":
			depth--
		case word == "," && depth == 0:
			parts, from = append(parts, w[from:i]), i+1
		}
	}
	return append(parts, w[from:])
}

// effectsOf parses just enough of a DDL statement to know which rows it changes.
func effectsOf(sql, database string) (all []effect) {
	w := words(tokens(sql))
	gone := func(n capture.Name, why string) {
		all = append(all, effect{Gap: capture.Gap{Why: why, Removed: true}, table: n})
	}
	verb := strings.ToUpper(w.next())
	replaces := verb == "CREATE" && w.skip("OR", "REPLACE")
	w.skip("ONLINE", "OFFLINE")
	ignores := w.skip("IGNORE")
	whole := w.is("DATABASE", "SCHEMA")
	if !whole && !w.is("TABLE", "TABLES") {
		return nil
	}
	w.next()
	w.skip("IF", "NOT", "EXISTS")
	switch {
	case whole && (verb == "DROP" || replaces):
		gone(capture.Name{Space: unquote(w.next())}, "its database was dropped")
	case whole:
	case verb == "DROP", replaces:
		for _, part := range w.split() {
			gone(part.table(database), "it was dropped")
		}
	case verb == "RENAME":
		for _, part := range w.split() {
			gone(part.table(database), "it was renamed, or swapped with another")
			for len(part) > 0 && !part.skip("TO") {
				part.next()
			}
			gone(part.table(database), "another table was renamed to it")
		}
	case verb == "ALTER":
		n := w.table(database)
		if w.skip("NOWAIT"); w.skip("WAIT") {
			w.next()
		}
		if ignores {
			gone(n, "ALTER IGNORE may have deleted rows")
		}
		for _, part := range w.split() {
			all = append(all, alteration(part, n, database)...)
		}
	}
	return all
}

// alteration reads one part of ALTER TABLE. Changes of a type are found in the catalog.
func alteration(w words, n capture.Name, database string) (all []effect) {
	gone := func(n capture.Name, why string) []effect {
		return []effect{{Gap: capture.Gap{Why: why, Removed: true}, table: n}}
	}
	ofColumn := func(name, why string) []effect {
		return []effect{{Gap: capture.Gap{Why: fmt.Sprintf(why, name)}, table: n, column: name}}
	}
	switch verb := strings.ToUpper(w.next()); {
	case verb == "DISCARD", verb == "IMPORT":
		return gone(n, "its tablespace was discarded or imported")
	case slices.Contains([]string{"DROP", "TRUNCATE", "EXCHANGE", "CONVERT"}, verb) && w.is("PARTITION"), verb == "CONVERT" && w.is("TABLE"):
		all = gone(n, "a partition was dropped, truncated, exchanged or attached")
		for len(w) > 0 && !w.skip("TABLE") {
			w.next()
		}
		if len(w) > 0 {
			all = append(all, gone(w.table(database), "it was exchanged with a partition")...)
		}
	case verb == "RENAME" && w.skip("COLUMN"), verb == "CHANGE":
		w.skip("COLUMN", "IF", "EXISTS")
		from := unquote(w.next())
		if w.skip("TO"); len(w) > 0 && unquote(w[0]) != from {
			return []effect{{Gap: capture.Rename(from, unquote(w[0])), table: n, column: unquote(w[0])}}
		}
	case verb == "RENAME" && !w.is("INDEX", "KEY"):
		w.skip("TO", "AS")
		return append(gone(n, "it was renamed"), gone(w.table(database), "another table was renamed to it")...)
	case verb == "ADD" && !w.is("INDEX", "KEY", "CONSTRAINT", "PRIMARY", "UNIQUE", "FOREIGN", "FULLTEXT", "SPATIAL", "CHECK", "PARTITION"):
		if w.skip("COLUMN", "IF", "NOT", "EXISTS"); w.is("(") && len(w) > 1 {
			w = w[1 : len(w)-1]
		}
		for _, column := range w.split() {
			if name := unquote(column.next()); fills(column) {
				all = append(all, ofColumn(name, "column %q was added with a default")...)
			}
		}
	}
	return all
}

// fills reports whether the definition of a new column gives values to existing rows.
func fills(w words) bool {
	for len(w) > 0 {
		word := strings.ToUpper(w.next())
		if word == "DEFAULT" && !w.is("NULL") || word == "NOT" && w.is("NULL") ||
			slices.Contains([]string{"AUTO_INCREMENT", "SERIAL", "AS", "PRIMARY"}, word) {
			return true
		}
	}
	return false
}

package mysql

// The catalog has today's foreign keys, while the log may be read days later. So the keys that cascade to a table are stored with its
// sync state. A key is added when the log has its DDL, and removed only when the log has reached a catalog without it.

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// cascadesTo returns the foreign keys whose actions may reach a table, also through other tables.
func cascadesTo(n capture.Name, keys []foreignKey) (all []capture.Cascade) {
	reached := []capture.Name{n}
	for i := 0; i < len(reached); i++ {
		for _, k := range keys {
			if k.child != reached[i] || k.onDelete == "" && k.onUpdate == "" {
				continue
			}
			all = append(all, capture.Cascade{Parent: k.parent, Column: k.column, OnDelete: k.onDelete != "", OnUpdate: k.onUpdate != ""})
			if !slices.Contains(reached, k.parent) {
				reached = append(reached, k.parent)
			}
		}
	}
	return all
}

// addedCascades finds the foreign keys with actions that an ALTER TABLE adds.
func addedCascades(sql, database string) (child capture.Name, all []capture.Cascade) {
	w := words(tokens(sql))
	if !w.skip("ALTER", "ONLINE", "OFFLINE", "IGNORE") || !w.skip("TABLE") {
		return child, nil
	}
	w.skip("IF", "EXISTS")
	child = w.table(database)
	for len(w) > 0 {
		if w.skip("REFERENCES") {
			all = append(all, w.reference(child.Space)...)
		} else {
			w.next()
		}
	}
	return child, all
}

// reference reads what follows REFERENCES.
func (w *words) reference(database string) (all []capture.Cascade) {
	c, columns := capture.Cascade{Parent: w.table(database)}, []string{""} // "" stands for any column
	if w.skip("(") {
		for columns = nil; len(*w) > 0 && !w.skip(")"); w.skip(",") {
			columns = append(columns, unquote(w.next()))
		}
	}
	w.skip("MATCH", "FULL", "PARTIAL", "SIMPLE")
	for w.skip("ON") {
		acts := &c.OnUpdate
		if w.is("DELETE") {
			acts = &c.OnDelete
		}
		w.next()
		*acts = w.skip("CASCADE", "SET", "NULL", "DEFAULT")
		w.skip("RESTRICT", "NO", "ACTION")
	}
	for _, c.Column = range columns {
		if c.OnDelete || c.OnUpdate {
			all = append(all, c)
		}
	}
	return all
}

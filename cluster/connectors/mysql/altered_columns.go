package mysql

// The catalog shows only the outcome of ALTER TABLE. The statement also shows a column that is dropped before it is added again, a type
// that a column has only briefly, and a session that replaces unfit values instead of rejecting them.

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// Parts of the keys of capture.Facts. No column's name has a NUL.
const (
	// factComputed follows a column's name; its value is computedBy. By itself, it marks the facts that are newer than release 0.3.0.
	factComputed = "\x00"
	// factFiltered means that the log leaves out the table's database.
	factFiltered = "\x00filtered" + factComputed
	// factModified is between a column's name in lower case and a type that the log has given it since the catalog was read.
	factModified = "\x00type "
)

// computedBy selects what makes even a strict server give a column other values.
const computedBy = `concat(coalesce(generation_expression, ''), if(extra LIKE '%auto_increment%', 'serial', ''),
	if(data_type = 'timestamp' AND is_nullable = 'NO', 'now', ''))`

// alteredColumns is what an ALTER TABLE does to existing columns.
type alteredColumns struct {
	table    capture.Name
	dropped  []string
	modified []modifiedColumn
	converts bool // any column may get another character set, or become NOT NULL
	binary   bool // see factBinary
}

type modifiedColumn struct{ name, kind string }

func alteredColumnsOf(sql, database string) (a alteredColumns) {
	w := words(tokens(sql))
	if !w.skip("ALTER") {
		return a
	}
	if w.skip("ONLINE", "OFFLINE", "IGNORE"); !w.skip("TABLE") {
		return a
	}
	w.skip("IF", "EXISTS")
	a.table = w.table(database)
	if w.skip("NOWAIT"); w.skip("WAIT") {
		w.next()
	}
	a.binary = namesBinary.MatchString(strings.Join(w, " "))
	for _, part := range w.split() {
		switch verb := strings.ToUpper(part.next()); {
		case verb == "DROP" && !part.is("INDEX", "KEY", "CONSTRAINT", "PRIMARY", "FOREIGN", "CHECK", "PARTITION"):
			part.skip("COLUMN", "IF", "EXISTS")
			a.dropped = append(a.dropped, unquote(part.next()))
		case verb == "MODIFY", verb == "CHANGE":
			if part.skip("COLUMN", "IF", "EXISTS"); verb == "CHANGE" {
				part.next()
			}
			c := modifiedColumn{name: unquote(part.next()), kind: strings.ToLower(part.next())}
			if part.is("(") && c.kind != "enum" && c.kind != "set" && c.kind != "varchar" { // these never round
				c.kind += strings.Join(part[:slices.Index(part, ")")+1], "")
			}
			a.modified = append(a.modified, c)
		case verb == "CONVERT" && part.is("TO"),
			verb == "ADD" && slices.ContainsFunc(part, func(word string) bool { return strings.EqualFold(word, "PRIMARY") }):
			a.converts = true
		}
	}
	return a
}

// isStrict reads sql_mode from the status variables of a statement. Servers write it first, or after the flags.
func isStrict(status []byte) bool {
	const (
		codeFlags, flagsBytes = 0, 4
		codeMode, modeBytes   = 1, 8
		strictModes           = 1<<21 | 1<<22 // STRICT_TRANS_TABLES, STRICT_ALL_TABLES
	)
	if len(status) > flagsBytes && status[0] == codeFlags {
		status = status[1+flagsBytes:]
	}
	return len(status) > modeBytes && status[0] == codeMode && binary.LittleEndian.Uint64(status[1:])&strictModes != 0
}

func (s *stream) alterColumns(ctx context.Context, e *replication.QueryEvent) error {
	a := alteredColumnsOf(string(e.Query), string(e.Schema))
	n := s.named(a.table)
	if a.binary {
		if err := s.log.Note(ctx, n, factBinary); err != nil {
			return err
		}
	}
	for _, c := range a.modified {
		a.converts = a.converts || s.d.settings.Recorded(n).Has(c.name)
		if err := s.log.Note(ctx, n, strings.ToLower(c.name)+factModified+c.kind); err != nil {
			return err
		}
	}
	if err := s.log.NoteColumns(ctx, n, nil, a.dropped); err != nil || !a.converts || isStrict(e.StatusVars) {
		return err
	}
	// The values of a key may have changed too.
	return s.log.Gap(ctx, n, capture.Gap{Why: "ALTER TABLE without a strict sql_mode may have replaced values", Removed: true})
}

// columnGap returns what the changes of one column may have done to its values.
func columnGap(column string, was, is capture.Facts) capture.Gap {
	types, prefix := 0, strings.ToLower(column)+factModified
	for key := range was {
		if strings.HasPrefix(key, prefix) {
			types++
		}
	}
	_, viaBinary := was[factBinary]
	switch from, computed := was[column], is[column+factComputed]; {
	case types > 1, from != "" && from != is[column] && !keepsValues(from, is[column]):
		return capture.Gap{Why: fmt.Sprintf("column %q has another type, which may have changed its values", column)}
	case viaBinary && types > 0 && hasCharset.MatchString(is[column]):
		return capture.Gap{Why: fmt.Sprintf("column %q may have got other values through the character set binary", column)}
	case from == "" && types > 0:
		return capture.Gap{Why: fmt.Sprintf("column %q was added and then altered, which may have changed its values", column)}
	case from != "" && was[factComputed] != "" && computed != "" && computed != was[column+factComputed]:
		return capture.Gap{Why: fmt.Sprintf("ALTER TABLE may have computed new values for column %q", column), Removed: computed == "serial"}
	}
	return capture.Gap{}
}

package sql

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns    = 1000
	maxKeyColumns = 16
	maxTables     = 10_000 // that are remembered
)

// table is what is known of a table that exists.
type table struct {
	columns   map[string]declared // by folded name
	key       []string
	generated map[string]bool // by folded name; nothing can be written to these

	own, linked, cascades, noUpsert bool // see Dialect.Traits

	// What the records have shown.
	recordKey []field // of the first that had one
	otherKey  bool    // see edit.otherKey
	unwrapped bool    // rows come without an envelope
	filled    bool    // it has rows, so it gets no key
}

// look returns nil if the table does not exist.
func (s *sink) look(n tableName) (*table, error) {
	columns, key, err := s.db.describe(n)
	if errors.Is(err, ErrNoTable) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	_, generated, err := s.db.all(s.db.Generated, n.schema, n.name)
	if err != nil {
		return nil, fmt.Errorf("inspect the table %q: %w", n, err)
	}
	t := &table{columns: map[string]declared{}, key: key, generated: map[string]bool{}}
	for _, row := range generated {
		t.generated[s.db.folded(cellText(row[0]))] = true
	}
	for _, c := range columns {
		t.columns[s.db.folded(c.Name)] = declared{Column: c, digits: -1}
	}
	if err := s.describeDetails(n, t); err != nil {
		return nil, fmt.Errorf("inspect the table %q: %w", n, err)
	}
	if len(s.tables) >= maxTables {
		clear(s.tables)
	}
	s.tables[n] = t
	return t, nil
}

// describeDetails adds the results of Dialect.Declared and Dialect.Traits.
func (s *sink) describeDetails(n tableName, t *table) error {
	if s.db.Declared != "" {
		_, rows, err := s.db.all(s.db.Declared, n.schema, n.name)
		if err != nil {
			return err
		}
		for _, row := range rows {
			texts := cellTexts(row)
			if c, ok := t.columns[s.db.folded(texts[0])]; ok {
				c.typeName, c.Array, c.isElement = texts[1], c.Array || texts[4] == "array", texts[4] == "element"
				c.length, _ = strconv.Atoi(texts[2]) // null: any
				if digits, err := strconv.Atoi(texts[3]); err == nil {
					c.digits = digits
				}
				if texts[4] == "json" {
					c.Kind = JSON
				}
				t.columns[s.db.folded(c.Name)] = c
			}
		}
	}
	if s.db.Traits == "" {
		return nil
	}
	_, rows, err := s.db.all(s.db.Traits, n.schema, n.name)
	has := func(word string) bool {
		return slices.ContainsFunc(rows, func(row []any) bool { return cellText(row[0]) == word })
	}
	t.own, t.linked, t.cascades, t.noUpsert = has("own"), has("linked"), has("cascades"), has("no upsert")
	if t.linked && s.task.Count > 1 {
		s.warn("order", "table %q has foreign keys, and only one task keeps the order of changes across tables: set tasks.max=1", n)
	}
	return err
}

// prepare adapts a table to its edits, and the edits to the table. It runs outside the transaction, since DDL would end that in
// MySQL.
func (s *sink) prepare(to *target) (err error) {
	t := s.tables[to.name]
	if t == nil {
		if strings.EqualFold(to.name.name, s.offsetStore.name.name) {
			return unfit("it is the table of offsets: set table.name.format or offsets.table")
		} else if err := s.checkName(to.name.name); err != nil {
			return err
		} else if t, err = s.look(to.name); err != nil {
			return err
		}
	}
	if t == nil {
		if t, err = s.create(to); t == nil {
			return err
		}
	}
	missing, err := s.missing(to, t)
	if err != nil {
		return err
	}
	for _, c := range missing {
		if t, err = s.evolve(to.name, c); err != nil {
			return err
		}
	}
	was := t
	if t, err = s.followKey(to, t); err == nil && t != was {
		_, err = s.missing(to, t) // decides by the new key
	}
	if err != nil {
		return err
	}
	s.noteKeys(to, t)
	return s.fitAll(to, t)
}

// fitAll builds the cells of all edits, and starts over after widening a column.
func (s *sink) fitAll(to *target, t *table) error {
	for i := 0; i < len(to.edits); i++ {
		err := s.fit(&to.edits[i], t)
		if why, ok := errors.AsType[narrow](err); ok {
			if t, err = s.widen(to.name, t, why); err == nil && t == nil {
				err = ErrNoTable
			}
			i = -1
		}
		if err != nil {
			return err
		}
	}
	to.table = t
	return nil
}

func (s *sink) checkName(name string) error {
	if name == "" || len(name) > s.db.NameBytes || !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		return unfit("%.80q cannot be a name in this database, which takes 1 to %d bytes of text: rename it with a transform",
			name, s.db.NameBytes)
	}
	return nil
}

// missing decides the operation of each edit, and returns the columns that they need and that t, which may be nil, lacks.
func (s *sink) missing(to *target, t *table) (columns []Column, err error) {
	var has map[string]declared
	if t != nil {
		has = t.columns
	}
	at := map[string]int{}
	var plans []*plan
	tries := 0
	to.warned = nil
	for i := range to.edits {
		e := &to.edits[i]
		e.differences = nil // of a decision for an earlier state of the table
		if s.decideByPlan(e, plans) {
			continue
		}
		if err := s.decide(e, t); err != nil {
			return nil, err
		}
		// A plan gives no warnings, so it must not outlast those of its model: a truncation ends them, and a written edit stores none.
		mayBeModel := !e.deleted && !e.half && !e.noted && !s.offsetStore.has(e.record.Place)
		if e.verb == truncate {
			plans = nil
		} else if tries < maxPlans && mayBeModel && i+1 < len(to.edits) {
			if p := s.compile(e, t); p != nil {
				plans = append(plans, p)
			}
			tries++
		}
		for _, f := range e.fields {
			name := s.db.folded(f.name)
			if _, ok := has[name]; ok || e.deleted {
				continue
			}
			c, known := columnFor(f)
			if j, ok := at[name]; ok && known {
				columns[j] = columns[j].joined(c)
			} else if known {
				if err := s.checkName(f.name); err != nil {
					return nil, err
				} else if len(has)+len(columns) >= maxColumns {
					return nil, unfit("it would have more than %d columns: choose some with fields.whitelist", maxColumns)
				}
				at[name], columns = len(columns), append(columns, c)
			}
		}
	}
	return columns, nil
}

// create creates a table with the key of its first row. It returns nil if there are only deletes.
func (s *sink) create(to *target) (*table, error) {
	columns, err := s.missing(to, nil)
	first := slices.IndexFunc(to.edits, func(e edit) bool { return e.verb != leave })
	switch {
	case err != nil || first < 0:
		return nil, err
	case !s.task.Config.Bool("auto.create"):
		return nil, fmt.Errorf("%w: make it, or set auto.create", ErrNoTable)
	case len(columns) == 0:
		return nil, errNoFields
	}
	e := to.edits[first]
	var key []string
	for _, f := range e.fields[:e.keys] {
		key = append(key, f.name)
	}
	st := s.db.statement("CREATE TABLE ", s.db.table(to.name), " (/* "+OwnTable+" */ ")
	for i, c := range columns {
		keys := 0
		if _, ok := s.find(e.fields[:e.keys], c.Name); ok {
			keys = e.keys
		}
		st.add(between(i, ", "), s.db.quote(c.Name), " ", s.db.conn.Type(c, keys))
	}
	if key != nil {
		st.add(", PRIMARY KEY (", s.db.quoteAll(key), ")")
	}
	return s.alter(to.name, func() error {
		if s.db.Mark == "" {
			_, err := s.db.exec(st.add(")", s.db.TableOptions))
			return err
		}
		return s.db.transaction(func() error {
			_, err := s.db.exec(st.add(")", s.db.TableOptions))
			if err == nil {
				_, err = s.db.exec(s.db.statement(fill(s.db.Mark, s.db.table(to.name))))
			}
			return err
		})
	}, func(*table) bool { return true })
}

func (s *sink) evolve(n tableName, c Column) (*table, error) {
	has := func(t *table) bool { _, ok := t.columns[s.db.folded(c.Name)]; return ok }
	if t, err := s.look(n); err != nil || t != nil && has(t) {
		return t, err
	} else if !s.task.Config.Bool("auto.evolve") {
		return nil, unfit("it has no column %q: add it, set auto.evolve, or leave it out with fields.whitelist", c.Name)
	}
	return s.alter(n, func() error {
		_, err := s.db.exec(s.db.statement("ALTER TABLE ", s.db.table(n), " ADD COLUMN ", s.db.quote(c.Name), " ", s.db.conn.Type(c, 0)))
		return err
	}, has)
}

// alter checks the outcome rather than the statement's error, since another task may make the same change concurrently.
func (s *sink) alter(n tableName, do func() error, done func(*table) bool) (*table, error) {
	failed := do()
	t, err := s.look(n)
	switch {
	case err == nil && t != nil && done(t):
		return t, nil
	case failed != nil:
		return nil, fmt.Errorf("make it fit the records: %w", failed)
	case err != nil:
		return nil, err
	}
	return nil, unfit("the database has not made it as it was asked to: check the names of the fields")
}

var errNoFields = unfit("the record has no field with a value")

// fit builds the cells of an edit.
func (s *sink) fit(e *edit, t *table) error {
	if e.verb == leave || e.verb == truncate {
		return nil
	}
	if e.plan != nil && e.plan.table == t {
		return s.fitByPlan(e, t)
	}
	e.columns, e.cells = make([]string, 0, len(e.fields)), make([]any, 0, len(e.fields))
	for i, f := range e.fields {
		c, ok := t.columns[s.db.folded(f.name)]
		switch {
		case !ok && (f.value.Tree == nil || e.verb == removeOne && i >= e.keys): // its type is not known yet, or no row has it
			continue
		case !ok:
			return unfit("it has no column %q to find the row by", f.name)
		case s.db.Fold && slices.Contains(e.columns, c.Name):
			return unfit("two fields mean the column %q, since names in this database are case-insensitive", c.Name)
		}
		cell, err := s.fitField(e, f, c, t)
		if err != nil {
			return err
		}
		e.columns, e.cells = append(e.columns, c.Name), append(e.cells, cell)
	}
	if len(e.cells) == 0 {
		return errNoFields
	}
	return nil
}

// fitField returns a cell, or an error that is narrow or rejects the record.
func (s *sink) fitField(e *edit, f field, c declared, t *table) (any, error) {
	cell, err := s.cell(e, f, c, t)
	if _, isNarrow := errors.AsType[narrow](err); err != nil && !isNarrow {
		return nil, unfit("the value for the column %q %w: alter the column, or change the value with a transform", c.Name, err)
	}
	return cell, err
}

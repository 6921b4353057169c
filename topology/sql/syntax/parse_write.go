package syntax

import "slices"

// startsModify reports whether UPDATE, DELETE or TRUNCATE comes next, perhaps after WITH.
func (p *parser) startsModify() bool {
	if p.tok.key != "WITH" {
		return p.tok.is("UPDATE", "DELETE", "TRUNCATE")
	}
	ahead, depth, closed := p.lexer, 0, false
	for t := ahead.next(); !t.ends() && t.kind != badToken; t = ahead.next() {
		if p.interrupted.Poll(); closed && !t.is(",", "AS") {
			return t.is("UPDATE", "DELETE")
		}
		switch t.key {
		case "(":
			depth++
		case ")":
			depth--
		}
		closed = t.key == ")" && depth == 0
	}
	return false
}

func (p *parser) modify(from Pos) *Modify {
	p.size.depth, p.scope, p.modifying = 0, queryScope{}, true
	defer func() { p.modifying = false }()
	m := &Modify{With: p.commonTables(), Verb: p.expect("UPDATE", "DELETE", "TRUNCATE")}
	switch m.Verb {
	case "TRUNCATE":
		p.truncate(m)
		m.Written = p.written(from)
		return m
	case "UPDATE":
		m.Table = p.writtenTable()
		m.Alias = p.alias(p.tok.key != "SET", []string{"SET"})
		if m.Set = p.assignments(); p.accept("FROM") {
			m.From = p.from()
		}
	case "DELETE":
		p.expect("FROM")
		m.Table = p.writtenTable()
		m.Alias = p.alias(p.tok.key != "USING" && p.mayBeAlias(), []string{"WHERE", "USING"})
		if p.accept("USING") {
			m.From = p.from()
		}
	}
	if p.accept("WHERE") {
		if p.tok.key == "CURRENT" && p.peek().key == "OF" {
			p.refuse("WHERE CURRENT OF", "name the row by its key")
		}
		m.Where = p.expression()
	}
	m.Returning = p.returning()
	p.resolveWindows()
	m.Written = p.written(from)
	return m
}

// mayBeAlias is false for the verb of the next statement, whose semicolon is missing.
func (p *parser) mayBeAlias() bool {
	return !p.tok.is(verbs...) && !p.tok.is("UPDATE", "DELETE", "TRUNCATE")
}

func (p *parser) writtenTable() Name {
	if next := p.peek(); p.tok.key == "ONLY" && next.isName() && next.key != "SET" { // no table inherits from another
		p.advance()
	}
	return p.sourceName()
}

// truncate ignores the options, since there are no sequences and no foreign keys.
func (p *parser) truncate(m *Modify) {
	if !p.peek().ends() {
		p.accept("TABLE")
	}
	for m.Table = p.writtenTable(); p.accept(","); {
		name := p.writtenTable()
		m.From = &JoinedTable{Pos: name.Pos, Left: m.From, Right: &TableRef{Pos: name.Pos, Name: name}}
	}
	if p.acceptAny("RESTART", "CONTINUE") {
		p.expect("IDENTITY")
	}
	p.acceptAny("CASCADE", "RESTRICT")
}

// Truncated lists the tables of a TRUNCATE, of which From has all but the first.
//
// Unstable: it is for the engine.
func (m *Modify) Truncated() (all []Name) {
	for list, ok := m.From.(*JoinedTable); ok; list, ok = list.Left.(*JoinedTable) {
		all = append(all, list.Right.(*TableRef).Name)
	}
	all = append(all, m.Table)
	slices.Reverse(all)
	return all
}

// assignments takes SET a = x, (b, c) = (y, z).
func (p *parser) assignments() (all []Assignment) {
	p.expect("SET")
	p.list(func() {
		at := p.tok.pos
		columns := p.columnNames()
		if columns == nil {
			column := p.anyName("the name of a column")
			if p.tok.is(".", "[", "->") {
				p.refuse("SET of a qualified name or of a part of a value", "write the column's name alone, and its whole value")
			}
			p.expect("=")
			all = append(all, Assignment{column, p.assignedValue()})
			return
		}
		p.expect("=")
		if p.accept("ROW"); p.startsQuery(1) {
			p.refuse("SET of several columns from one subquery", "write UPDATE … FROM, or a subquery for each")
		}
		var values []Expr
		if p.bracketed(func() { values = append(values, p.assignedValue()) }); len(values) != len(columns) {
			p.fail(at, "there are %d values for %d columns", len(values), len(columns))
			return
		}
		for i, column := range columns {
			all = append(all, Assignment{column, values[i]})
		}
	})
	return all
}

func (p *parser) assignedValue() Expr {
	if p.accept("DEFAULT") {
		return &Default{p.last.pos}
	}
	return p.expression()
}

func (p *parser) returning() (items []Item) {
	if p.accept("RETURNING") {
		p.list(func() { items = append(items, p.item()) })
	}
	return items
}

// insertClauses takes what may follow the rows of an INSERT.
func (p *parser) insertClauses(i *Insert) {
	if at := p.tok.pos; p.accept("ON") {
		p.expect("CONFLICT")
		i.OnConflict = p.onConflict(at)
	}
	if p.tok.key == "RETURNING" && i.Persistent() {
		p.refuse("RETURNING of a persistent query", "INSERT … SELECT runs once only with ON CONFLICT")
	}
	i.Returning = p.returning()
	p.resolveWindows()
}

func (p *parser) onConflict(at Pos) *OnConflict {
	c := &OnConflict{Pos: at}
	if p.acceptBoth("ON", "CONSTRAINT") {
		c.Constraint = p.anyName("the name of a constraint")
	} else if c.Columns = p.columnNames(); p.tok.key == "WHERE" {
		p.refuse("ON CONFLICT for a partial index", "name the columns of the primary key alone")
	}
	if p.expect("DO"); p.expect("NOTHING", "UPDATE") != "UPDATE" {
		return c
	}
	if c.Columns == nil && c.Constraint.Text == "" {
		p.fail(at, "ON CONFLICT DO UPDATE needs the columns of the primary key; write ON CONFLICT (id) DO UPDATE")
	}
	if c.Set = p.assignments(); p.accept("WHERE") {
		c.Where = p.expression()
	}
	return c
}

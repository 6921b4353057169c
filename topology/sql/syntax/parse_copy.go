package syntax

import "strings"

// copyCommand takes COPY in either direction, with its options in parentheses or in the older form without them.
func (p *parser) copyCommand(c *SessionCommand) {
	if p.tok.key == "BINARY" && !p.peek().is("TO", "FROM", "(", ".") {
		c.option(p.advance().pos, "FORMAT", "binary")
	}
	switch {
	case p.tok.key == "(":
		c.Query = p.queryInParentheses()
	case p.copiesFrom():
		p.copyIn(c)
		return
	default:
		c.Query = p.copiedTable()
	}
	if p.expect("TO"); !p.accept("STDOUT") {
		p.refuse("COPY to a file or a program", `write TO STDOUT, or use psql's \copy`)
	}
	p.copyOptions(c)
}

// copiesFrom reports whether FROM follows the table and its columns.
func (p *parser) copiesFrom() bool {
	ahead, inList := p.lexer, false
	for t := p.tok; !t.ends() && t.kind != badToken; t = ahead.next() {
		if t.is("FROM", "TO") && !inList {
			return t.key == "FROM"
		}
		inList = t.key == "(" || inList && t.key != ")"
	}
	return false
}

// copyIn takes t [(columns)] FROM STDIN [options] [WHERE condition]. The command has no Query, and its Name is the table. Each column
// becomes a Property with the Name column, which is Quoted if the column was, and the condition's text one with the Name where. The
// names of options are in capitals.
func (p *parser) copyIn(c *SessionCommand) {
	c.Name = p.sourceName()
	for _, name := range p.columnNames() {
		c.Options = append(c.Options, Property{Name{Text: "column", Quoted: name.Quoted, Pos: name.Pos}, name.Text, name.Pos})
	}
	if p.expect("FROM"); !p.accept("STDIN") {
		p.refuse("COPY from a file or a program", `write FROM STDIN, or use psql's \copy`)
	}
	if p.copyOptions(c); p.accept("WHERE") {
		p.textOption(c, "where", func() { p.expression() })
	}
}

func (p *parser) copyOptions(c *SessionCommand) {
	if p.acceptBoth("USING", "DELIMITERS") || p.accept("DELIMITERS") {
		at := p.last.pos
		c.option(at, "DELIMITER", p.stringLiteral("a delimiter"))
	}
	p.accept("WITH")
	if p.tok.key == "(" {
		p.bracketed(func() { p.copyOption(c) })
		return
	}
	for !p.atEnd() && p.tok.key != "WHERE" {
		switch t := p.tok; p.expect("CSV", "BINARY", "HEADER", "DELIMITER", "NULL", "QUOTE", "ESCAPE", "ENCODING", "FORCE", "FREEZE") {
		case "CSV", "BINARY":
			c.option(t.pos, "FORMAT", strings.ToLower(t.key))
		case "HEADER", "FREEZE":
			c.option(t.pos, t.key, "true")
		case "FORCE":
			name := "FORCE_" + p.expect("QUOTE", "NOT", "NULL")
			if name == "FORCE_NOT" {
				name += "_" + p.expect("NULL")
			}
			p.forcedColumns(c, Name{Text: name, Pos: t.pos}, p.list)
		default:
			p.accept("AS")
			c.option(t.pos, t.key, p.stringLiteral("a value"))
		}
	}
}

// copyOption takes one of the options in parentheses.
func (p *parser) copyOption(c *SessionCommand) {
	written := p.anyName("the name of an option")
	switch name := capitals(written.Text); {
	case name == "FORCE_QUOTE", name == "FORCE_NOT_NULL", name == "FORCE_NULL":
		if !p.tok.is("(", "*") {
			p.failCode("22023", p.tok.pos, "%s takes columns in parentheses, or *", name)
		}
		p.forcedColumns(c, Name{Text: name, Pos: written.Pos}, p.bracketed)
	case p.tok.is(",", ")"):
		c.option(written.Pos, name, "true")
	default:
		c.option(written.Pos, name, p.settingValue())
	}
}

// forcedColumns takes * or a list of columns. Each becomes a Property with the same Name. The Value of a quoted name stands between
// double quotes.
func (p *parser) forcedColumns(c *SessionCommand, option Name, list func(each func())) {
	if p.accept("*") {
		c.option(option.Pos, option.Text, "*")
		return
	}
	list(func() {
		column := Name{Text: p.tok.text, Quoted: true, Pos: p.tok.pos}
		if p.tok.kind == stringToken {
			p.advance()
		} else {
			column = p.anyName("the name of a column")
		}
		if column.Quoted {
			column.Text = `"` + column.Text + `"`
		}
		c.Options = append(c.Options, Property{option, column.Text, column.Pos})
	})
}

// copiedTable takes t [(columns)], and returns the query that reads it.
func (p *parser) copiedTable() *Query {
	table := p.tableName()
	s, from := &SelectBody{Pos: table.Pos, From: table}, p.written(table.Pos).Text
	var items []string
	for _, name := range p.columnNames() {
		s.Items = append(s.Items, Item{Pos: name.Pos, Expr: &ColumnRef{Pos: name.Pos, Name: name}})
		items = append(items, nameText(name))
	}
	if items == nil {
		s.Items, items = []Item{{Pos: table.Pos}}, []string{"*"}
	}
	return &Query{Written: Written{table.Pos, "SELECT " + strings.Join(items, ", ") + " FROM " + from}, Body: s}
}

package syntax

import "strings"

// copyOut takes COPY … TO STDOUT, with its options in parentheses or in the older form without them.
func (p *parser) copyOut(c *SessionCommand) {
	if p.tok.key == "(" {
		c.Query = p.queryInParentheses()
	} else {
		c.Query = p.copiedTable()
	}
	if p.tok.key == "FROM" {
		p.refuse("COPY FROM", "write INSERT, or produce to the topic")
	}
	if p.expect("TO"); !p.accept("STDOUT") {
		p.refuse("COPY to a file or a program", `write TO STDOUT, or use psql's \copy`)
	}
	p.accept("WITH")
	if p.tok.key == "(" {
		p.bracketed(func() {
			name, value := p.anyName("the name of an option"), "true"
			if !p.tok.is(",", ")") {
				value = p.settingValue()
			}
			c.option(name.Pos, capitals(name.Text), value)
		})
		return
	}
	for !p.atEnd() {
		switch t := p.tok; p.expect("CSV", "BINARY", "HEADER", "DELIMITER", "NULL", "QUOTE", "ESCAPE", "ENCODING") {
		case "CSV", "BINARY":
			c.option(t.pos, "FORMAT", strings.ToLower(t.key))
		case "HEADER":
			c.option(t.pos, t.key, "true")
		default:
			p.accept("AS")
			c.option(t.pos, t.key, p.stringLiteral("a value"))
		}
	}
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

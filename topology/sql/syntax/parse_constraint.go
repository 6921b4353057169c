package syntax

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// serialTypes maps PostgreSQL's numbering types to those of their values.
var serialTypes = map[string]row.Type{
	"SMALLSERIAL": {Kind: row.Int, Postgres: "int2"}, "SERIAL": row.Of(row.Int), "BIGSERIAL": row.Of(row.BigInt),
	"SERIAL2": {Kind: row.Int, Postgres: "int2"}, "SERIAL4": row.Of(row.Int), "SERIAL8": row.Of(row.BigInt),
}

// Numbering is the Constraint.Kind of a serial type, an identity, and a default from a sequence.
//
// Unstable: it is for the engine.
const Numbering = "automatic numbering"

// Kinds of Constraint that release 0.3.0 has accepted and ignored, and one that only concerns a key. They have no effect.
//
// Unstable: they are for the engine.
const (
	TextLength       = "length"
	NotNullStreamKey = "NOT NULL of a stream's key"
	DeferrableKey    = "DEFERRABLE"
)

// startsTableConstraint reports whether the next element of a declaration is a constraint. None of its words is reserved.
func (p *parser) startsTableConstraint() bool {
	t, next := p.tok, p.peek()
	if t.key == "CONSTRAINT" {
		t, next = p.ahead(2), p.ahead(3)
		if t.key == "PRIMARY" {
			return p.ahead(4).key == "("
		}
	}
	return t.is("PRIMARY", "FOREIGN") && next.key == "KEY" || t.is("UNIQUE", "CHECK", "EXCLUDE") && next.is("(", "NULLS", "USING")
}

// tableConstraint returns the columns of a PRIMARY KEY, or nil.
func (p *parser) tableConstraint(c *Create) (key []Name) {
	k := p.constraintName(Name{})
	switch k.Kind = p.advance().key; k.Kind {
	case "PRIMARY":
		p.expect("KEY")
		p.bracketed(func() { key = append(key, p.anyName("the name of a column")) })
		p.acceptBoth("NOT", "ENFORCED")
		k.Kind = "PRIMARY KEY"
	case "CHECK":
		k.Text = p.check()
	case "UNIQUE":
		p.nullsDistinct()
		p.skipParentheses()
	case "FOREIGN":
		p.expect("KEY")
		p.skipParentheses()
		p.expect("REFERENCES")
		p.references()
		k.Kind = "FOREIGN KEY"
	default:
		p.refuse("an exclusion constraint", "leave it out")
	}
	p.constraintOptions(c, k)
	c.addConstraint(k)
	return key
}

func (c *Create) addConstraint(k Constraint) {
	if k.Kind != "" && (k.Kind != "PRIMARY KEY" || k.Name.Text != "") {
		c.Constraints = append(c.Constraints, k)
	}
}

func (p *parser) constraintName(column Name) Constraint {
	k := Constraint{Pos: p.tok.pos, Column: column}
	if p.accept("CONSTRAINT") {
		k.Name = p.anyName("the name of a constraint")
	}
	return k
}

// constrainedColumn takes a column with its constraints, which may be in any order.
func (p *parser) constrainedColumn(c *Create) {
	d := ColumnDefinition{Name: p.anyName("the name of a column")}
	if t, serial := serialTypes[p.tok.key]; serial {
		d.Type = t
		c.addConstraint(Constraint{Pos: p.advance().pos, Kind: Numbering, Column: d.Name})
	} else {
		p.sized = false
		if d.Type = p.dataType(); p.sized {
			c.addConstraint(Constraint{Pos: d.Name.Pos, Kind: TextLength, Column: d.Name})
		}
	}
	var seen []string
	for !p.tok.is(",", ")") && p.err == nil {
		k := p.constraintName(d.Name)
		if !p.columnConstraint(c, &k) {
			break
		}
		if k.Kind != "CHECK" && slices.Contains(seen, k.Kind) && k.Kind != "NOT NULL" {
			p.fail(k.Pos, "the column %s has %s twice; write it once", shown(d.Name.Text), k.Kind)
		}
		if seen = append(seen, k.Kind); slices.Contains(seen, "NULL") && slices.Contains(seen, "NOT NULL") {
			p.fail(k.Pos, "the column %s has both NULL and NOT NULL; write one of them", shown(d.Name.Text))
		}
		if d.Key = d.Key || k.Kind == "PRIMARY KEY"; k.Kind != "NULL" {
			c.addConstraint(k)
		}
	}
	p.refuseColumnOption()
	c.Columns = append(c.Columns, d)
}

// columnConstraint reports whether it has taken one.
func (p *parser) columnConstraint(c *Create, k *Constraint) bool {
	switch k.Kind = p.tok.key; {
	case p.acceptBoth("NOT", "NULL"):
		k.Kind = "NOT NULL"
	case p.accept("NULL"):
	case p.acceptBoth("PRIMARY", "KEY"), p.accept("KEY"):
		k.Kind = "PRIMARY KEY"
		p.acceptBoth("NOT", "ENFORCED")
	case p.accept("DEFAULT"):
		p.defaultValue(k)
	case p.accept("CHECK"):
		k.Text = p.check()
	case p.accept("UNIQUE"):
		p.nullsDistinct()
	case p.accept("REFERENCES"):
		p.references()
	case p.accept("COLLATE"):
		p.dottedName("the name of a collation")
	case p.accept("GENERATED"):
		p.identity()
		k.Kind = Numbering
	case p.tok.is("METADATA", "COMPRESSION", "STORAGE"):
		p.refuse(p.tok.key, "leave it out")
	case k.Name.Text != "":
		p.unexpected("a constraint")
	default:
		return false
	}
	p.constraintOptions(c, *k)
	return true
}

// defaultValue stops before NOT, which begins the next constraint. So PostgreSQL also needs parentheses around IN and LIKE here.
func (p *parser) defaultValue(k *Constraint) {
	from := p.tok.pos
	if p.tok.key == "NEXTVAL" && p.peek().key == "(" {
		p.advance()
		p.skipParentheses()
		k.Kind = Numbering
		return
	}
	defer p.endSubtree(p.beginSubtree())
	if e := p.operation(matchLevel + 1); p.err == nil && depthOf(e, MaxDepth) > MaxDepth {
		p.tooDeep(from)
	}
	k.Text = p.written(from).Text
}

func (p *parser) check() (text string) {
	open := p.open("(")
	from := p.tok.pos
	p.expression()
	text = p.written(from).Text
	p.close(open)
	p.acceptBoth("NO", "INHERIT")
	return text
}

func (p *parser) identity() {
	if !p.accept("ALWAYS") {
		p.expectAll("BY", "DEFAULT")
	}
	if p.expect("AS"); p.tok.key == "(" {
		p.refuse("a generated column", "compute it in a view")
	}
	if p.expect("IDENTITY"); p.tok.key == "(" {
		p.skipParentheses()
	}
}

func (p *parser) nullsDistinct() {
	if p.accept("NULLS") {
		p.accept("NOT")
		p.expect("DISTINCT")
	}
}

// references takes what follows that keyword.
func (p *parser) references() {
	p.dottedName("the name of a table")
	if p.columnNames(); p.accept("MATCH") {
		p.expect("FULL", "PARTIAL", "SIMPLE")
	}
	for p.accept("ON") {
		p.expect("DELETE", "UPDATE")
		switch p.expect("NO", "RESTRICT", "CASCADE", "SET") {
		case "NO":
			p.expect("ACTION")
		case "SET":
			p.expect("NULL", "DEFAULT")
			p.columnNames()
		}
	}
}

// constraintOptions takes when a constraint is checked and how its index is stored. Neither applies here.
func (p *parser) constraintOptions(c *Create, of Constraint) {
	for deferrable := false; ; {
		switch {
		case p.accept("DEFERRABLE"):
			deferrable = true
		case p.acceptBoth("NOT", "DEFERRABLE"), p.acceptBoth("NOT", "VALID"):
		case p.accept("INITIALLY"):
			deferrable = p.expect("DEFERRED", "IMMEDIATE") == "DEFERRED" || deferrable
		case p.acceptAny("INCLUDE", "WITH"):
			p.skipParentheses()
		case p.acceptBoth("USING", "INDEX"):
			p.expect("TABLESPACE")
			p.anyName("the name of a tablespace")
		default:
			if deferrable && of.Kind == "PRIMARY KEY" { // no other constraint that can be deferred is enforced at all
				c.addConstraint(Constraint{Pos: of.Pos, Kind: DeferrableKey})
			}
			return
		}
	}
}

func (p *parser) dottedName(what string) {
	for p.anyName(what); p.accept("."); {
		p.anyName(what)
	}
}

func (p *parser) skipParentheses() {
	outside := p.brackets
	open := p.open("(")
	for !p.atEnd() && p.tok.kind != badToken && (p.tok.key != ")" || p.brackets > outside+1) {
		p.advance()
	}
	p.close(open)
}

// dropKeyNotNull removes NOT NULL from key columns. A table's key has it anyway, and on a stream's key it has never had an effect.
func (c *Create) dropKeyNotNull() {
	keys := map[Name]bool{}
	for _, d := range c.Columns {
		keys[d.Name] = d.Key
	}
	for i, k := range c.Constraints {
		if k.Kind == "NOT NULL" && keys[k.Column] {
			c.Constraints[i].Kind = NotNullStreamKey
		}
	}
	c.Constraints = slices.DeleteFunc(c.Constraints, func(k Constraint) bool { return k.Kind == NotNullStreamKey && c.Table })
	if len(c.Constraints) == 0 {
		c.Constraints = nil
	}
}

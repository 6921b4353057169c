package syntax

// objectStatement takes a statement of PostgreSQL about a schema or an existing relation. For others it returns nil and consumes nothing.
func (p *parser) objectStatement() Statement {
	switch t := p.tok; {
	case t.is("CREATE", "DROP") && p.peek().key == "SCHEMA":
		return p.schemaCommand()
	case t.key == "ALTER":
		return p.alter(p.advance().pos)
	case t.key == "COMMENT":
		return p.commentOn(p.advance().pos)
	case t.key == "REFRESH":
		return p.refresh(p.advance().pos)
	}
	return nil
}

const aSchema, aUser = "the name of a schema", "the name of a user"

func (p *parser) schemaCommand() *SchemaCommand {
	verb := p.advance()
	c := &SchemaCommand{Verb: verb.key}
	if p.expect("SCHEMA"); c.Verb == "DROP" {
		c.Conditional = p.acceptBoth("IF", "EXISTS")
		p.list(func() { c.Names = append(c.Names, p.name(aSchema)) })
		c.Cascade = !p.accept("RESTRICT") && p.accept("CASCADE")
	} else {
		c.Conditional = p.ifNotExists(false)
		if p.tok.key == "AUTHORIZATION" {
			p.refuse("a schema without a name", "write its name before AUTHORIZATION")
		}
		if c.Names = []Name{p.name(aSchema)}; p.accept("AUTHORIZATION") {
			c.Owner = p.anyName(aUser)
		}
		if p.tok.is("CREATE", "GRANT") {
			p.refuse("a statement within CREATE SCHEMA", "write a semicolon before it")
		}
	}
	c.Written = p.written(verb.pos)
	return c
}

// objectKind takes the kind of an object. Others than these are refused with some advice.
func (p *parser) objectKind(verb, advice string) string {
	switch {
	case p.acceptBoth("MATERIALIZED", "VIEW"):
		return "MATERIALIZED VIEW"
	case p.tok.kind == wordToken && !p.tok.is("TABLE", "STREAM", "VIEW", "SCHEMA"):
		p.refuse(verb+" "+shown(p.tok.key), advice)
	}
	return p.expect("TABLE", "STREAM", "VIEW", "SCHEMA")
}

func (p *parser) alter(from Pos) *Alter {
	const advice = "write CREATE OR REPLACE"
	a := &Alter{Object: p.objectKind("ALTER", "")}
	if a.Object == "SCHEMA" {
		a.Name = p.name(aSchema)
	} else {
		a.IfExists, a.Name = p.acceptBoth("IF", "EXISTS"), p.writtenTable()
	}
	switch {
	case p.acceptBoth("OWNER", "TO"):
		a.Owner = p.anyName(aUser)
	case p.atEnd():
		p.unexpected("RENAME TO, OWNER TO or ADD PRIMARY KEY")
	case a.Object == "SCHEMA":
		p.refuse("this form of ALTER SCHEMA", "create another schema")
	case p.acceptBoth("RENAME", "TO"):
		a.NewName = p.name("the new name")
	case a.Object == "TABLE" && p.startsAddedKey():
		p.advance()
		at := p.tok.pos
		p.tableConstraint(&Create{})
		a.Key = p.written(at).Text
	case a.Object == "TABLE":
		p.refuseAlteration()
	default:
		p.refuse("this form of ALTER "+a.Object, advice)
	}
	if p.tok.key == "," {
		p.refuse("ALTER with several changes", "write one statement for each")
	}
	a.Written = p.written(from)
	return a
}

func (p *parser) startsAddedKey() bool {
	return p.tok.key == "ADD" && (p.peek().key == "PRIMARY" || p.peek().key == "CONSTRAINT" && p.ahead(3).key == "PRIMARY")
}

func (p *parser) commentOn(from Pos) *Comment {
	c := &Comment{Object: "COLUMN"}
	if p.expect("ON"); !p.accept("COLUMN") {
		c.Object = p.objectKind("COMMENT ON", "only schemas, relations and columns have comments")
	}
	switch c.Object {
	case "SCHEMA":
		c.Name = p.name(aSchema)
	case "COLUMN":
		if c.Column = p.qualifiedName(4); c.Column.Schema == nil {
			p.fail(c.Column.Pos, "write the column with its table, as in t.%s", shown(QuoteName(c.Column.Text)))
		} else {
			c.Name, c.Column.Schema = *c.Column.Schema, nil
		}
	default:
		c.Name = p.sourceName()
	}
	if p.expect("IS"); !p.accept("NULL") {
		c.Comment = p.stringLiteral("a comment")
	}
	c.Written = p.written(from)
	return c
}

func (p *parser) refresh(from Pos) *Refresh {
	p.expectAll("MATERIALIZED", "VIEW")
	if !p.peek().ends() {
		p.accept("CONCURRENTLY")
	}
	r := &Refresh{Name: p.sourceName()}
	if !p.acceptBoth("WITH", "DATA") && p.tok.key == "WITH" && p.peek().key == "NO" {
		p.refuse("REFRESH … WITH NO DATA", "a materialized view is kept up to date; PAUSE its query, or DROP it")
	}
	r.Written = p.written(from)
	return r
}

// moreNames takes the rest of a list of DROP.
func (p *parser) moreNames() (all []Name) {
	for p.full() && p.accept(",") {
		all = append(all, p.sourceName())
	}
	return all
}

package syntax

import "slices"

var (
	// postgresVerbs maps the statements of PostgreSQL that are not supported to advice on what to do instead.
	postgresVerbs = map[string]string{
		"REFRESH": "a materialized view is kept up to date", "MERGE": "write INSERT … ON CONFLICT",
		"GRANT": "use ACLs", "REVOKE": "use ACLs", "LISTEN": "write SELECT … EMIT CHANGES", "NOTIFY": "write INSERT INTO a stream",
		"ANALYZE": "", "CALL": "", "CHECKPOINT": "", "CLUSTER": "", "COMMENT": "", "DO": "", "REINDEX": "", "VACUUM": "",
	}

	// missingObjects lists the words after CREATE or DROP that are not supported.
	missingObjects = setOf("INDEX UNIQUE SCHEMA DATABASE SEQUENCE FUNCTION PROCEDURE TRIGGER EXTENSION ROLE USER DOMAIN RULE POLICY " +
		"PUBLICATION SUBSCRIPTION TEMP TEMPORARY UNLOGGED FOREIGN RECURSIVE SINK")
)

// relationalStatement takes a statement that the full grammar adds or replaces. For the others it returns nil and consumes nothing.
func (p *parser) relationalStatement() Statement {
	t := p.tok
	p.size.depth, p.scope = 0, queryScope{}
	if instead, missing := postgresVerbs[t.key]; missing {
		p.refuse(t.key, instead)
	}
	switch t.key {
	case "SELECT", "WITH", "VALUES", "TABLE", "(":
		return p.fullQuery(nil, t.pos)
	case "CREATE", "DROP":
		return p.definition()
	case "DESCRIBE":
		// Otherwise the word is the name of a stream.
		if name := p.ahead(2); p.peek().key == "CONNECTOR" && !name.ends() && name.key != "EXTENDED" && name.kind != signToken {
			return p.connector()
		}
		return nil
	case "SHOW", "LIST":
		return p.relationalShow()
	case "SET", "UNSET":
		return p.relationalSet()
	}
	return p.sessionCommand()
}

// definition takes CREATE or DROP of a view or a connector, or returns nil.
func (p *parser) definition() Statement {
	verb, object := p.tok.key, p.peek()
	if object.key == "CONNECTOR" || object.is("SOURCE", "SINK") && p.ahead(2).key == "CONNECTOR" {
		return p.connector()
	}
	if object.key == "OR" {
		object = p.ahead(3)
	}
	switch {
	case verb == "CREATE" && object.is("TEMP", "TEMPORARY", "UNLOGGED") && p.ahead(2).key == "TABLE":
		p.refuse(verb+" "+object.key, "write WITH, or create a view; in dbt, set materialized = 'materialized_view' or 'view'")
	case missingObjects[object.key]:
		p.refuse(verb+" "+object.key, "")
	case object.is("VIEW", "MATERIALIZED") && verb == "CREATE":
		return p.createView(p.advance().pos)
	case object.is("VIEW", "MATERIALIZED"):
		return p.dropView(p.advance().pos)
	}
	return nil
}

func (p *parser) createView(from Pos) *CreateView {
	v := &CreateView{OrReplace: p.acceptBoth("OR", "REPLACE"), Materialized: p.accept("MATERIALIZED")}
	p.expect("VIEW")
	v.IfNotExists, v.Name, v.Columns = p.ifNotExists(v.OrReplace), p.sourceName(), p.columnNames()
	if p.accept("WITH") {
		p.bracketed(func() { v.With = append(v.With, p.property()) })
	}
	dialect := p.lexer.dialect
	if v.Materialized {
		p.lexer.dialect = Postgres
	}
	p.expect("AS")
	v.Query = p.fullQuery(nil, p.tok.pos)
	p.lexer.dialect = dialect
	if !p.acceptBoth("WITH", "DATA") && v.Materialized && p.acceptBoth("WITH", "NO") {
		v.NoData = p.expect("DATA") != ""
	}
	v.Written = p.written(from)
	return v
}

func (p *parser) dropView(from Pos) Statement {
	d := &DropView{Materialized: p.accept("MATERIALIZED")}
	p.expect("VIEW")
	d.IfExists, d.Name = p.acceptBoth("IF", "EXISTS"), p.sourceName()
	more := p.moreNames()
	d.Cascade = !p.accept("RESTRICT") && p.accept("CASCADE")
	d.DeleteTopic = d.Materialized && p.acceptBoth("DELETE", "TOPIC")
	if d.Written = p.written(from); more != nil {
		return d.List().and(more)
	}
	return d
}

func (p *parser) connector() *Connector {
	verb := p.advance()
	c := &Connector{Verb: verb.key}
	if p.acceptAny("SOURCE", "SINK") {
		c.Type = p.last.key
	}
	p.expect("CONNECTOR", "CONNECTORS")
	const what = "the name of a connector"
	switch verb.key {
	case "CREATE":
		c.Conditional, c.Name = p.ifNotExists(false), p.looseName(what)
		p.secret = true
		p.expect("WITH")
		p.bracketed(func() { c.With = append(c.With, p.property()) })
	case "DROP":
		c.Conditional, c.Name = p.acceptBoth("IF", "EXISTS"), p.looseName(what)
	case "DESCRIBE":
		c.Name = p.looseName(what)
	default:
		c.Verb = "SHOW"
	}
	c.Written = p.written(verb.pos)
	return c
}

// explained takes the statement after EXPLAIN. It returns nil if that has no query.
func (p *parser) explained() Statement {
	if p.tok.is("ANALYZE", "ANALYSE") || p.tok.key == "(" && p.peek().isName() && !p.startsQuery(1) {
		p.refuse("EXPLAIN with ANALYZE or options", "leave them out")
	}
	p.accept("VERBOSE")
	if !p.tok.is("SELECT", "WITH", "VALUES", "TABLE", "(", "CREATE", "INSERT") {
		p.expect("SELECT", "CREATE", "INSERT")
		return nil
	}
	switch s := p.statement().(type) {
	case *Query, *CreateView:
		return s
	case *Create:
		if s.Query != nil {
			return s
		}
	case *Insert:
		if s.Persistent() {
			return s
		}
	}
	return nil
}

// insertedValue takes a value of INSERT … VALUES.
func (p *parser) insertedValue() Expr {
	if p.postgres() && p.accept("DEFAULT") {
		return &Default{p.last.pos}
	}
	defer p.resolveWindows()
	return p.expression()
}

// tableElements takes the columns, the constraints and the watermark of a declaration.
func (p *parser) tableElements(c *Create) {
	var key []Name
	p.bracketed(func() {
		switch t, next := p.tok, p.peek(); {
		case p.startsTableConstraint():
			if columns := p.tableConstraint(c); key != nil && columns != nil {
				p.fail(t.pos, "the declaration has PRIMARY KEY twice; write it once")
			} else if columns != nil {
				key = columns
			}
		case c.Watermark == nil && p.acceptBoth("WATERMARK", "FOR"):
			c.Watermark = p.watermark()
		case t.key == "WATERMARK" && next.key == "FOR":
			p.fail(t.pos, "the declaration has WATERMARK FOR twice; write it once")
		case t.key == "LIKE" && !isType(next.key):
			p.refuse("LIKE in a declaration", "write the columns")
		case next.key == "AS":
			p.refuse("a computed column", "compute it in a view")
		default:
			p.constrainedColumn(c)
		}
	})
	p.markKey(c, key)
	c.dropKeyNotNull()
	if p.tok.is("INHERITS", "TABLESPACE", "USING") || p.tok.key == "PARTITION" && p.peek().key == "BY" {
		p.refuse(p.tok.key+" in a declaration", "leave it out")
	}
}

// markKey applies PRIMARY KEY (a, b).
func (p *parser) markKey(c *Create, key []Name) {
	const mostColumns = 32 // as in PostgreSQL
	if len(key) > mostColumns {
		p.failCode(tooComplex, key[0].Pos, "this key has more than %d columns", mostColumns)
		return
	}
	if key != nil && slices.ContainsFunc(c.Columns, func(d ColumnDefinition) bool { return d.Key }) {
		p.fail(key[0].Pos, "the declaration has a key already; write it after the columns' types or in this list")
	}
	last := 0
	for _, name := range key {
		i := slices.IndexFunc(c.Columns, func(d ColumnDefinition) bool { return name.Matches(d.Name.Text) })
		if i < 0 {
			p.fail(name.Pos, "the key names %s, which is not among the columns", shown(name.Text))
			return
		}
		if i < last || c.Columns[i].Key {
			c.KeyOrder = key
		}
		c.Columns[i].Key, last = true, i
	}
}

// watermark takes t AS t [- INTERVAL …].
func (p *parser) watermark() *Watermark {
	w := &Watermark{Column: p.anyName("the name of the time column")}
	p.expect("AS")
	if p.accept("(") {
		defer p.close(p.last)
	}
	if !p.tok.name().Matches(w.Column.Text) {
		p.refuse("this form of a watermark", "write WATERMARK FOR t AS t - INTERVAL '5' SECOND")
	}
	p.advance()
	if p.accept("-") {
		w.Delay = p.duration()
	}
	return w
}

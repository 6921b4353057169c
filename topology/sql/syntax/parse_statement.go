package syntax

import (
	"slices"
	"strings"
)

// verbs begin statements.
var verbs = strings.Fields("SELECT CREATE INSERT DROP SHOW LIST DESCRIBE EXPLAIN PRINT TERMINATE PAUSE RESUME SET UNSET FLUSH")

// laterVerbs maps the statements of other dialects to advice on what to do instead.
var laterVerbs = map[string]string{
	"ALTER":    "write CREATE OR REPLACE",
	"UPDATE":   "INSERT INTO a table replaces the row of its key",
	"DELETE":   "a record with a null value deletes the row of its key",
	"RUN":      "run the file with millstream sql -f",
	"DEFINE":   "",
	"UNDEFINE": "",
	"ASSERT":   "",
}

func (p *parser) statement() Statement {
	from := p.tok.pos
	if p.full() && p.startsModify() {
		return p.modify(from)
	}
	if p.postgres() {
		if s := p.objectStatement(); s != nil {
			return s
		}
	}
	if instead, later := laterVerbs[p.tok.key]; later {
		p.refuse(p.tok.key, instead)
	}
	if p.full() {
		if s := p.relationalStatement(); s != nil {
			return s
		}
	}
	if p.tok.key == "SELECT" || p.tok.key == "WITH" {
		return p.query()
	}
	if !slices.Contains(verbs, p.tok.key) {
		p.tried = append(p.tried[:0], verbs...)
		p.unexpected("a statement, such as SELECT, CREATE or SHOW")
	}
	switch verb := p.advance().key; verb {
	case "CREATE":
		return p.create(from)
	case "INSERT":
		return p.insert(from)
	case "DROP":
		return p.drop(from)
	case "SHOW", "LIST":
		return p.show(from)
	case "DESCRIBE":
		return p.describe(from)
	case "EXPLAIN":
		return p.explain(from)
	case "FLUSH":
		return p.flush(from)
	case "PRINT":
		return p.print(from)
	case "SET", "UNSET":
		return p.set(from, verb == "UNSET")
	default:
		c := &Control{Verb: verb, All: !strings.ContainsAny(p.dashed(), ".-") && p.accept("ALL")}
		if !c.All {
			c.Query = p.looseName("the name of a query, or ALL")
		}
		c.Written = p.written(from)
		return c
	}
}

// sourceKind takes what is created or dropped.
func (p *parser) sourceKind(verb string) (table, view bool) {
	switch key := p.tok.key; {
	case key == "CONNECTOR", p.peek().key == "CONNECTOR" && (key == "SOURCE" || key == "SINK"):
		p.refuse(verb+" CONNECTOR", "")
	case key == "TYPE":
		p.refuse(verb+" TYPE", "write the type where it is used")
	case key == "SOURCE":
		p.refuse(verb+" SOURCE", "leave SOURCE out")
	case key == "VIEW":
		p.refuse("a view that is not materialized", "write MATERIALIZED VIEW")
	case p.accept("MATERIALIZED"):
		p.expect("VIEW")
		return true, true
	}
	return p.expect("STREAM", "TABLE") == "TABLE", false
}

func (p *parser) create(from Pos) *Create {
	c := &Create{OrReplace: p.accept("OR")}
	if c.OrReplace {
		p.expect("REPLACE")
	}
	var view bool
	c.Table, view = p.sourceKind("CREATE")
	c.IfNotExists = p.ifNotExists(c.OrReplace)
	c.Name = p.sourceName()
	if p.tok.key == "(" && p.full() {
		p.tableElements(c)
	} else if p.tok.key == "(" {
		p.bracketed(func() { p.columnDefinition(c) })
	}
	if p.accept("WITH") {
		p.bracketed(func() { c.With = append(c.With, p.property()) })
	}
	if view || p.tok.key == "SELECT" {
		p.expect("AS")
		c.As, c.Query = p.eitherQuery()
	} else if p.accept("AS") {
		c.As, c.Query = p.eitherQuery()
	}
	c.Written = p.written(from)
	return c
}

func (p *parser) ifNotExists(orReplace bool) bool {
	at := p.tok.pos
	if p.tok.key == "IF" && p.peek().key == "EXISTS" {
		p.fail(at, "CREATE has no IF EXISTS; write IF NOT EXISTS")
	}
	if !p.acceptBoth("IF", "NOT") {
		return false
	}
	p.expect("EXISTS")
	if orReplace {
		p.fail(at, "OR REPLACE replaces what is there, and IF NOT EXISTS keeps it; write one of them")
	}
	return true
}

func (p *parser) columnDefinition(c *Create) {
	if p.tok.key == "PRIMARY" && p.peek().key == "KEY" {
		p.refuse("PRIMARY KEY with a list of columns", "write PRIMARY KEY after the type of each")
	}
	d := ColumnDefinition{Name: p.anyName("the name of a column"), Type: p.dataType()}
	d.Key = p.accept("PRIMARY")
	if d.Key {
		p.expect("KEY")
	} else {
		d.Key = p.accept("KEY")
	}
	p.refuseColumnOption()
	c.Columns = append(c.Columns, d)
}

func (p *parser) refuseColumnOption() {
	switch p.tok.key {
	case "HEADER", "HEADERS":
		p.refuse("a column of headers", "")
	case "NOT":
		p.refuse("NOT NULL", "leave it out: every column may be NULL")
	case "DEFAULT":
		p.refuse("DEFAULT", "write COALESCE where the column is read")
	}
}

func (p *parser) property() Property {
	if p.tok.kind == stringToken && p.tok.text != "" {
		p.tok.kind = wordToken // 'kafka_topic' = …, as other dialects have it
	}
	name := p.anyName("the name of a property")
	p.expect("=")
	at := p.tok.pos
	return Property{Name: name, Value: p.setting(), ValuePos: at}
}

// setting takes the value of a property or of SET.
func (p *parser) setting() string {
	t := p.tok
	switch name := p.dashed(); {
	case t.key == "-" && p.peek().kind == numberToken:
		p.advance()
		return "-" + p.advance().text
	case t.kind == wordToken && name != t.text:
		p.fail(t.pos, "a value with a dot or a dash is a string; write '%s'", shown(name))
	case t.key == "TRUE", t.key == "FALSE":
		return strings.ToLower(p.advance().text)
	case t.kind == endToken, t.kind == signToken, t.kind == badToken, t.kind == parameterToken:
		p.unexpected("a value")
	}
	return p.advance().text
}

func (p *parser) insert(from Pos) *Insert {
	p.expect("INTO")
	i := &Insert{Into: p.sourceName()}
	if p.full() && p.tok.key == "AS" {
		i.Alias = p.alias(false, nil)
	}
	if p.tok.key == "WITH" && p.peek().key == "(" {
		p.refuse("INSERT INTO with properties", "leave WITH out")
	}
	if p.tok.key == "(" && p.peek().key != "SELECT" && !p.startsQuery(1) {
		p.bracketed(func() { i.Columns = append(i.Columns, p.anyName("the name of a column")) })
	}
	if p.full() && p.acceptBoth("OVERRIDING", "SYSTEM") { // no column generates its values
		p.expect("VALUE")
	}
	if key := p.tok.key; key == "SELECT" || key == "WITH" || key == "(" || key == "TABLE" && p.full() {
		i.Select, i.Query = p.eitherQuery()
	} else if at := p.tok.pos; p.postgres() && i.Columns == nil && p.acceptBoth("DEFAULT", "VALUES") {
		i.Rows = [][]Expr{{&Default{at}}} // the columns after the first are omitted
	} else {
		p.expect("VALUES", "SELECT")
		p.list(func() {
			var values []Expr
			p.bracketed(func() { values = append(values, p.insertedValue()) })
			i.Rows = append(i.Rows, values)
		})
	}
	if p.full() {
		p.insertClauses(i)
	}
	i.Written = p.written(from)
	return i
}

func (p *parser) drop(from Pos) Statement {
	d := &Drop{}
	d.Table, _ = p.sourceKind("DROP")
	if next := p.peek(); p.tok.key == "IF" && !next.ends() && next.key != "DELETE" {
		p.advance()
		d.IfExists = p.expect("EXISTS") != ""
	}
	d.Name = p.sourceName()
	more := p.moreNames()
	d.Cascade = p.full() && !p.accept("RESTRICT") && p.accept("CASCADE")
	d.DeleteTopic = p.accept("DELETE")
	if d.DeleteTopic {
		p.expect("TOPIC")
	}
	if d.Written = p.written(from); more != nil {
		return d.List().and(more)
	}
	return d
}

func (p *parser) show(from Pos) *Show {
	if key := p.tok.key; key == "CONNECTORS" || key == "TYPES" || key == "VARIABLES" || key == "ALL" {
		p.refuse("SHOW "+key, "")
	} else if p.peek().key == "CONNECTORS" || key == "CONNECTOR" {
		p.refuse("SHOW CONNECTORS", "")
	}
	s := &Show{What: p.expect("STREAMS", "TABLES", "TOPICS", "QUERIES", "FUNCTIONS", "PROPERTIES"), Extended: p.accept("EXTENDED")}
	s.Written = p.written(from)
	return s
}

func (p *parser) describe(from Pos) *Describe {
	d := &Describe{}
	// Alone, or before EXTENDED, these words are names.
	if next := p.peek(); !next.ends() && next.key != "EXTENDED" && p.dashed() == p.tok.text {
		if p.tok.key == "CONNECTOR" {
			p.refuse("DESCRIBE CONNECTOR", "")
		}
		d.Function = p.accept("FUNCTION")
		d.Extended = !d.Function && p.accept("EXTENDED")
	}
	if d.Function {
		d.Name = p.anyName("the name of a function")
	} else {
		d.Name = p.sourceName()
		if hint := DidYouMean(d.Name.Text, []string{"FUNCTION", "EXTENDED"}); hint != "" {
			p.misspelt = &Error{Pos: d.Name.Pos, Message: "there is no keyword " + shown(d.Name.Text) + hint}
		}
		d.Extended = d.Extended || p.accept("EXTENDED")
	}
	d.Written = p.written(from)
	return d
}

func (p *parser) explain(from Pos) *Explain {
	e, t := &Explain{}, p.tok
	named := t.kind != wordToken || p.dashed() != t.text || p.peek().ends() && t.key != "SELECT"
	if named && (!p.full() || t.key != "(") {
		e.Query = p.looseName("the name of a query, or a SELECT")
		e.Written = p.written(from)
		return e
	}
	if p.full() {
		e.Statement = p.explained()
	} else if t.key == "SELECT" || t.key == "WITH" {
		e.Statement = p.query()
	} else if p.expect("SELECT", "CREATE", "INSERT") == "CREATE" {
		if c := p.create(t.pos); c.As != nil {
			e.Statement = c
		}
	} else if i := p.insert(t.pos); i.Select != nil {
		e.Statement = i
	}
	if e.Statement == nil && p.atEnd() {
		p.fail(t.pos, "this statement has no SELECT, so there is no plan to explain")
	}
	e.Written = p.written(from)
	return e
}

func (p *parser) print(from Pos) *Print {
	s := &Print{Topic: p.looseName("the name of a topic"), Limit: -1}
	for {
		switch {
		case !s.FromBeginning && p.accept("FROM"):
			s.FromBeginning = p.expect("BEGINNING") != ""
		case s.Limit < 0 && p.accept("LIMIT"):
			s.Limit = p.wholeNumber("the number of records")
		case p.tok.key == "INTERVAL", p.tok.key == "SAMPLE":
			p.refuse("PRINT with "+p.tok.key, "")
		default:
			s.Written = p.written(from)
			return s
		}
	}
}

func (p *parser) set(from Pos, unset bool) *Set {
	if name := p.dashed(); name != "" {
		p.fail(p.tok.pos, "the name of a property is a string; write '%s'", shown(name))
	}
	s := &Set{Unset: unset, Key: p.stringLiteral("the name of a property")}
	if !unset {
		p.expect("=")
		s.Value = p.setting()
	}
	s.Written = p.written(from)
	return s
}

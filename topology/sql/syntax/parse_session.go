package syntax

import (
	"strconv"
	"strings"
)

var (
	// sessionVerbs maps the first word of a SessionCommand to its Verb.
	sessionVerbs = map[string]string{
		"BEGIN": "BEGIN", "START": "BEGIN", "COMMIT": "COMMIT", "END": "COMMIT", "ROLLBACK": "ROLLBACK", "ABORT": "ROLLBACK",
		"SAVEPOINT": "SAVEPOINT", "RELEASE": "RELEASE", "DEALLOCATE": "DEALLOCATE", "DISCARD": "DISCARD", "RESET": "RESET",
		"UNLISTEN": "UNLISTEN", "DECLARE": "DECLARE", "FETCH": "FETCH", "MOVE": "MOVE", "CLOSE": "CLOSE", "COPY": "COPY",
		"PREPARE": "PREPARE", "EXECUTE": "EXECUTE", "LOCK": "LOCK",
	}

	// listings are the words after SHOW that name no setting.
	listings = strings.Fields("STREAMS TABLES TOPICS QUERIES FUNCTIONS PROPERTIES TYPES VARIABLES CONNECTOR")
)

// sessionCommand takes a SessionCommand, or returns nil.
func (p *parser) sessionCommand() Statement {
	c := &SessionCommand{Verb: sessionVerbs[p.tok.key]}
	if c.Verb == "" {
		return nil
	}
	from := p.advance().pos
	switch c.Verb {
	case "BEGIN":
		p.acceptAny("WORK", "TRANSACTION")
		p.transactionModes(c)
	case "COMMIT", "ROLLBACK":
		p.endTransaction(c)
	case "SAVEPOINT", "RELEASE":
		c.Name = p.savepoint()
	case "DEALLOCATE", "DISCARD", "UNLISTEN", "CLOSE":
		if c.Verb == "DEALLOCATE" && !p.peek().ends() {
			p.accept("PREPARE")
		}
		if !p.acceptAny("ALL", "*") {
			c.Name = p.anyName("a name, or ALL")
		}
	case "RESET":
		if !p.accept("ALL") {
			c.Name = p.settingName()
		}
	case "PREPARE":
		p.prepare(c)
	case "EXECUTE":
		p.execute(c)
	case "LOCK":
		p.lock(c)
	case "DECLARE":
		p.declare(c)
	case "FETCH", "MOVE":
		p.fetch(c)
	case "COPY":
		p.copyCommand(c)
	}
	if (c.Verb == "RESET" || c.Verb == "DISCARD") && (c.Name.Text == "" || c.Name.Text == dialectSetting) {
		p.lexer.dialect = p.initial
	}
	c.Written = p.written(from)
	return c
}

func (c *SessionCommand) option(at Pos, name, value string) {
	c.Options = append(c.Options, Property{Name{Text: name, Pos: at}, value, at})
}

func (p *parser) transactionModes(c *SessionCommand) {
	for !p.atEnd() {
		switch at := p.tok.pos; p.expect("ISOLATION", "READ", "DEFERRABLE", "NOT") {
		case "ISOLATION":
			p.expect("LEVEL")
			isolation := p.expect("SERIALIZABLE", "REPEATABLE", "READ")
			switch isolation {
			case "REPEATABLE":
				isolation += " " + p.expect("READ")
			case "READ":
				isolation += " " + p.expect("COMMITTED", "UNCOMMITTED")
			}
			c.option(at, "ISOLATION", strings.ToLower(isolation))
		case "READ":
			c.option(at, "READ ONLY", strconv.FormatBool(p.expect("ONLY", "WRITE") == "ONLY"))
		case "NOT":
			p.expect("DEFERRABLE")
		}
		p.accept(",")
	}
}

func (p *parser) endTransaction(c *SessionCommand) {
	p.acceptAny("WORK", "TRANSACTION")
	switch {
	case c.Verb == "ROLLBACK" && p.accept("TO"):
		c.Verb, c.Name = "ROLLBACK TO", p.savepoint()
	case p.acceptBoth("AND", "NO"):
		p.expect("CHAIN")
	case p.tok.is("AND", "PREPARED"):
		p.refuse("a chained or prepared transaction", "")
	}
}

func (p *parser) savepoint() Name {
	if !p.peek().ends() {
		p.accept("SAVEPOINT")
	}
	return p.anyName("the name of a savepoint")
}

func (p *parser) declare(c *SessionCommand) {
	c.Name = p.anyName("the name of a cursor")
	for p.acceptAny("BINARY", "INSENSITIVE", "ASENSITIVE") || p.acceptBoth("NO", "SCROLL") {
		if p.last.key == "BINARY" {
			c.option(p.last.pos, "BINARY", "true")
		}
	}
	if p.tok.key == "SCROLL" {
		p.refuse("a SCROLL cursor", "cursors only move forward")
	}
	p.expect("CURSOR")
	if !p.acceptBoth("WITHOUT", "HOLD") && p.acceptBoth("WITH", "HOLD") {
		c.option(p.last.pos, "HOLD", "true")
	}
	p.expect("FOR")
	c.Query = p.fullQuery(nil, p.tok.pos)
}

func (p *parser) fetch(c *SessionCommand) {
	c.Count = 1
	if !p.peek().ends() && !p.accept("NEXT") {
		p.accept("FORWARD")
		switch {
		case p.tok.is("PRIOR", "FIRST", "LAST", "ABSOLUTE", "RELATIVE", "BACKWARD", "-"):
			p.refuse(c.Verb+" "+p.tok.key, "cursors only move forward")
		case p.accept("ALL"):
			c.Count = -1
		case p.tok.kind == numberToken:
			c.Count = p.wholeNumber("the number of rows")
		}
	}
	p.acceptAny("FROM", "IN")
	c.Name = p.anyName("the name of a cursor")
}

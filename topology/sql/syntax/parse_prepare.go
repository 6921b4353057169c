package syntax

import "strings"

// The commands of this file keep their parts as text in SessionCommand.Options, because the connection plans each part by itself.

// prepare takes name [(types)] AS statement. The options are one TYPE for each declared parameter, and last the STATEMENT.
func (p *parser) prepare(c *SessionCommand) {
	if p.tok.key == "TRANSACTION" && p.peek().kind == stringToken {
		p.refuse("a prepared transaction", "")
	}
	c.Name = p.anyName("the name of a prepared statement")
	if p.tok.key == "(" {
		p.bracketed(func() { p.textOption(c, "TYPE", func() { p.castType() }) })
	}
	p.expect("AS")
	if !p.tok.is("SELECT", "WITH", "VALUES", "TABLE", "(", "INSERT", "UPDATE", "DELETE") {
		p.unexpected("SELECT, INSERT, UPDATE or DELETE")
		return
	}
	p.textOption(c, "STATEMENT", func() { p.statement() })
}

// execute takes name [(arguments)]. The options are one ARGUMENT for each.
func (p *parser) execute(c *SessionCommand) {
	c.Name = p.anyName("the name of a prepared statement")
	if p.tok.key == "(" {
		p.bracketed(func() { p.textOption(c, "ARGUMENT", func() { p.expression() }) })
	}
}

// lock takes [TABLE] names IN ACCESS SHARE MODE [NOWAIT]. The options are one TABLE for each name.
func (p *parser) lock(c *SessionCommand) {
	p.accept("TABLE")
	p.list(func() {
		p.accept("ONLY")
		p.textOption(c, "TABLE", func() { p.tableName() })
		p.accept("*")
	})
	at, mode := p.tok.pos, "ACCESS EXCLUSIVE"
	if p.accept("IN") {
		words := []string{p.expect("ACCESS", "ROW", "SHARE", "EXCLUSIVE")}
		for len(words) < 3 && p.acceptAny("ROW", "SHARE", "UPDATE", "EXCLUSIVE") {
			words = append(words, p.last.key)
		}
		p.expect("MODE")
		mode = strings.Join(words, " ")
	}
	if p.accept("NOWAIT"); mode != "ACCESS SHARE" {
		p.failCode(notSupported, at, "LOCK in %s mode%s; no lock keeps writers out, so write IN ACCESS SHARE MODE, or read in a "+
			"REPEATABLE READ transaction", mode, unsupportedSuffix)
	}
}

// textOption adds an option whose value is the text that take consumes.
func (p *parser) textOption(c *SessionCommand, name string, take func()) {
	from := p.tok.pos
	take()
	c.option(from, name, p.written(from).Text)
}

package syntax

import "strings"

// anyName consumes a name where nothing else is possible, so it may be a reserved word.
func (p *parser) anyName(what string) Name {
	if p.tok.kind != wordToken && p.tok.kind != quotedToken {
		p.unexpected(what)
		return Name{}
	}
	return p.advance().name()
}

func (t token) name() Name { return Name{Text: t.text, Quoted: t.kind == quotedToken, Pos: t.pos} }

// name takes a name that is no reserved word.
func (p *parser) name(what string) Name {
	if t := p.tok; reserved[t.key] {
		p.fail(t.pos, "expected %s, found the keyword %s; if it is a name, write %s", what, t.key, backquoted(t.text))
	}
	return p.anyName(what)
}

// dashed is the name with dots and dashes that begins at the current token, or "". Two dashes begin a comment, here too.
func (p *parser) dashed() string {
	if p.tok.kind == endToken {
		return ""
	}
	rest := p.lexer.text[p.tok.pos.Offset:]
	name, _, _ := strings.Cut(rest[:span(rest, func(r rune) bool { return inWord(r) || r == '.' || r == '-' })], "--")
	return name
}

// sourceName takes [[database.]schema.]name. There is one database, whatever a client calls it. The dialect ksql has only the schema
// public, because a name with a dot is more often that of a topic there.
func (p *parser) sourceName() Name {
	switch {
	case p.postgres() && p.startsQualified():
		return p.qualifiedName(3)
	case p.full() && p.tok.name().Matches("public") && p.peek().key == ".":
		schema := p.advance().name()
		p.advance()
		return p.bareSourceName().In(schema)
	}
	return p.bareSourceName()
}

func (p *parser) startsQualified() bool {
	return p.tok.isName() && p.peek().key == "." && !strings.Contains(p.dashed(), "-")
}

// qualifiedName takes at most some names with dots between them. Each is the Schema of the next.
func (p *parser) qualifiedName(mostParts int) Name {
	from := p.tok.pos
	n := p.anyName("a name")
	for parts := 1; p.accept("."); parts++ {
		if n = p.anyName("the name of a table").In(n); parts == mostParts {
			p.fail(from, "a name with dots stands in double quotes")
		}
	}
	return n
}

// bareSourceName takes the name of a stream or a table, which is often that of a topic.
func (p *parser) bareSourceName() Name {
	t := p.tok
	switch name := p.dashed(); {
	case t.kind == stringToken && t.text != "":
		p.fail(t.pos, "single quotes make a string, and a name belongs here; write %s", shown(QuoteName(t.text)))
	case name != "" && (t.kind != wordToken || name != t.text):
		p.fail(t.pos, "a name with a dot or a dash, or that begins with a digit, stands in backquotes; write `%s`", shown(name))
	}
	return p.name("the name of a stream or a table")
}

// looseName takes the name of a topic or a query: bare even with dots and dashes, quoted, or as a string.
func (p *parser) looseName(what string) Name {
	t := p.tok
	if name := p.dashed(); name != "" && !reserved[capitals(name)] {
		p.resume(t.pos, len(name))
		return Name{Text: name, Pos: t.pos}
	}
	if t.kind == stringToken && t.text != "" {
		p.advance()
		return Name{Text: t.text, Quoted: true, Pos: t.pos}
	}
	return p.name(what)
}

// alias consumes AS and a name, or a bare name if bare is set. A misspelt keyword looks like a bare name until the following text
// does not fit; keywords lists those that are possible here.
func (p *parser) alias(bare bool, keywords []string) Name {
	if p.accept("AS") {
		if t := p.tok; t.kind == stringToken && t.text != "" {
			p.fail(t.pos, "single quotes make a string, and a name belongs after AS; write %s", shown(QuoteName(t.text)))
		}
		if t, next := p.tok, p.peek(); t.key == "FROM" && next.key != "FROM" && next.key != "," {
			p.unexpected("a name after AS")
		}
		return p.anyName("a name after AS")
	}
	bare = bare && (!p.modifying || p.tok.key != "RETURNING")
	if p.tok.kind != quotedToken && (p.tok.kind != wordToken || reserved[p.tok.key] || !bare) {
		return Name{}
	}
	n := p.anyName("an alias")
	if hint := DidYouMean(n.Text, keywords); hint != "" && !n.Quoted {
		p.misspelt = &Error{Pos: n.Pos, Message: "there is no keyword " + shown(n.Text) + hint}
	}
	return n
}

func (p *parser) stringLiteral(what string) string {
	if p.tok.kind != stringToken {
		p.unexpected(what + " in single quotes")
	}
	return p.advance().text
}

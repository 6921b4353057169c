package syntax

import (
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

const dialectSetting = "dialect"

// relationalShow takes SHOW of views, connectors or a setting, or returns nil.
func (p *parser) relationalShow() Statement {
	verb, what := p.tok, p.peek()
	switch {
	case what.key == "CONNECTORS", what.is("SOURCE", "SINK") && p.ahead(2).key == "CONNECTORS":
		return p.connector()
	case what.is("VIEWS", "MATERIALIZED"):
		p.advance()
		s := &Show{What: "VIEWS"}
		if p.accept("MATERIALIZED") {
			s.What = "MATERIALIZED VIEWS"
		}
		p.expect("VIEWS")
		s.Written = p.written(verb.pos)
		return s
	case verb.key == "LIST", !what.isName(), what.is(listings...), !p.postgres() && (what.key == "ALL" || closest(what.text, listings) != ""):
		return nil
	}
	p.advance()
	c := &SessionCommand{Verb: "SHOW"}
	if !p.accept("ALL") {
		c.Name = p.settingName()
	}
	c.Written = p.written(verb.pos)
	return c
}

// settingName takes the name of a setting, and returns it in lower case.
func (p *parser) settingName() Name {
	n := Name{Pos: p.tok.pos}
	switch {
	case p.acceptBoth("TIME", "ZONE"):
		n.Text = "timezone"
	case p.acceptBoth("TRANSACTION", "ISOLATION"):
		p.expect("LEVEL")
		n.Text = "transaction_isolation"
	case p.acceptBoth("SESSION", "AUTHORIZATION"):
		n.Text = "session_authorization"
	default:
		var parts []string
		for more := true; more; more = p.accept(".") {
			parts = append(parts, p.anyName("the name of a setting").Text)
		}
		n.Text = strings.ToLower(strings.Join(parts, "."))
	}
	return n
}

func (p *parser) relationalSet() Statement {
	verb := p.advance()
	if p.tok.key == "TRANSACTION" || p.tok.key == "SESSION" && p.peek().key == "CHARACTERISTICS" {
		return p.setTransaction(verb.pos)
	}
	if verb.key == "SET" && p.acceptBoth("CONSTRAINTS", "ALL") {
		p.expect("DEFERRED", "IMMEDIATE")
		return &SessionCommand{Written: p.written(verb.pos), Verb: "SET CONSTRAINTS"}
	}
	var s *Set
	switch {
	case p.tok.kind == stringToken:
		s = p.set(verb.pos, verb.key == "UNSET")
	case verb.key == "UNSET":
		s = &Set{Unset: true, Key: p.settingName().Text}
	default:
		s = p.postgresSet()
	}
	s.Written = p.written(verb.pos)
	if strings.EqualFold(s.Key, dialectSetting) {
		p.switchDialect(s)
	}
	return s
}

func (p *parser) switchDialect(s *Set) {
	s.Key, s.Value = dialectSetting, strings.ToLower(s.Value)
	switch d := Dialect(s.Value); {
	case s.Unset:
		p.lexer.dialect = p.initial
	case d == KSQL || d == Postgres:
		p.lexer.dialect = d
	default:
		p.failCode(invalidValue, p.last.pos, "there is no dialect %s; write %s or %s", shown(s.Value), KSQL, Postgres)
	}
}

func (p *parser) setTransaction(from Pos) *SessionCommand {
	c := &SessionCommand{Verb: "SET TRANSACTION"}
	if p.acceptBoth("SESSION", "CHARACTERISTICS") {
		c.option(p.last.pos, "SESSION", "true")
		p.expect("AS")
	}
	if p.expect("TRANSACTION"); p.tok.key == "SNAPSHOT" {
		p.refuse("SET TRANSACTION SNAPSHOT", "read through one connection, for example without pg_dump's --jobs")
	}
	p.transactionModes(c)
	c.Written = p.written(from)
	return c
}

func (p *parser) postgresSet() *Set {
	s := &Set{}
	if !p.peek().is("=", "TO", ".", "AUTHORIZATION") {
		s.Local = !p.accept("SESSION") && p.accept("LOCAL")
	}
	switch {
	case p.tok.key == "CONSTRAINTS":
		p.refuse("SET CONSTRAINTS with names", "no constraint is deferrable")
	case p.acceptBoth("SESSION", "AUTHORIZATION"):
		s.Key = "session_authorization"
	case !p.peek().is("=", "TO", ".") && p.accept("ROLE"):
		s.Key = "role"
	case p.acceptBoth("XML", "OPTION"):
		s.Key = "xmloption"
	case p.acceptBoth("TIME", "ZONE"):
		s.Key, s.Unset = "timezone", p.accept("LOCAL")
		if !s.Unset && p.accept("INTERVAL") {
			s.Value = p.zoneInterval()
			return s
		}
	case p.peek().kind == stringToken && p.accept("NAMES"):
		s.Key = "client_encoding"
	case p.peek().kind == stringToken && p.accept("SCHEMA"):
		s.Key = "search_path"
	default:
		s.Key = p.settingName().Text
		p.expect("=", "TO")
	}
	if s.Unset = s.Unset || p.accept("DEFAULT"); !s.Unset {
		var values []string
		p.list(func() {
			quoted := p.tok.kind == quotedToken
			value := p.settingValue()
			if quoted && s.Key == "search_path" && (QuoteName(value) != value || strings.ToLower(value) != value) {
				value = `"` + strings.ReplaceAll(value, `"`, `""`) + `"`
			}
			values = append(values, value)
		})
		s.Value = strings.Join(values, ", ")
	}
	return s
}

// zoneInterval takes '+05:30' [HOUR [TO MINUTE]], and returns it as the number of hours east of Greenwich.
func (p *parser) zoneInterval() string {
	at, text := p.tok.pos, p.stringLiteral("an offset")
	wholeHours := p.accept("HOUR")
	toMinute := wholeHours && p.acceptBoth("TO", "MINUTE")
	if wholeHours && isAmount(text) {
		text += " " + strings.ToLower(p.last.key) // a number has the unit of the last field
	}
	v, err := row.ParseText(row.Of(row.Interval), text)
	if err != nil {
		p.failCode("22007", at, "%s is no interval; write an offset such as '+05:30'", shown(text))
		return ""
	}
	months, days, ms := v.Interval()
	offset := time.Duration(ms) * time.Millisecond
	if months != 0 || days != 0 || ms/1000/3600/24 != 0 || offset%time.Minute != 0 {
		p.failCode(invalidValue, at, "the offset of a time zone is hours and minutes, less than a day; write one such as '+05:30'")
	}
	if wholeHours && !toMinute {
		offset = offset.Truncate(time.Hour)
	}
	return strconv.FormatFloat(offset.Hours(), 'f', -1, 64)
}

// settingValue is setting with PostgreSQL's rule that a bare word is in lower case.
func (p *parser) settingValue() string {
	if p.tok.kind == wordToken {
		return strings.ToLower(p.setting())
	}
	p.accept("+")
	return p.setting()
}

package syntax

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// intervalFields are the standard's qualifiers of an interval.
var intervalFields = strings.Fields("YEAR MONTH DAY HOUR MINUTE SECOND")

// unitIsAlias reports whether the unit after the current number ends an item, as in PostgreSQL's SELECT seconds / 60 minutes.
func (p *parser) unitIsAlias() bool {
	if !p.postgres() || p.scope.itemBrackets != 1+p.brackets {
		return false
	}
	after := p.ahead(2)
	return after.ends() || after.is(",", ")", "FROM", "WHERE") || afterItems[after.key]
}

// isAmount reports whether an interval's text is a number without a unit.
func isAmount(text string) bool {
	amount, rest := cutAmount(strings.TrimPrefix(text, "+"))
	return amount != "" && rest == "" && strings.LastIndex(amount, "-") <= 0
}

// atMonths reports whether the interval at the current token has months or years, so that milliseconds cannot hold it.
func (p *parser) atMonths() bool {
	text := capitals(p.tok.text)
	if _, rest := cutAmount(text); rest == "" {
		text = p.peek().key
	}
	return strings.Contains(text, "MON") || strings.Contains(text, "YEAR")
}

// calendarInterval takes '1 month 2 days', '5' MINUTE, 5 MINUTES or '1-2' YEAR TO MONTH, and returns a cast of its text.
func (p *parser) calendarInterval(at Pos) Expr {
	t := p.advance()
	text, unit := t.text, p.tok
	switch {
	case unit.is(intervalFields...) && p.peek().key == "TO":
		p.intervalRange(text)
	case isAmount(text) && (isUnit(unit.key) || shortUnits[unit.key] != "" || unit.is("MONTH", "MONTHS", "YEAR", "YEARS")):
		if whole, _, cut := strings.Cut(text, "."); cut && t.kind == stringToken && unit.is(intervalFields...) && unit.key != "SECOND" {
			text = whole + ".0" // a qualifier drops the fields below it
		}
		text += " " + strings.ToLower(p.advance().text)
	case t.kind == numberToken:
		p.unexpected("a unit: " + oneOf(unitNames))
	case unit.is(intervalFields...):
		p.refuse("a qualifier after an interval with units", "leave it out, or write date_trunc")
	}
	return &Cast{at, textLiteral(t.pos, text), row.Of(row.Interval)}
}

// intervalRange takes a qualifier such as DAY TO SECOND, if the text means the same without it.
func (p *parser) intervalRange(text string) {
	colons, to := strings.Count(text, ":"), p.ahead(2).key
	_, rest := cutAmount(text)
	redundant := to == "MONTH" && rest == "" && !isAmount(text) || to == "SECOND" && colons == 2 ||
		to == "MINUTE" && colons == 1 && !strings.Contains(text, ".")
	if !redundant {
		p.refuse("this form of an interval", "write its units, as in INTERVAL '1 day 2 hours'")
	}
	p.advance()
	p.advance()
	p.advance()
}

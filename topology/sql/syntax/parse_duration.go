package syntax

import (
	"math"
	"math/big"
	"strings"
	"time"
)

// unitNames are the units as an error offers them.
var unitNames = strings.Fields("MILLISECONDS SECONDS MINUTES HOURS DAYS WEEKS")

// units has the milliseconds of each unit, in the singular.
var units = map[string]int64{"MILLISECOND": 1, "SECOND": 1000, "MINUTE": 60_000, "HOUR": 3_600_000, "DAY": 86_400_000, "WEEK": 604_800_000}

// shortUnits are accepted where a unit is required.
var shortUnits = map[string]string{
	"MS": "MILLISECOND", "S": "SECOND", "SEC": "SECOND", "SECS": "SECOND", "MIN": "MINUTE", "MINS": "MINUTE", "H": "HOUR", "D": "DAY",
}

// longestMs is what a time.Duration holds: 292 years.
const longestMs = math.MaxInt64 / int64(time.Millisecond)

func isUnit(key string) bool { return units[strings.TrimSuffix(key, "S")] != 0 }

// duration takes 5 MINUTES, or the same as an INTERVAL.
func (p *parser) duration() time.Duration {
	at := p.tok.pos
	p.accept("INTERVAL")
	ms := p.interval()
	if ms < 0 {
		p.fail(at, "this duration cannot be negative")
	}
	return time.Duration(ms) * time.Millisecond
}

// interval consumes 5 MINUTES, '5' MINUTES or '1 hour 5 minutes', and returns the milliseconds.
func (p *parser) interval() int64 {
	t := p.tok
	if t.kind != numberToken && t.kind != stringToken {
		p.unexpected("a duration, such as 5 MINUTES")
		return 0
	}
	p.advance()
	amount, rest := cutAmount(t.text)
	if t.kind == numberToken || rest == "" && amount != "" {
		if p.tok.kind != wordToken {
			p.unexpected("a unit: " + oneOf(unitNames))
		}
		unit := p.advance()
		return p.milliseconds(t.pos, strings.TrimSpace(t.text), unit.pos, unit.text)
	}
	var sum int64
	for more := true; more && p.err == nil; amount, rest = cutAmount(rest) {
		n := span(rest, beginsWord)
		if amount == "" || n == 0 {
			p.fail(t.pos, "%s is no duration; write it as '5 minutes' or '1 hour 30 minutes'", shown(QuoteString(t.text)))
		}
		if sum += p.milliseconds(t.pos, amount, t.pos, rest[:n]); max(sum, -sum) > longestMs {
			p.tooLong(t.pos)
		}
		rest = strings.TrimSpace(rest[n:])
		more = rest != ""
	}
	return sum
}

// cutAmount takes a number off s, and the space around it.
func cutAmount(s string) (amount, rest string) {
	s = strings.TrimSpace(s)
	n := span(s, func(r rune) bool { return isDigit(r) || r == '.' || r == '-' })
	return s[:n], strings.TrimSpace(s[n:])
}

func (p *parser) milliseconds(at Pos, amount string, unitAt Pos, unit string) int64 {
	key := capitals(unit)
	if long, ok := shortUnits[key]; ok {
		key = long
	}
	key = strings.TrimSuffix(key, "S")
	switch hint := DidYouMean(unit, unitNames); {
	case units[key] != 0:
	case key == "MONTH", key == "YEAR":
		p.fail(unitAt, "a %s has no fixed length; write it in DAYS", strings.ToLower(key))
	case hint != "":
		p.fail(unitAt, "there is no unit %s%s", shown(unit), hint)
	default:
		p.fail(unitAt, "there is no unit %s; write %s", shown(unit), oneOf(unitNames))
	}
	// Long numbers and exponents must not reach big.Rat, which would compute every digit.
	const mostDigits = 40
	if len(amount) > mostDigits {
		p.tooLong(at)
		return 0
	}
	ms, ok := new(big.Rat), false
	if !strings.ContainsAny(amount, "eE") {
		_, ok = ms.SetString(amount)
	}
	switch {
	case !ok:
		p.fail(at, "%s is no amount of time; write it as 5 or 1.5", shown(amount))
	case !ms.Mul(ms, big.NewRat(units[key], 1)).IsInt():
		p.fail(at, "time is counted in whole milliseconds, and %s %s is not", amount, unit)
	case ms.Num().CmpAbs(big.NewInt(longestMs)) > 0:
		p.tooLong(at)
	default:
		return ms.Num().Int64()
	}
	return 0
}

func (p *parser) tooLong(at Pos) {
	p.fail(at, "this duration is too long; the longest is %d DAYS", longestMs/units["DAY"])
}

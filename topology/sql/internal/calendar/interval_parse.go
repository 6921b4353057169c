package calendar

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errInterval      = sqlstate.Define("22007", "it is no interval; write '1 day 2 hours', '02:30:00' or 'P1DT2H'")
	errIntervalField = sqlstate.Define("22015", "a field of the interval is out of range")
)

var unitNames = func() map[string]string {
	names := map[string]string{}
	for _, spellings := range []string{
		"microsecond microseconds us usec usecs", "millisecond milliseconds ms msec msecs", "second seconds s sec secs",
		"minute minutes m min mins", "hour hours h hr hrs", "day days d", "week weeks w", "month months mon mons", "quarter qtr",
		"year years y yr yrs", "decade decades dec decs", "century centuries c cent", "millennium millennia mil mils",
	} {
		all := strings.Fields(spellings)
		for _, name := range all {
			names[name] = all[0]
		}
	}
	return names
}()

// Unit returns the singular of a unit of time in any of its spellings. Other words are returned in lower case.
func Unit(word string) string {
	word = strings.ToLower(word)
	return cmp.Or(unitNames[word], word)
}

// Lengths has the length of each Unit. It is read-only.
var Lengths = map[string]Interval{
	"millisecond": {Ms: 1}, "second": {Ms: 1000}, "minute": {Ms: MinuteMs}, "hour": {Ms: HourMs}, "day": {Days: 1}, "week": {Days: 7},
	"month": {Months: 1}, "quarter": {Months: 3}, "year": {Months: 12}, "decade": {Months: 120}, "century": {Months: 1200},
	"millennium": {Months: 12000}, "microsecond": {Us: 1},
}

var (
	intervalClock    = regexp.MustCompile(`^([+-]?)\s*(\d+):(\d+)(?::(\d+))?(\.\d*)?`)
	intervalYears    = regexp.MustCompile(`^([+-]?)(\d+)-(\d+)`)
	intervalQuantity = regexp.MustCompile(`^([+-]?)\s*(\d+\.?\d*|\.\d+)\s*([a-z]*)`)
	intervalISO      = regexp.MustCompile(strings.ReplaceAll(`^p(?:#y)?(?:#m)?(?:#w)?(?:#d)?(?:t(?:#h)?(?:#m)?(?:#s)?)?$`, "#", `(-?[\d.]+)`))
)

const maxIntervalBytes = 256

// ParseInterval reads PostgreSQL's forms: quantities with units, a clock, years-months, and ISO 8601.
func ParseInterval(s string) (Interval, error) {
	s, ago := strings.CutSuffix(strings.ToLower(strings.TrimLeft(strings.TrimSpace(s), "@ ")), " ago")
	if s == "" || s == "p" || len(s) > maxIntervalBytes {
		return Interval{}, errInterval
	}
	var p intervalParser
	if m := intervalISO.FindStringSubmatch(s); m != nil {
		for i, unit := range [...]string{"year", "month", "week", "day", "hour", "minute", "second"} {
			p.add(cmp.Or(m[i+1], "0"), unit)
		}
		s = ""
	}
	for s != "" && p.err == nil {
		s = strings.TrimLeft(s[p.field(s):], ", \t\r\n")
	}
	if ago {
		p.sum = p.sum.Neg()
	}
	p.check(p.sum.Valid(), errIntervalField)
	return p.sum, p.err
}

type intervalParser struct {
	sum   Interval
	units []string // each may occur once
	err   error
}

func (p *intervalParser) check(ok bool, err error) {
	if !ok && p.err == nil {
		p.err = err
	}
}

// field reads the next field, and returns its length.
func (p *intervalParser) field(s string) int {
	if m := intervalClock.FindStringSubmatch(s); m != nil {
		sign, hours, minutes, seconds := m[1], m[2], m[3], cmp.Or(m[4], "0")
		if m[4] == "" && m[5] != "" {
			hours, minutes, seconds = "0", hours, minutes
		}
		p.add(sign+hours, "hour")
		p.check(p.add(sign+minutes, "minute") < 60 && p.add(sign+seconds+m[5], "second") < 61, errIntervalField)
		return len(m[0])
	}
	if m := intervalYears.FindStringSubmatch(s); m != nil {
		p.add(m[1]+m[2], "year")
		p.check(p.add(m[1]+m[3], "month") < 12, errIntervalField)
		return len(m[0])
	}
	m := intervalQuantity.FindStringSubmatch(s)
	if p.check(m != nil, errInterval); m == nil {
		return 0
	}
	if rest := s[len(m[0]):]; m[3] == "" && rest == "" {
		m[3] = "second"
	} else if m[3] == "" && intervalClock.MatchString(rest) {
		m[3] = "day"
	}
	p.add(m[1]+m[2], Unit(m[3]))
	return len(m[0])
}

// add adds a quantity, and returns its absolute value.
func (p *intervalParser) add(number, unit string) float64 {
	n, err := strconv.ParseFloat(number, 64)
	length, known := Lengths[unit]
	quantity := length.Scale(n, 1)
	switch whole, fraction, _ := strings.Cut(number, "."); {
	case length.Micros() != 0 && quantity.Valid() && max(quantity.Ms, -quantity.Ms) < maxIntervalMs-HourMs:
		// A float64 cannot hold all the digits of a long time.
		count, _ := strconv.ParseInt(whole, 10, 64) // 0 if it is left out
		part, _ := strconv.ParseFloat("0."+fraction, 64)
		us, rest := math.Modf(math.Copysign(part, n) * float64(length.Micros()))
		quantity = Interval{}.WithMicros(count*length.Micros() + int64(us+math.RoundToEven(rest)))
	case length.Months > 1:
		quantity = Interval{Months: 1}.Scale(math.RoundToEven(n*float64(length.Months)), 1)
	}
	p.check(err == nil && known && !slices.Contains(p.units, unit), errInterval)
	p.units, p.sum = append(p.units, unit), p.sum.Add(quantity)
	p.check(p.sum.Valid(), errIntervalField)
	return math.Abs(n)
}

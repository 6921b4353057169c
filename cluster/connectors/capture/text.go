package capture

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// ErrIllegible is the error of a value whose text does not have the format of its type.
var ErrIllegible = errors.New("the value is not written as its type is")

// Typed returns a column without a name.
func Typed(t data.Type, logical string, parse func([]byte) (any, error)) Column {
	s := &data.Schema{Type: t, Optional: true, Name: logical}
	if logical != "" {
		s.Version = 1
	}
	return Column{Schema: s, Parse: parse}
}

// Text returns a text column with a logical name, which may be "".
func Text(logical string) Column {
	return Typed(data.TypeString, logical, func(text []byte) (any, error) { return string(text), nil })
}

// Integer returns a column of integers that fit T.
func Integer[T int16 | int32 | int64](t data.Type) Column {
	return Typed(t, "", func(text []byte) (any, error) {
		n, err := strconv.ParseInt(string(text), 10, 64)
		if err != nil || int64(T(n)) != n {
			return nil, ErrIllegible
		}
		return T(n), nil
	})
}

// Float returns a column of floating-point numbers, including infinities and NaN.
func Float[T float32 | float64](t data.Type, bits int) Column {
	return Typed(t, "", func(text []byte) (any, error) {
		f, err := strconv.ParseFloat(string(text), bits)
		if err != nil {
			return nil, ErrIllegible
		}
		return T(f), nil
	})
}

// Decimal returns a column of decimals.
func Decimal(precision, scale int) Column {
	s := data.DecimalSchema(scale, true)
	s.Parameters[data.ParameterPrecision] = strconv.Itoa(precision)
	return Column{Schema: s, Numeric: true, Parse: func(text []byte) (any, error) {
		if string(text) == "NaN" {
			return Special{Text: "NaN"}, nil
		}
		if d, ok := data.ParseDecimal(string(text)); ok {
			if d, ok = d.Rescaled(scale); ok {
				return d, nil
			}
		}
		return nil, ErrIllegible
	}}
}

// Clock reads [-]H:MM:SS[.FFFFFF], with any number of hours, as microseconds.
func Clock(text []byte) (micros int64, ok bool) {
	text, negative := bytes.CutPrefix(text, []byte("-"))
	text, fraction, _ := bytes.Cut(text, []byte("."))
	h, m, s, ok := three(text, ':')
	f, digits := number(fraction)
	if !ok || m > 59 || s > 59 || len(fraction) > 6 || len(fraction) > 0 && !digits {
		return 0, false
	}
	for range 6 - len(fraction) {
		f *= 10
	}
	if micros = int64((h*60+m)*60+s)*1e6 + int64(f); negative {
		return -micros, true
	}
	return micros, true
}

// Moment parses Y-MM-DD[ H:MM:SS[.FFFFFF]] in UTC; bc counts the year backwards. It returns false for a day that does not exist.
func Moment(text []byte, bc bool) (t time.Time, ok bool) {
	day, clock, timed := bytes.Cut(text, []byte(" "))
	y, m, d, ok := three(day, '-')
	if bc {
		y = 1 - y
	}
	t = time.Date(y, time.Month(m), d, 0, 0, 0, 0, time.UTC)
	if _, month, date := t.Date(); !ok || int(month) != m || date != d {
		return t, false
	}
	if !timed {
		return t, true
	}
	micros, ok := Clock(clock)
	return t.Add(time.Duration(micros) * time.Microsecond), ok && micros >= 0 && micros < 24*60*60*1e6
}

// Days returns the days from 1970 to a midnight.
func Days(t time.Time) int32 { return int32(t.Unix() / (24 * 60 * 60)) }

// Zoned formats a time in UTC for data.NameZonedTimestamp.
func Zoned(t time.Time) string {
	if t.Year() > 9999 {
		return "+" + t.Format(time.RFC3339Nano)
	}
	return t.Format(time.RFC3339Nano)
}

// Quote quotes any name as an identifier, with the quotation mark of a dialect.
func Quote(name, mark string) string { return mark + strings.ReplaceAll(name, mark, mark+mark) + mark }

// CompareIntegers compares integers of any size that are written without leading zeros.
func CompareIntegers(a, b []byte) int {
	order := len(a) - len(b)
	if order == 0 {
		order = bytes.Compare(a, b)
	}
	switch minusA, minusB := bytes.HasPrefix(a, []byte("-")), bytes.HasPrefix(b, []byte("-")); {
	case minusA && minusB:
		return -order
	case minusA:
		return -1
	case minusB:
		return 1
	}
	return order
}

func three(text []byte, between byte) (a, b, c int, ok bool) {
	n := len(text)
	if n < 7 || text[n-3] != between || text[n-6] != between {
		return 0, 0, 0, false
	}
	a, okA := number(text[:n-6])
	b, okB := number(text[n-5 : n-3])
	c, okC := number(text[n-2:])
	return a, b, c, okA && okB && okC
}

func number(digits []byte) (n int, ok bool) {
	for _, d := range digits {
		if d < '0' || d > '9' {
			return 0, false
		}
		n = n*10 + int(d-'0')
	}
	return n, len(digits) > 0 && len(digits) <= 7
}

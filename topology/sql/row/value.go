package row

import "math"

// Value is one value. It does not carry its type; Kind describes how each type is stored. The zero Value is NULL.
type Value struct {
	Text string
	Num  uint64
	Set  bool // false: NULL
}

// Row holds the values of columns. A row must not be changed once it has been passed on.
type Row []Value

// FromInt makes an INT, BIGINT, DATE, TIME or TIMESTAMP.
func FromInt(n int64) Value { return Value{Num: uint64(n), Set: true} }

// FromFloat makes a DOUBLE.
func FromFloat(f float64) Value { return Value{Num: math.Float64bits(f), Set: true} }

// FromText makes a VARCHAR or BYTES, or a DECIMAL from text in its canonical form.
func FromText(s string) Value { return Value{Text: s, Set: true} }

// FromBool makes a BOOLEAN.
func FromBool(b bool) Value {
	if b {
		return Value{Num: 1, Set: true}
	}
	return Value{Set: true}
}

// Int returns the number of an INT, BIGINT, DATE, TIME or TIMESTAMP.
func (v Value) Int() int64 { return int64(v.Num) }

// Float returns the number of a DOUBLE.
func (v Value) Float() float64 { return math.Float64frombits(v.Num) }

// True reports whether a BOOLEAN is true: neither false nor NULL.
func (v Value) True() bool { return v.Num != 0 }

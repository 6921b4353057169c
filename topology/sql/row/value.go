package row

import "math"

// Value is one value, of a type that its holder knows; see Kind. The zero Value is NULL.
type Value struct {
	Text string
	Num  uint64
	Set  bool // false: NULL
}

// Row is the values of columns. Who hands a row on does not change it any more.
type Row []Value

// FromInt makes an INT, BIGINT, DATE, TIME or TIMESTAMP.
func FromInt(n int64) Value { return Value{Num: uint64(n), Set: true} }

// FromFloat makes a DOUBLE.
func FromFloat(f float64) Value { return Value{Num: math.Float64bits(f), Set: true} }

// FromText makes a VARCHAR or BYTES, or a DECIMAL of text that has its form.
func FromText(s string) Value { return Value{Text: s, Set: true} }

// FromBool makes a BOOLEAN.
func FromBool(b bool) Value {
	if b {
		return Value{Num: 1, Set: true}
	}
	return Value{Set: true}
}

// Int is the number of an INT, BIGINT, DATE, TIME or TIMESTAMP.
func (v Value) Int() int64 { return int64(v.Num) }

// Float is the number of a DOUBLE.
func (v Value) Float() float64 { return math.Float64frombits(v.Num) }

// True reports whether a BOOLEAN is true: neither false nor NULL.
func (v Value) True() bool { return v.Num != 0 }

package typed

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	daySeconds = 24 * 60 * 60
	// maxScale is above that of every database. A larger one would make a few bytes stand for very many digits.
	maxScale = 20_000
	// maxDecimalBytes holds 200,000 digits.
	maxDecimalBytes = 84_000
)

// Misfit is the error of a tree that is not what its schema says.
func Misfit(s *data.Schema, tree any) error {
	want := s.Type.String()
	if s.Name == data.NameDecimal {
		want = "a decimal of the scale " + s.Parameters[data.ParameterScale]
	}
	return fmt.Errorf("%s does not fit the schema, which has %s", Kind(tree), want)
}

// Kind says what a tree is, for an error.
func Kind(tree any) string {
	switch tree.(type) {
	case nil:
		return "null"
	case bool:
		return "a boolean"
	case string:
		return "text"
	case []byte:
		return "bytes"
	case []any:
		return "an array"
	case data.Object, data.Map:
		return "an object"
	case time.Time:
		return "a time"
	}
	return "a number"
}

type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string { return fmt.Sprintf("the field %.200q: %v", e.path, e.err) }
func (e *fieldError) Unwrap() error { return e.err }

// In says that err has happened in a field. The names of fields in each other become one path.
func In(field string, err error) error {
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{field + "." + inner.path, inner.err}
	}
	return &fieldError{field, err}
}

// Member is the value of the field at a place of a struct; nil where o lacks it.
func Member(s *data.Schema, o data.Object, i int) any {
	if i < len(o) && o[i].Name == s.Fields[i].Name {
		return o[i].Value
	}
	value, _ := o.Get(s.Fields[i].Name)
	return value
}

// IsWhole reports whether t is one of the four types of whole numbers.
func IsWhole(t data.Type) bool { return data.TypeInt8 <= t && t <= data.TypeInt64 }

func holds(t data.Type, n int64) bool {
	if !IsWhole(t) {
		return false
	}
	unused := 64 - 8<<(t-data.TypeInt8)
	return n<<unused>>unused == n
}

func integer(tree any) (int64, bool) {
	switch n := tree.(type) {
	case int8:
		return int64(n), true
	case int16:
		return int64(n), true
	case int32:
		return int64(n), true
	case int64:
		return n, true
	}
	return 0, false
}

// Whole is the number that stands for a tree where s has a type of whole numbers: days or milliseconds for Kafka's dates and times.
func Whole(s *data.Schema, tree any) (int64, error) {
	n, ok := integer(tree)
	switch tree := tree.(type) {
	case time.Time:
		if n, ok = tree.UnixMilli(), s.Name == data.NameTime || s.Name == data.NameTimestamp; s.Name == data.NameDate {
			n, ok = tree.Truncate(daySeconds*time.Second).Unix()/daySeconds, true
		}
	case float64:
		n, ok = int64(tree), tree == math.Trunc(tree) && math.Abs(tree) <= 1<<53
	}
	if !ok || !holds(s.Type, n) {
		return 0, Misfit(s, tree)
	}
	return n, nil
}

// FromWhole is the way back of Whole.
func FromWhole(s *data.Schema, n int64) (any, error) {
	switch {
	case !holds(s.Type, n):
		return nil, Misfit(s, n)
	case s.Name == data.NameDate && s.Type == data.TypeInt32:
		return time.Unix(n*daySeconds, 0).UTC(), nil
	case s.Name == data.NameTime && s.Type == data.TypeInt32, s.Name == data.NameTimestamp && s.Type == data.TypeInt64:
		return time.UnixMilli(n).UTC(), nil
	case s.Type == data.TypeInt8:
		return int8(n), nil
	case s.Type == data.TypeInt16:
		return int16(n), nil
	case s.Type == data.TypeInt32:
		return int32(n), nil
	}
	return n, nil
}

// Float is the nearest float to any number, where s has a type of floats.
func Float(s *data.Schema, tree any) (float64, error) {
	n, ok := integer(tree)
	f := float64(n)
	switch tree := tree.(type) {
	case float32:
		return float64(tree), nil
	case float64:
		f, ok = tree, true
	case data.Decimal:
		var err error
		f, err = strconv.ParseFloat(tree.String(), 64)
		ok = err == nil
	}
	if !ok || s.Type == data.TypeFloat32 && math.IsInf(float64(float32(f)), 0) && !math.IsInf(f, 0) {
		return 0, Misfit(s, tree)
	}
	if s.Type == data.TypeFloat32 && float64(float32(f)) != f { // from its digits, since rounding twice may miss by one
		f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'g', -1, 64), 32)
	}
	return f, nil
}

// Text is a string. Where s is of data.NameJSON, every other tree is its JSON.
func Text(s *data.Schema, tree any) (string, error) {
	if text, ok := tree.(string); ok {
		return text, nil
	}
	if s.Name == data.NameJSON {
		return string(data.AppendJSON(nil, data.Value{Tree: tree})), nil
	}
	return "", Misfit(s, tree)
}

// IsDecimal reports whether the values of s are decimals.
func IsDecimal(s *data.Schema) bool { return s.Type == data.TypeBytes && s.Name == data.NameDecimal }

// Scale is that of a schema of decimals.
func Scale(s *data.Schema) (int, error) {
	scale, err := strconv.Atoi(s.Parameters[data.ParameterScale])
	if err != nil || scale > maxScale || scale < -maxScale {
		return 0, fmt.Errorf("the schema of a decimal needs a scale of at most %d", maxScale)
	}
	return scale, nil
}

// Decimal is any number with the scale of s. It is never rounded.
func Decimal(s *data.Schema, tree any) (data.Decimal, error) {
	scale, err := Scale(s)
	if err != nil {
		return data.Decimal{}, err
	}
	d, ok := tree.(data.Decimal)
	if n, whole := integer(tree); whole {
		d, ok = data.Decimal{Unscaled: big.NewInt(n)}, true
	} else if f, float := tree.(float64); float {
		d, ok = data.ParseDecimal(strconv.FormatFloat(f, 'e', -1, 64))
	}
	if ok {
		d, ok = d.Rescaled(scale)
	}
	if !ok {
		return d, Misfit(s, tree)
	}
	return d, nil
}

// Bytes are those of a tree where s has that type. Those of a decimal are its digits in two's complement, as few as will do.
func Bytes(s *data.Schema, tree any) ([]byte, error) {
	if !IsDecimal(s) {
		if b, ok := tree.([]byte); ok {
			return b, nil
		}
		return nil, Misfit(s, tree)
	}
	d, err := Decimal(s, tree)
	if err != nil {
		return nil, err
	}
	if d.Unscaled.Sign() >= 0 {
		return d.Unscaled.FillBytes(make([]byte, d.Unscaled.BitLen()/8+1)), nil
	}
	inverse := new(big.Int).Not(d.Unscaled)
	b := inverse.FillBytes(make([]byte, inverse.BitLen()/8+1))
	for i := range b {
		b[i] = ^b[i]
	}
	return b, nil
}

// FromBytes is the way back of Bytes. The tree does not share b.
func FromBytes(s *data.Schema, b []byte) (any, error) {
	if !IsDecimal(s) {
		return append([]byte{}, b...), nil
	}
	scale, err := Scale(s)
	if err != nil {
		return nil, err
	}
	return Scaled(b, scale)
}

// Scaled is the decimal of digits in two's complement.
func Scaled(b []byte, scale int) (data.Decimal, error) {
	if len(b) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return data.Decimal{}, fmt.Errorf("a decimal has more than %d bytes, or a scale beyond %d", maxDecimalBytes, maxScale)
	}
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return data.Decimal{Unscaled: n, Scale: scale}, nil
}

var logicalTypes = map[string]data.Type{
	data.NameDecimal: data.TypeBytes, data.NameDate: data.TypeInt32, data.NameTime: data.TypeInt32, data.NameTimestamp: data.TypeInt64,
	data.NameDays: data.TypeInt32, data.NameMicroTime: data.TypeInt64, data.NameMilliTimestamp: data.TypeInt64,
	data.NameMicroTimestamp: data.TypeInt64, data.NameZonedTimestamp: data.TypeString, data.NameJSON: data.TypeString,
	data.NameUUID: data.TypeString,
}

// CheckName refuses a logical name that does not go with its type: whoever sees the name counts on the type.
func CheckName(s *data.Schema) (err error) {
	if t, logical := logicalTypes[s.Name]; logical && t != s.Type {
		return fmt.Errorf("%s needs the type %s", s.Name, t)
	}
	if IsDecimal(s) {
		_, err = Scale(s)
	}
	return err
}

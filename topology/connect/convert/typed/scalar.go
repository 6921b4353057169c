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
	// maxScale exceeds the scale of every database. A larger scale would let a few bytes expand to very many digits.
	maxScale = 20_000
	// maxDecimalBytes holds 200,000 digits.
	maxDecimalBytes = 84_000
)

// Misfit returns the error for a tree that does not match its schema.
func Misfit(s *data.Schema, tree any) error {
	want := s.Type.String()
	if s.Name == data.NameDecimal {
		want = "a decimal of the scale " + s.Parameters[data.ParameterScale]
	}
	return fmt.Errorf("%s does not fit the schema, which has %s", Kind(tree), want)
}

// Kind describes the type of a tree, for an error message.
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

// In wraps err with the name of a field. Nested field names are joined to one path.
func In(field string, err error) error {
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{field + "." + inner.path, inner.err}
	}
	return &fieldError{field, err}
}

// Member returns the value of field i of a struct, or nil if o lacks it.
func Member(s *data.Schema, o data.Object, i int) any {
	if i < len(o) && o[i].Name == s.Fields[i].Name {
		return o[i].Value
	}
	value, _ := o.Get(s.Fields[i].Name)
	return value
}

// IsWhole reports whether t is one of the four integer types.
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

// Whole converts a tree to the integer type of s. Kafka's dates become days, and its times milliseconds.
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

// FromWhole is the inverse of Whole.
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

// Float converts any number to the nearest value of the float type of s.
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

// Text returns a string. If s has the name data.NameJSON, any other tree is converted to its JSON.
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

// Scale returns the scale of a decimal schema.
func Scale(s *data.Schema) (int, error) {
	scale, err := strconv.Atoi(s.Parameters[data.ParameterScale])
	if err != nil || scale > maxScale || scale < -maxScale {
		return 0, fmt.Errorf("the schema of a decimal needs a scale of at most %d", maxScale)
	}
	return scale, nil
}

// Decimal converts any number to the scale of s. It fails rather than round.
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

// Bytes returns the bytes of a tree of type bytes. For a decimal they are the shortest two's complement of the unscaled value.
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

// FromBytes is the inverse of Bytes. The tree does not share b.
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

// Scaled returns the decimal whose unscaled value is the two's complement b.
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

// CheckName rejects a logical name that does not match the schema's type, since code that sees the name relies on the type.
func CheckName(s *data.Schema) (err error) {
	if t, logical := logicalTypes[s.Name]; logical && t != s.Type {
		return fmt.Errorf("%s needs the type %s", s.Name, t)
	}
	if IsDecimal(s) {
		_, err = Scale(s)
	}
	return err
}

package transform

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const castTypes = "int8, int16, int32, int64, float32, float64, boolean or string"

var cast = sided{
	name: "Cast", doc: "Casts fields, or the whole key or value, to another type.", new: newCast,
	keys: []connect.Key{
		{Name: "spec", Type: connect.List, Required: true, Doc: "FIELD:TYPE, or only a type for the whole key or value; " + castTypes},
		defaultsKey, syntaxKey,
	},
}

func newCast(c connect.Config) (edit, []connect.Problem) {
	var names []string
	var casts []func(data.Value) (data.Value, error)
	for _, spec := range c.List("spec") {
		name, typeName, named := strings.Cut(spec, ":")
		if !named {
			typeName = name
		}
		to, ok := ScalarType(typeName)
		switch {
		case !ok:
			return nil, connect.Problemf("spec", "takes FIELD:TYPE with one of the types %s", castTypes)
		case !named && len(c.List("spec")) > 1:
			return nil, connect.Problemf("spec", "has a type alone, which is for the whole, beside others: write FIELD:TYPE for each")
		case !named:
			whole := casting(to, true)
			return func(v data.Value, _ *connect.Record) (data.Value, error) { return whole(v) }, nil
		}
		names, casts = append(names, strings.TrimSpace(name)), append(casts, casting(to, false))
	}
	if len(names) == 0 {
		return nil, connect.Problemf("spec", "needs a type")
	}
	fields, problems := fieldsOf(c, "spec", names...)
	return rewriting(fields, defaultsOf(c), func(i int, v data.Value) (data.Value, error) { return casts[i](v) }), problems
}

// ScalarType looks up, by name, a type that CastTo accepts.
func ScalarType(name string) (data.Type, bool) {
	for t := data.TypeInt8; t <= data.TypeString; t++ {
		if strings.EqualFold(strings.TrimSpace(name), t.String()) {
			return t, true
		}
	}
	return 0, false
}

func casting(to data.Type, whole bool) func(data.Value) (data.Value, error) {
	schema := derived(func(s *data.Schema) (out *data.Schema, err error) {
		out = &data.Schema{Type: to, Optional: s.Optional}
		if whole && !isLogical(s.Name) {
			out.Name, out.Version, out.Doc, out.Parameters = s.Name, s.Version, s.Doc, s.Parameters
		}
		out.Default, err = CastTo(data.Value{Schema: s, Tree: s.Default}, to)
		return out, err
	})
	return func(v data.Value) (out data.Value, err error) {
		if out.Schema, err = schema(v.Schema); err == nil {
			out.Tree, err = CastTo(v, to)
		}
		return out, err
	}
}

// CastTo converts the tree of v to a type from ScalarType by Java's rules: a number that is too large for an integer type loses
// its upper bits. Null stays null.
func CastTo(v data.Value, to data.Type) (any, error) {
	switch tree := v.Tree.(type) {
	case nil:
		return nil, nil
	case []any, data.Object, data.Map:
	case string:
		return parseAs(tree, to)
	default:
		if to == data.TypeString {
			return string(appendJava(nil, v, false)), nil
		}
		if n, ok := numberOf(v); ok {
			return n.as(to), nil
		}
	}
	return nil, fmt.Errorf("%s cannot be cast to %s", kindOf(v.Tree), to)
}

// number is a value in each of the forms that Java narrows from.
type number struct {
	long   int64
	int    int32
	double float64
	float  float32
}

func whole(n int64) number { return number{n, int32(n), float64(n), float32(n)} }

func fraction(f float64) number {
	n := number{double: f, float: float32(f)}
	switch {
	case f >= math.MaxInt64:
		n.long = math.MaxInt64
	case !math.IsNaN(f):
		n.long = int64(max(f, math.MinInt64))
	}
	n.int = int32(max(math.MinInt32, min(n.long, math.MaxInt32)))
	return n
}

func decimal(d data.Decimal) number {
	text := d.String()
	digits, _, _ := strings.Cut(text, ".")
	integer, _ := new(big.Int).SetString(digits, 10)
	n := whole(int64(integer.And(integer, new(big.Int).SetUint64(math.MaxUint64)).Uint64()))
	n.double, _ = strconv.ParseFloat(text, 64) // overflow gives infinity
	float, _ := strconv.ParseFloat(text, 32)
	n.float = float32(float)
	return n
}

const dayMs = 24 * 60 * 60 * 1000

func numberOf(v data.Value) (number, bool) {
	switch tree := v.Tree.(type) {
	case bool:
		if tree {
			return whole(1), true
		}
		return whole(0), true
	case int8:
		return whole(int64(tree)), true
	case int16:
		return whole(int64(tree)), true
	case int32:
		return whole(int64(tree)), true
	case int64:
		return whole(tree), true
	case float32:
		return fraction(float64(tree)), true
	case float64:
		return fraction(tree), true
	case data.Decimal:
		return decimal(tree), true
	case time.Time:
		if v.Schema != nil && v.Schema.Name == data.NameDate {
			return whole(tree.UnixMilli() / dayMs), true
		}
		return whole(tree.UnixMilli()), true
	}
	return number{}, false
}

func (n number) as(to data.Type) any {
	switch to {
	case data.TypeInt8:
		return int8(n.int)
	case data.TypeInt16:
		return int16(n.int)
	case data.TypeInt32:
		return n.int
	case data.TypeInt64:
		return n.long
	case data.TypeFloat32:
		return n.float
	case data.TypeFloat64:
		return n.double
	}
	return n.long != 0
}

var javaFloat = regexp.MustCompile(`^[+-]?(NaN|Infinity|((\d+\.?\d*|\.\d+)([eE][+-]?\d+)?|0[xX][\da-fA-F.]+[pP][+-]?\d+)[fFdD]?)$`)

func parseAs(s string, to data.Type) (any, error) {
	switch to {
	case data.TypeString:
		return s, nil
	case data.TypeBoolean:
		return strings.EqualFold(s, "true"), nil
	case data.TypeFloat32, data.TypeFloat64:
		if s = strings.TrimFunc(s, func(c rune) bool { return c <= ' ' }); !javaFloat.MatchString(s) {
			break
		}
		if strings.HasSuffix(s, "NaN") {
			s = "NaN"
		}
		f, err := strconv.ParseFloat(strings.TrimRight(s, "fFdD"), 32<<(to-data.TypeFloat32))
		if err == nil || errors.Is(err, strconv.ErrRange) {
			return fraction(f).as(to), nil
		}
	default:
		if n, err := strconv.ParseInt(s, 10, 8<<(to-data.TypeInt8)); err == nil {
			return whole(n).as(to), nil
		}
	}
	return nil, fmt.Errorf("its text is no number of the type %s", to)
}

package typed

import (
	"bytes"
	"encoding/base64"
	"errors"
	"math"
	"strconv"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Payload holds the options for writing values with a schema as JSON. Dates and times are the numbers that Whole returns. The
// zero Payload behaves like Kafka's JsonConverter.
type Payload struct {
	Numeric  bool // a decimal is a number, and not base64; both are read
	Defaults bool // null stands for the default of its schema
	// Strict is for a JSON Schema: floats are finite, an entry of a map is an object with key and value and not a pair, and an
	// object that is read has only the fields of its struct.
	Strict bool
}

var errNotFinite = errors.New("JSON Schema has no NaN and no infinity")

// Append appends a tree with the types of s.
func (p Payload) Append(dst []byte, s *data.Schema, tree any) ([]byte, error) {
	if tree == nil && (p.Defaults || !s.Optional) {
		tree = s.Default
	}
	switch {
	case tree == nil && s.Optional:
		return append(dst, "null"...), nil
	case tree == nil:
		return dst, Misfit(s, tree)
	case IsWhole(s.Type):
		n, err := Whole(s, tree)
		return strconv.AppendInt(dst, n, 10), err
	case s.Type == data.TypeFloat32 || s.Type == data.TypeFloat64:
		f, err := Float(s, tree)
		if p.Strict && (math.IsNaN(f) || math.IsInf(f, 0)) {
			err = errNotFinite
		}
		return appendFloat(dst, f, s.Type), err
	case s.Type == data.TypeString:
		text, err := Text(s, tree)
		return data.AppendQuoted(dst, text), err
	case p.Numeric && IsDecimal(s):
		d, err := Decimal(s, tree)
		if err != nil {
			return dst, err
		}
		return append(dst, d.String()...), nil
	case s.Type == data.TypeBytes:
		b, err := Bytes(s, tree)
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"'), err
	}
	if b, ok := tree.(bool); ok && s.Type == data.TypeBoolean {
		return strconv.AppendBool(dst, b), nil
	}
	return p.appendNested(dst, s, tree)
}

// closed closes a list that starts at from and has a comma after each element.
func closed(dst []byte, from int, bracket byte) []byte {
	if len(dst) > from+1 {
		dst = dst[:len(dst)-1]
	}
	return append(dst, bracket)
}

func (p Payload) appendNested(dst []byte, s *data.Schema, tree any) (_ []byte, err error) {
	from := len(dst)
	if elements, ok := tree.([]any); ok && s.Type == data.TypeArray {
		dst = append(dst, '[')
		for _, element := range elements {
			if dst, err = p.Append(dst, s.Element, element); err != nil {
				return dst, err
			}
			dst = append(dst, ',')
		}
		return closed(dst, from, ']'), nil
	}
	if o, ok := tree.(data.Object); ok && s.Type == data.TypeStruct {
		dst = append(dst, '{')
		for i, f := range s.Fields {
			if dst, err = p.Append(append(data.AppendQuoted(dst, f.Name), ':'), f.Schema, Member(s, o, i)); err != nil {
				return dst, In(f.Name, err)
			}
			dst = append(dst, ',')
		}
		return closed(dst, from, '}'), nil
	}
	if entries, ok := tree.(data.Map); ok && s.Type == data.TypeMap {
		return p.appendMap(dst, s, entries)
	}
	return dst, Misfit(s, tree)
}

// ByName reports whether a map is an object in JSON.
func (p Payload) ByName(s *data.Schema) bool {
	return s.Key.Type == data.TypeString && (!p.Strict || !s.Key.Optional)
}

func (p Payload) appendMap(dst []byte, s *data.Schema, entries data.Map) (_ []byte, err error) {
	from, byName := len(dst), p.ByName(s)
	brackets, before, between, behind := "[]", "[", ",", "],"
	if byName {
		brackets, before, between, behind = "{}", "", ":", ","
	} else if p.Strict {
		before, between, behind = `{"key":`, `,"value":`, "},"
	}
	dst = append(dst, brackets[0])
	for _, e := range entries {
		if e.Key == nil && byName && s.Key.Optional {
			e.Key = "null" // as Kafka does
		}
		if dst, err = p.Append(append(dst, before...), s.Key, e.Key); err != nil {
			return dst, err
		}
		if dst, err = p.Append(append(dst, between...), s.Element, e.Value); err != nil {
			return dst, err
		}
		dst = append(dst, behind...)
	}
	return closed(dst, from, brackets[1]), nil
}

// appendFloat writes as Java does.
func appendFloat(dst []byte, f float64, t data.Type) []byte {
	bits := 64
	if t == data.TypeFloat32 {
		bits = 32
	}
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case size < 1e7 && f == math.Trunc(f):
		return strconv.AppendFloat(dst, f, 'f', 1, bits)
	case size < 1e7 && size >= 1e-3:
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	digits, exponent, _ := bytes.Cut(strconv.AppendFloat(nil, f, 'e', -1, bits), []byte("e"))
	if dst = append(dst, digits...); !bytes.ContainsRune(digits, '.') {
		dst = append(dst, ".0"...)
	}
	n, _ := strconv.Atoi(string(exponent)) // strconv has written it
	return strconv.AppendInt(append(dst, 'E'), int64(n), 10)
}

var notFinite = map[string]float64{"NaN": math.NaN(), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

// Read converts a tree from data.ParseJSON to the types of s. It modifies that tree.
func (p Payload) Read(s *data.Schema, tree any, budget *Budget) (any, error) {
	if tree == nil {
		switch {
		case s.Default != nil && (p.Defaults || !s.Optional):
			return s.Default, budget.Leaf(s.Default)
		case s.Optional:
			return nil, nil
		}
		return nil, Misfit(s, tree)
	}
	text, isText := tree.(string)
	_, isBool := tree.(bool)
	switch {
	case s.Type == data.TypeString && isText, s.Type == data.TypeBoolean && isBool:
		return tree, nil
	case IsWhole(s.Type):
		n, err := Whole(s, tree)
		if err != nil {
			return nil, err
		}
		return FromWhole(s, n)
	case s.Type == data.TypeFloat32 || s.Type == data.TypeFloat64:
		if f, ok := notFinite[text]; ok {
			tree = f
		}
		f, err := Float(s, tree)
		if s.Type == data.TypeFloat32 {
			return float32(f), err
		}
		return f, err
	case s.Type == data.TypeBytes && isText:
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, errors.New("its text is not base64, as that of bytes is")
		}
		tree, err := FromBytes(s, b)
		if err != nil {
			return nil, err
		}
		return tree, budget.Leaf(tree)
	case IsDecimal(s):
		d, err := Decimal(s, tree)
		if err != nil {
			return nil, err
		}
		return d, budget.Leaf(d)
	case s.Type == data.TypeMap:
		return p.readMap(s, tree, budget)
	}
	return p.readNested(s, tree, budget)
}

func (p Payload) readNested(s *data.Schema, tree any, budget *Budget) (_ any, err error) {
	if elements, ok := tree.([]any); ok && s.Type == data.TypeArray {
		for i := range elements {
			if elements[i], err = p.Read(s.Element, elements[i], budget); err != nil {
				return nil, err
			}
		}
		return elements, nil
	}
	o, ok := tree.(data.Object)
	if !ok || s.Type != data.TypeStruct {
		return nil, Misfit(s, tree)
	}
	if err := budget.Struct(s); err != nil {
		return nil, err
	}
	o, others := inOrder(s, o)
	if others && p.Strict {
		return nil, errors.New("it has a field that the schema does not name")
	}
	for i, f := range s.Fields {
		if o[i].Value, err = p.Read(f.Schema, o[i].Value, budget); err != nil {
			return nil, In(f.Name, err)
		}
	}
	return o, nil
}

// inOrder returns one member for each field, and reports whether o has other members.
func inOrder(s *data.Schema, o data.Object) (_ data.Object, others bool) {
	same := len(o) == len(s.Fields)
	for i := 0; same && i < len(o); i++ {
		same = o[i].Name == s.Fields[i].Name
	}
	if same {
		return o, false
	}
	left := make(map[string]any, len(o))
	for _, m := range o {
		left[m.Name] = m.Value
	}
	ordered := make(data.Object, len(s.Fields))
	for i, f := range s.Fields {
		ordered[i] = data.Member{Name: f.Name, Value: left[f.Name]}
		delete(left, f.Name)
	}
	return ordered, len(left) > 0
}

func (p Payload) readMap(s *data.Schema, tree any, budget *Budget) (_ any, err error) {
	entries := data.Map{}
	if o, ok := tree.(data.Object); ok && s.Key.Type == data.TypeString {
		for _, m := range o {
			entries = append(entries, data.Entry{Key: m.Name, Value: m.Value})
		}
	} else if list, ok := tree.([]any); ok {
		for _, e := range list {
			if pair, _ := e.([]any); len(pair) == 2 {
				entries = append(entries, data.Entry{Key: pair[0], Value: pair[1]})
			} else if o, ok := e.(data.Object); ok && p.Strict {
				entries = append(entries, data.Entry{Key: Get[any](o, "key"), Value: Get[any](o, "value")})
			} else {
				return nil, errors.New("an entry of a map is no pair of a key and a value")
			}
		}
	} else {
		return nil, Misfit(s, tree)
	}
	for i, e := range entries {
		if entries[i].Key, err = p.Read(s.Key, e.Key, budget); err != nil {
			return nil, err
		}
		if entries[i].Value, err = p.Read(s.Element, e.Value, budget); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

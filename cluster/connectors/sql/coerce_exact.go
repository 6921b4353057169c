package sql

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Logical names of Debezium that Millstream's sources do not write.
const (
	nameVariableDecimal = "io.debezium.data.VariableScaleDecimal"
	nameBits            = "io.debezium.data.Bits"
	nameMicroDuration   = "io.debezium.time.MicroDuration"
)

// maxDimensions is PostgreSQL's.
const maxDimensions = 6

// noted is coerce for a field that may have a change.Note. A note applies only while no transform has changed its field.
func (d *Dialect) noted(f field, c Column) (any, error) {
	if _, ok := f.value.Tree.([]any); ok && c.Array && (f.note.Bounds != nil || f.note.Elements != nil) {
		if text, ok, err := d.notedArray(f, Column{Kind: c.Kind}); ok {
			return text, err
		}
	}
	return d.notedScalar(f.value, f.note.Text, c)
}

func (d *Dialect) notedScalar(v data.Value, note string, c Column) (any, error) {
	text, isText := v.Tree.(string)
	switch {
	case note == change.JSONString && isText && c.Kind == JSON:
		return string(data.AppendQuoted(nil, text)), nil
	case note == "" || v.Tree != nil, isZeroDate(note) && (!d.ZeroDates || !c.Kind.temporal()):
	case note == change.JSONNull && c.Kind == JSON:
		return "null", nil
	case note != change.JSONNull && note != change.JSONString:
		v = data.Value{Tree: note}
	}
	return d.coerce(v, c)
}

// notedArray returns false if the number of elements does not match the bounds.
func (d *Dialect) notedArray(f field, element Column) (text string, ok bool, err error) {
	elements, bounds := f.value.Tree.([]any), f.note.Bounds
	if element.Kind != JSON {
		elements = flattened(nil, elements)
	}
	if bounds == nil {
		bounds = [][2]int{{1, len(elements)}}
	}
	var out []byte
	count := 1
	for _, b := range bounds {
		if size := b[1] - b[0] + 1; size < 1 || size > len(elements) || count > len(elements) || len(bounds) > maxDimensions {
			return "", false, nil
		}
		out, count = fmt.Appendf(out, "[%d:%d]", b[0], b[1]), count*(b[1]-b[0]+1)
	}
	if count != len(elements) {
		return "", false, nil
	}
	out = append(out, '=')
	// braces counts the dimensions that start at an element's index.
	braces := func(at int) (n int) {
		for size := 1; n < len(bounds); n++ {
			b := bounds[len(bounds)-1-n]
			if size *= b[1] - b[0] + 1; at%size != 0 {
				break
			}
		}
		return n
	}
	for i, tree := range elements {
		cell, err := d.notedScalar(f.value.Element(tree), f.note.Elements[i], element)
		if err != nil {
			return "", true, err
		}
		out = appendElement(append(append(out, between(i, ",")...), strings.Repeat("{", braces(i))...), cell)
		out = append(out, strings.Repeat("}", braces(i+1))...)
	}
	return string(out), true, nil
}

func flattened(dst, elements []any) []any {
	for _, element := range elements {
		if inner, ok := element.([]any); ok {
			dst = flattened(dst, inner)
		} else {
			dst = append(dst, element)
		}
	}
	return dst
}

// isPlain reports whether a value needs no plainOf.
func isPlain(v data.Value) bool {
	return v.Schema == nil || v.Schema.Name != nameVariableDecimal && v.Schema.Name != nameBits && v.Schema.Name != nameMicroDuration
}

// plainOf converts a value of one of Debezium's other logical types to a value for a column.
func plainOf(v data.Value, c Column) (data.Value, error) {
	raw, isBytes := v.Tree.([]byte)
	micros, isNumber := v.Tree.(int64)
	switch name := v.Schema.Name; {
	case name == nameVariableDecimal && c.Kind != JSON:
		scale, _ := v.Field("scale")
		value, _ := v.Field("value")
		digits, hasDigits := value.Tree.([]byte)
		places, hasScale := scale.Tree.(int32)
		if !hasDigits || !hasScale || places < -1000 || places > 20_000 {
			return v, errors.New("is no VariableScaleDecimal")
		}
		n := new(big.Int).SetBytes(digits)
		if len(digits) > 0 && digits[0]&0x80 != 0 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))))
		}
		return data.Value{Tree: data.Decimal{Unscaled: n, Scale: int(places)}}, nil
	case name == nameBits && isBytes: // the lowest byte comes first
		raw = slices.Clone(raw)
		slices.Reverse(raw)
		if length, err := strconv.Atoi(v.Schema.Parameters["length"]); c.Kind == Text && err == nil && length < 1<<20 {
			return data.Text(fmt.Sprintf("%0*s", max(0, length), new(big.Int).SetBytes(raw).Text(2))), nil
		}
		return data.Bytes(raw), nil
	case name == nameMicroDuration && isNumber && c.Kind == Text:
		return data.Text("PT" + data.Decimal{Unscaled: big.NewInt(micros), Scale: 6}.String() + "S"), nil
	}
	return v, nil
}

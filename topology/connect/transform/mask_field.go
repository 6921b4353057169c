package transform

import (
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var maskField = sided{
	name: "MaskField", doc: "Replaces fields by the empty value of their type, or by a fixed one.", new: newMaskField,
	keys: []connect.Key{
		{Name: "fields", Type: connect.List, Required: true, Doc: "the fields to mask"},
		{Name: "replacement", Doc: "the replacement for strings and numbers"},
		defaultsKey, syntaxKey,
	},
}

// mask is the replacement of a value.
type mask struct {
	text     string
	isNumber bool
	decimal  data.Decimal
	number   number
}

func newMaskField(c connect.Config) (edit, []connect.Problem) {
	fields, problems := listedFields(c, "fields")
	m := mask{text: c["replacement"], isNumber: true, decimal: data.Decimal{Unscaled: new(big.Int)}}
	if m.text != "" {
		m.decimal, m.isNumber = data.ParseDecimal(m.text)
		if m.isNumber {
			m.number = decimal(m.decimal)
		}
	}
	return rewriting(fields, defaultsOf(c), func(_ int, v data.Value) (_ data.Value, err error) {
		v.Tree, err = m.over(v)
		return v, err
	}), problems
}

func (m *mask) over(v data.Value) (any, error) {
	switch v.Tree.(type) {
	case nil:
		return nil, nil
	case string:
		return m.text, nil
	case int8, int16, int32, int64, float32, float64, data.Decimal:
		return m.overNumber(v)
	}
	if m.text != "" {
		return nil, fmt.Errorf("only strings and numbers take a replacement, and it is %s: mask it without one", kindOf(v.Tree))
	}
	switch v.Tree.(type) {
	case bool:
		return false, nil
	case time.Time:
		return time.UnixMilli(0).UTC(), nil
	case []any:
		return []any{}, nil
	case data.Map:
		return data.Map{}, nil
	case data.Object:
		if v.Schema == nil {
			return data.Object{}, nil
		}
	}
	return nil, fmt.Errorf("there is no empty value for %s: drop it with ReplaceField, or name the fields in it", kindOf(v.Tree))
}

func (m *mask) overNumber(v data.Value) (any, error) {
	if !m.isNumber {
		return nil, errors.New("it is a number, and the replacement is none")
	}
	switch tree := v.Tree.(type) {
	case int8:
		return int8(m.number.long), nil
	case int16:
		return int16(m.number.long), nil
	case int32:
		return int32(m.number.long), nil
	case int64:
		return m.number.long, nil
	case float32:
		return float32(m.number.double), nil
	case data.Decimal:
		if v.Schema == nil {
			return m.decimal, nil
		}
		if d, ok := m.decimal.Rescaled(tree.Scale); ok {
			return d, nil
		}
		return nil, errors.New("the replacement has more digits after the point than its schema")
	}
	return m.number.double, nil
}

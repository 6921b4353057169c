package sql

import (
	"math"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// conversion returns the cell for a value of a usual type that its column holds exactly, and nil for any other value.
type conversion func(data.Value) (cell any)

// maxUsualDigits keeps a decimal within the range of a float64, and far from the limit of data.ParseDecimal.
const maxUsualDigits = 300

func (d *Dialect) conversionFor(c declared) conversion {
	switch kind := c.Kind; {
	case c.Array:
	case kind == Int16:
		return wholeUpTo(math.MaxInt16)
	case kind == Int32:
		return wholeUpTo(math.MaxInt32)
	case kind == Int64:
		return wholeUpTo(math.MaxInt64)
	case kind == Bool:
		return unchangedIf(func(bool) bool { return true })
	case kind == Float64:
		return unchangedIf(func(f float64) bool { return math.Abs(f) <= math.MaxFloat64 })
	case kind == Text, kind == UUID:
		return unchangedIf(func(text string) bool { return c.length == 0 || len(text) <= c.length })
	case kind == Decimal:
		return func(v data.Value) any {
			if text := decimalText(v); text != "" && len(text) <= maxUsualDigits && c.holdsDecimal(text) {
				return text
			}
			return nil
		}
	case kind == Time, kind == Timestamp, kind == Zoned:
		return func(v data.Value) any {
			if cell, err := d.moment(v, kind); err == nil && c.holdsSeconds(cell.(string)) {
				return cell
			}
			return nil
		}
	}
	return func(data.Value) any { return nil }
}

func unchangedIf[T any](fits func(T) bool) conversion {
	return func(v data.Value) any {
		if tree, ok := v.Tree.(T); ok && fits(tree) {
			return v.Tree
		}
		return nil
	}
}

func wholeUpTo(most int64) conversion {
	return func(v data.Value) any {
		cell := v.Tree
		switch n := cell.(type) {
		case int16:
			cell = int64(n)
		case int32:
			cell = int64(n)
		}
		if n, ok := cell.(int64); ok && -most <= n && n <= most {
			return cell
		}
		return nil
	}
}

// decimalText returns the text of a number if that has neither an exponent nor a negative zero, and otherwise "".
func decimalText(v data.Value) string {
	switch tree := v.Tree.(type) {
	case data.Decimal:
		return tree.String()
	case int64:
		return cellText(v.Tree)
	case float64:
		if size := math.Abs(tree); size >= 1e-6 && size < 1e21 || math.Float64bits(tree) == 0 {
			return string(data.AppendJSON(make([]byte, 0, 32), v))
		}
	}
	return ""
}

package expression

import (
	"encoding/json"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// fromJSON is the library's function, but a number that no float has the digits of becomes an inexact.
func (m *machine) fromJSON(args ...any) (any, error) {
	var v any
	source := args[0].(string) // the library turns a panic into an error
	if err := json.Unmarshal([]byte(source), &v); err != nil || !hasLongNumber(source) {
		return v, err
	}
	d := json.NewDecoder(strings.NewReader(source))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	return m.withFloats(v), nil
}

// hasLongNumber may also find digits in a string.
func hasLongNumber(text string) bool {
	digits := 0
	for _, c := range []byte(text) {
		if c >= '0' && c <= '9' {
			digits++
		} else if c != '.' {
			digits = 0
		}
		if digits > keptDigits {
			return true
		}
	}
	return false
}

// withFloats replaces each json.Number in place.
func (m *machine) withFloats(v any) any {
	switch v := v.(type) {
	case json.Number:
		f, _ := v.Float64() // json.Unmarshal has accepted it
		if len(v) <= keptDigits {
			return f
		}
		if d, ok := data.ParseDecimal(string(v)); ok && d.Scale < len(v)+keptLength { // else its exponent would expand to many zeros
			return m.admit(floatOf(d))
		}
		return m.admit(inexact{f, string(v)})
	case []any:
		for i, element := range v {
			v[i] = m.withFloats(element)
		}
	case map[string]any:
		for name, member := range v {
			v[name] = m.withFloats(member)
		}
	}
	return v
}

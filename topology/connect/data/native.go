package data

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"
)

// ToGo converts v to plain Go values for libraries: an Object or a Map becomes a map[string]any, and an array a new []any.
// Scalars are unchanged.
func ToGo(v Value) any {
	switch tree := v.Tree.(type) {
	case Object:
		out := make(map[string]any, len(tree))
		for i, m := range tree {
			out[m.Name] = ToGo(v.Member(i))
		}
		return out
	case Map:
		out := make(map[string]any, len(tree))
		for _, e := range tree {
			out[v.keyText(e.Key)] = ToGo(v.Element(e.Value))
		}
		return out
	case []any:
		out := make([]any, len(tree))
		for i, element := range tree {
			out[i] = ToGo(v.Element(element))
		}
		return out
	}
	return v.Tree
}

// FromGo converts Go numbers, strings, slices and maps to a tree without a schema. The members of a map are sorted by name. Parts
// that are trees already are shared, not copied.
func FromGo(x any) (any, error) { return fromGo(x, 0) }

func fromGo(x any, depth int) (any, error) {
	switch x := x.(type) {
	case nil, bool, string, int8, int16, int32, int64, float32, float64, []byte, Decimal, Object, Map:
		return x, nil
	case time.Time:
		return x.UTC(), nil
	case json.Number:
		return ParseJSON([]byte(x))
	}
	switch r := reflect.ValueOf(x); {
	case r.CanInt():
		return r.Int(), nil
	case r.CanUint() && r.Uint() > math.MaxInt64:
		return Decimal{Unscaled: new(big.Int).SetUint64(r.Uint())}, nil
	case r.CanUint():
		return int64(r.Uint()), nil
	case r.CanFloat():
		return r.Float(), nil
	case r.Kind() == reflect.String:
		return r.String(), nil
	case r.Kind() == reflect.Bool:
		return r.Bool(), nil
	case depth >= MaxDepth:
		return nil, fmt.Errorf("the value is nested more than %d deep", MaxDepth)
	case r.Kind() == reflect.Map:
		return fromMap(r, depth+1)
	case r.Kind() == reflect.Slice || r.Kind() == reflect.Array:
		out := make([]any, r.Len())
		for i := range out {
			var err error
			if out[i], err = fromGo(r.Index(i).Interface(), depth+1); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return nil, fmt.Errorf("a %T cannot be in a record: only numbers, text, bytes, times, lists and maps can", x)
}

func fromMap(r reflect.Value, depth int) (any, error) {
	members := make([]Member, 0, r.Len())
	for k, v := range r.Seq2() {
		key, err := fromGo(k.Interface(), depth)
		if err != nil {
			return nil, err
		}
		value, err := fromGo(v.Interface(), depth)
		if err != nil {
			return nil, err
		}
		members = append(members, Member{Value{}.keyText(key), value})
	}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return Unique(members), nil
}

// MarshalJSON lets encoding/json write the results of ToGo.
func (d Decimal) MarshalJSON() ([]byte, error) { return []byte(d.String()), nil }

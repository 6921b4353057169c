package expr

import (
	"iter"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	ksqlMaps     = &class{name: "a MAP", takes: ofKinds(row.Map)}
	ksqlBooleans = &class{name: "BOOLEAN", takes: ofKinds(row.Boolean), cast: typeBoolean}
	ksqlKeys     = &class{name: "ARRAY<VARCHAR>", cast: row.ArrayOf(typeVarchar), takes: func(t row.Type) bool {
		return t.Kind == row.Array && texts.fits(*t.Element)
	}}
)

var ksqlMapFunctions = []*builtin{
	{names: "AS_MAP", forms: "(keys, values) → MAP", about: "Pairs the elements of two arrays. A key without a value gets NULL.",
		takes: []*class{ksqlKeys, ksqlArrays}, scalar: ksqlAsMap},
	{names: "ENTRIES", forms: "(map, sorted) → ARRAY<STRUCT<K, V>>", about: "The entries, always in the order of their keys.",
		takes: []*class{ksqlMaps, ksqlBooleans}, scalar: func(c *call) Compiled {
			fields := []row.Column{{Name: "K", Type: typeVarchar}, {Name: "V", Type: ksqlElement(c.args[0].Type)}}
			return c.ksqlEntries(row.Type{Kind: row.Struct, Fields: fields}, func(entry row.Row) row.Value { return row.Pack(entry...) })
		}},
	{names: "MAP_KEYS", forms: "(map) → ARRAY<VARCHAR>", about: "The keys, in order.",
		takes: []*class{ksqlMaps}, scalar: func(c *call) Compiled {
			return c.ksqlEntries(typeVarchar, func(entry row.Row) row.Value { return entry[0] })
		}},
	{names: "MAP_VALUES", forms: "(map) → ARRAY", about: "The values, in the order of their keys.",
		takes: []*class{ksqlMaps}, scalar: func(c *call) Compiled {
			return c.ksqlEntries(ksqlElement(c.args[0].Type), func(entry row.Row) row.Value { return entry[1] })
		}},
	{names: "MAP_UNION", forms: "(a, b) → MAP", about: "The entries of both; those of b win. NULL counts as empty, unless both are NULL.",
		takes: []*class{ksqlMaps, ksqlMaps}, scalar: ksqlConcatenation},
	{names: "SPLIT_TO_MAP", forms: "(text, between_entries, after_key) → MAP<VARCHAR, VARCHAR>",
		about: "Parses entries by two delimiters, and skips those without after_key. NULL if a delimiter is empty, or both are equal.",
		takes: []*class{texts, texts, texts}, scalar: ksqlStrict(row.MapOf(typeVarchar), ksqlSplitToMap)},
}

// ksqlMap builds a MAP from keys and values. The last value of a key wins.
func (fail failure) ksqlMap(pairs iter.Seq2[row.Value, row.Value]) row.Value {
	var entries []row.Entry
	compactAt := 1 << 16 // an entry takes 48 bytes, and a text can repeat a key millions of times
	for key, v := range pairs {
		if !key.Set {
			return fail("a key of the MAP is NULL")
		}
		if entries = append(entries, row.Entry{Key: key.Text, Value: v}); len(entries) < compactAt {
			continue
		}
		distinct := fail.bounded(row.PackMap(entries).Text)
		if entries = entries[:0]; !distinct.Set {
			return null
		}
		for key, v := range packedPairs(distinct.Text) {
			entries = append(entries, row.Entry{Key: key.Text, Value: v})
		}
		compactAt = max(compactAt, 2*len(entries))
	}
	return fail.bounded(row.PackMap(entries).Text)
}

func (c *call) ksqlEntries(element row.Type, of func(entry row.Row) row.Value) Compiled {
	return c.strict(row.ArrayOf(element), func(a values) row.Value {
		var packed []byte
		for flat := a[0].Parts(); len(flat) >= 2; flat = flat[2:] {
			packed = row.AppendPacked(packed, of(flat[:2]))
		}
		return c.fail.bounded(string(packed))
	})
}

func ksqlAsMap(c *call) Compiled {
	return c.strict(row.MapOf(ksqlElement(c.args[1].Type)), func(a values) row.Value {
		return c.fail.ksqlMap(func(yield func(key, v row.Value) bool) {
			for _, key := range parts(a[0].Text) {
				v, rest, _ := row.Next(a[1].Text)
				if a[1].Text = rest; !yield(key, v) {
					return
				}
			}
		})
	})
}

func ksqlSplitToMap(fail failure, a values) row.Value {
	if a[1].Text == "" || a[2].Text == "" || a[1] == a[2] {
		return null
	}
	return fail.ksqlMap(func(yield func(key, v row.Value) bool) {
		for entry := range strings.SplitSeq(a[0].Text, a[1].Text) {
			if key, value, ok := strings.Cut(entry, a[2].Text); ok && !yield(row.FromText(key), row.FromText(value)) {
				return
			}
		}
	})
}

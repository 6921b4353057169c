package connecttest

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// awkward are texts that formats have trouble with, as names and as values.
var awkward = []string{
	"id", "", "a b", "a_b", "aB", "1st", "string", "größe", "a.b", `q"\`, "line\nbreak\x01", "😀", "value", "message", "a/b~", "id_is_null",
}

// RandomSchema returns a schema of any type, nested at most depth levels. Only scalars have defaults.
func RandomSchema(r *rand.Rand, depth int) *data.Schema {
	s := &data.Schema{Type: data.Type(1 + r.IntN(int(data.TypeBytes)))}
	switch n := r.IntN(8); {
	case n < 3 && depth > 0:
		s.Type = data.TypeStruct
		for _, i := range r.Perm(len(awkward))[:r.IntN(6)] {
			s.Fields = append(s.Fields, data.Field{Name: awkward[i], Schema: RandomSchema(r, depth-1)})
		}
	case n == 3 && depth > 0:
		s.Type, s.Element = data.TypeArray, RandomSchema(r, depth-1)
	case n == 4 && depth > 0:
		s.Type, s.Key, s.Element = data.TypeMap, &data.Schema{Type: data.TypeString}, RandomSchema(r, depth-1)
		if r.IntN(3) == 0 {
			s.Key = RandomSchema(r, 0)
		}
	case n == 5:
		s = []*data.Schema{
			data.DecimalSchema(r.IntN(20), false), {Type: data.TypeInt32, Name: data.NameDate}, {Type: data.TypeInt32, Name: data.NameTime},
			{Type: data.TypeInt64, Name: data.NameTimestamp}, {Type: data.TypeInt32, Name: data.NameDays},
			{Type: data.TypeInt64, Name: data.NameMicroTimestamp}, {Type: data.TypeString, Name: data.NameJSON},
		}[r.IntN(7)]
	}
	if s.Name == "" && r.IntN(4) == 0 {
		s.Name, s.Version, s.Doc = awkward[r.IntN(len(awkward))], r.IntN(3), awkward[r.IntN(len(awkward))]
		s.Parameters = map[string]string{awkward[r.IntN(len(awkward))]: strconv.Itoa(r.IntN(9))}
	}
	if s.Type < data.TypeArray && r.IntN(5) == 0 {
		s.Default = RandomTree(r, s)
	}
	s.Optional = r.IntN(3) == 0
	return s
}

// RandomTree returns a value of a schema. Floats are finite. The keys of a map are distinct and not null, and sorted if they are
// text.
func RandomTree(r *rand.Rand, s *data.Schema) any {
	if s.Optional && r.IntN(4) == 0 {
		return nil
	}
	switch s.Type {
	case data.TypeStruct:
		o := data.Object{}
		for _, f := range s.Fields {
			o = append(o, data.Member{Name: f.Name, Value: RandomTree(r, f.Schema)})
		}
		return o
	case data.TypeArray:
		elements := []any{}
		for range r.IntN(4) {
			elements = append(elements, RandomTree(r, s.Element))
		}
		return elements
	case data.TypeMap:
		entries := data.Map{}
		for range r.IntN(4) {
			entries = append(entries, data.Entry{Key: randomScalar(r, s.Key), Value: RandomTree(r, s.Element)})
		}
		text := func(e data.Entry) string { return string(data.AppendText(nil, data.Value{Tree: e.Key})) }
		slices.SortStableFunc(entries, func(a, b data.Entry) int { return strings.Compare(text(a), text(b)) })
		return slices.CompactFunc(entries, func(a, b data.Entry) bool { return text(a) == text(b) })
	}
	return randomScalar(r, s)
}

func randomScalar(r *rand.Rand, s *data.Schema) any {
	n := int64(r.Uint64()) >> r.IntN(64)
	switch s.Name {
	case data.NameDecimal:
		scale, _ := strconv.Atoi(s.Parameters[data.ParameterScale])
		return data.Decimal{Unscaled: new(big.Int).Lsh(big.NewInt(n|1), uint(r.IntN(2)*40)), Scale: scale}
	case data.NameDate:
		return time.Unix(n%100_000*24*60*60, 0).UTC()
	case data.NameTime:
		return time.UnixMilli(r.Int64N(24 * 60 * 60 * 1000)).UTC()
	case data.NameTimestamp:
		return time.UnixMilli(n % 1e13).UTC()
	case data.NameDays:
		return int32(n % 100_000)
	case data.NameMicroTimestamp:
		return n % 1e16
	}
	f, text := float64(int16(n))*math.Pow10(r.IntN(24)-12), awkward[r.IntN(len(awkward))]
	return []any{int8(n), int16(n), int32(n), n, float32(f), f, n&1 == 0, text, append([]byte{}, text+"\xff"[:n&1]...)}[s.Type-1]
}

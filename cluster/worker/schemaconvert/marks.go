package schemaconvert

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The properties in which Avro and JSON Schema store what they cannot express. All except markField are those of Confluent's
// converters.
const (
	markName       = "connect.name"
	markVersion    = "connect.version"
	markDoc        = "connect.doc"
	markParameters = "connect.parameters"
	markType       = "connect.type"
	markDefault    = "connect.default"
	markIndex      = "connect.index"
	markField      = "connect.field" // the original name of a renamed field
)

// object builds an Object from alternating names and values.
func object(pairs ...any) data.Object { return with(nil, pairs...) }

func with(o data.Object, pairs ...any) data.Object {
	for i := 0; i < len(pairs); i += 2 {
		o = append(o, data.Member{Name: pairs[i].(string), Value: pairs[i+1]})
	}
	return o
}

func textOf(tree any) string { return string(data.AppendJSON(nil, data.Value{Tree: tree})) }

// withMarks adds the properties that all types may have.
func withMarks(o data.Object, s *data.Schema) data.Object {
	if s.Name != "" {
		o = with(o, markName, s.Name)
	}
	if s.Version != 0 {
		o = with(o, markVersion, int64(s.Version))
	}
	if s.Doc != "" {
		o = with(o, markDoc, s.Doc)
	}
	if len(s.Parameters) > 0 {
		o = with(o, markParameters, typed.Parameters(s))
	}
	return o
}

// readMarks is the inverse of withMarks. A missing property leaves s unchanged.
func readMarks(s *data.Schema, o data.Object) {
	s.Name, s.Doc = cmp.Or(typed.Get[string](o, markName), s.Name), cmp.Or(typed.Get[string](o, markDoc), s.Doc)
	s.Version = cmp.Or(int(typed.Get[int64](o, markVersion)), s.Version)
	if parameters := typed.Get[data.Object](o, markParameters); parameters != nil {
		s.Parameters = typed.FromParameters(parameters)
	}
	if typed.CheckName(s) != nil {
		s.Name = ""
	}
}

// identifier converts a name to one that Avro and Protobuf accept.
func identifier(name string) string {
	plain := strings.Map(func(r rune) rune {
		if 'a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, name)
	if plain == "" || plain[0] <= '9' {
		return "_" + plain
	}
	return plain
}

// names makes names unique. The first use keeps its name, so a new field renames no other.
type names struct {
	fold  func(string) string // normalizes names that count as equal; may be nil
	taken map[string]int
}

func (n *names) take(name string) string {
	if n.taken == nil {
		n.taken = map[string]int{}
	}
	key := name
	if n.fold != nil {
		key = n.fold(name)
	}
	n.taken[key]++
	if n.taken[key] == 1 {
		return name
	}
	return n.take(name + "_" + strconv.Itoa(n.taken[key]))
}

package schemaformat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsonschema"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// connectTitle is the prefix of the titles by which Kafka Connect and ksqlDB recognize numeric dates and times.
const connectTitle = "org.apache.kafka.connect.data."

var connectNames = map[row.Kind]string{row.Date: "Date", row.Time: "Time", row.Timestamp: "Timestamp"}

// jsonLayout is a JSON Schema.
type jsonLayout struct {
	compiled *js.Schema
	top      *node
	nodes    map[*js.Schema]*node
	order    map[string]int // of the places in its text, by their JSON pointers
}

func parseJSON(s schema.Schema, find finder) (layout, error) {
	parsed, err := schema.Parse(jsonschema.Language{}, s, find)
	if err != nil {
		return nil, err
	}
	l := &jsonLayout{compiled: parsed.(*jsonschema.Schema).Compiled, nodes: map[*js.Schema]*node{}, order: map[string]int{}}
	d := json.NewDecoder(strings.NewReader(parsed.Text()))
	d.UseNumber()
	l.number(d, "")
	l.top = l.node(l.compiled)
	return l, nil
}

func (l *jsonLayout) root() *node   { return l.top }
func (l *jsonLayout) derived() bool { return l.compiled.Comment == ownName }

// number keeps the order of properties, which the compiler loses. The text is valid, and not deep.
func (l *jsonLayout) number(d *json.Decoder, pointer string) {
	l.order[pointer] = len(l.order)
	token, _ := d.Token()
	if token != json.Delim('{') && token != json.Delim('[') {
		return
	}
	for i := 0; d.More(); i++ {
		var step any = i
		if token == json.Delim('{') {
			step, _ = d.Token()
		}
		l.number(d, pointer+"/"+pointerEscapes.Replace(fmt.Sprint(step)))
	}
	_, _ = d.Token()
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

func (l *jsonLayout) placeOf(s *js.Schema) int {
	_, pointer, _ := strings.Cut(s.Location, "#")
	pointer, _ = url.PathUnescape(pointer) // what is not found comes first, by name
	return l.order[pointer]
}

func (l *jsonLayout) node(s *js.Schema) *node {
	for hops := 0; s != nil && s.Ref != nil && s.Properties == nil && hops < maxDepth; hops++ {
		s = s.Ref
	}
	if s == nil {
		return anything()
	}
	if n := l.nodes[s]; n != nil {
		return n
	}
	n := &node{}
	l.nodes[s] = n
	var types []string
	if s.Types != nil {
		types = s.Types.ToStrings()
	}
	n.null = slices.Contains(types, "null")
	types = slices.DeleteFunc(types, func(t string) bool { return t == "null" })
	switch choices := slices.Concat(s.OneOf, s.AnyOf); {
	case s.Properties == nil && len(choices) > 0 && (len(types) != 1 || types[0] == "object"):
		for _, choice := range choices {
			n.branches = append(n.branches, l.node(choice))
			n.null = n.null || l.node(choice).null
		}
	case len(types) == 0 && n.null:
		n.base = "null"
	case len(types) == 0 && s.Properties == nil && len(s.AllOf) == 1:
		n.branches = []*node{l.node(s.AllOf[0])}
	case len(types) == 0 && (s.Properties != nil || s.AllOf != nil):
		l.object(n, s)
	case len(types) == 0:
		*n = *anything()
	case len(types) == 1:
		l.typed(n, s, types[0])
	default:
		for _, t := range types {
			n.branches = append(n.branches, l.typed(&node{}, s, t))
		}
	}
	return n
}

func anything() *node { return &node{t: row.Of(row.Varchar), open: true, null: true} }

func (l *jsonLayout) typed(n *node, s *js.Schema, name string) *node {
	n.base = name
	switch name {
	case "object":
		l.object(n, s)
		return n
	case "array":
		items, _ := s.Items.(*js.Schema)
		n.t, n.element = row.Of(row.Array), l.node(cmp.Or(items, s.Items2020))
		return n
	case "boolean":
		n.t = row.Of(row.Boolean)
	case "integer":
		n.t = row.Of(row.BigInt)
		for k, title := range connectNames {
			if s.Title == connectTitle+title {
				n.t = row.Of(k)
			}
		}
	case "number":
		n.t = row.Of(row.Double)
	default:
		n.t = row.Of(row.Varchar)
		if s.Format != nil {
			n.t.Kind = cmp.Or(map[string]row.Kind{"date-time": row.Timestamp, "date": row.Date, "time": row.Time}[s.Format.Name], row.Varchar)
		}
	}
	var precision, scale int
	if _, err := fmt.Sscanf(s.Comment, "DECIMAL(%d, %d)", &precision, &scale); err == nil && name == "number" {
		n.t = decimalOf(precision, scale)
	} else if s.Comment == "INT" && name == "integer" || s.Comment == "BYTES" && name == "string" {
		n.t = row.Of(row.Kind(s.Comment))
	}
	n.write = jsonScalar(n.t, name == "string")
	return n
}

// object includes the properties of allOf. An object without properties is a map.
func (l *jsonLayout) object(n *node, s *js.Schema) {
	n.t, n.open = row.Of(row.Struct), s.AdditionalProperties != false
	properties, parts := map[string]*js.Schema{}, []*js.Schema{s}
	var required []string
	for i := 0; i < len(parts); i++ {
		for _, more := range append([]*js.Schema{parts[i].Ref}, parts[i].AllOf...) {
			if more != nil && !slices.Contains(parts, more) {
				parts = append(parts, more)
			}
		}
		for name, p := range parts[i].Properties {
			properties[name] = cmp.Or(properties[name], p)
		}
		required = append(required, parts[i].Required...)
	}
	if len(properties) == 0 && n.open {
		values, _ := s.AdditionalProperties.(*js.Schema)
		n.t = row.Of(row.Map)
		n.element = l.node(values)
		return
	}
	names := slices.Sorted(maps.Keys(properties))
	slices.SortStableFunc(names, func(a, b string) int { return l.placeOf(properties[a]) - l.placeOf(properties[b]) })
	for _, name := range names {
		n.fields = append(n.fields, member{name: name, node: l.node(properties[name]), required: slices.Contains(required, name)})
	}
}

func deriveJSON(s format.Spec, earlier row.Type) (string, error) {
	t := extended(earlier, typeOf(s))
	if !t.Nested() {
		return "{" + jsonType(t, `"%s"`) + "}", nil
	}
	return `{"$comment":"` + ownName + `",` + jsonType(t, `"%s"`) + "}", nil
}

// jsonType writes keywords without their braces. Objects are closed: only then is a new property compatible.
func jsonType(t row.Type, form string) string {
	const nullable = `["%s","null"]`
	name, more := "string", ""
	switch t.Kind {
	case row.Boolean:
		name = "boolean"
	case row.BigInt:
		name = "integer"
	case row.Int:
		name, more = "integer", `,"$comment":"INT"`
	case row.JSON:
		return `"$comment":"JSON"`
	case row.Double, row.Numeric:
		name = "number"
	case row.Decimal:
		name, more = "number", `,"$comment":"`+t.String()+`"`
	case row.Bytes:
		more = `,"$comment":"BYTES"`
	case row.Date, row.Time, row.Timestamp:
		name, more = "integer", `,"title":"`+connectTitle+connectNames[t.Kind]+`"`
	case row.Array:
		name, more = "array", `,"items":{`+jsonType(*t.Element, nullable)+`}`
	case row.Map:
		name, more = "object", `,"additionalProperties":{`+jsonType(*t.Element, nullable)+`}`
	case row.Struct:
		properties := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			properties[i] = string(row.AppendQuoted(nil, f.Name)) + ":{" + jsonType(f.Type, nullable) + "}"
		}
		name, more = "object", `,"properties":{`+strings.Join(properties, ",")+`},"additionalProperties":false`
	}
	return `"type":` + fmt.Sprintf(form, name) + more
}

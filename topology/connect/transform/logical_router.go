package transform

import (
	"fmt"
	"slices"
	"unicode/utf16"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Debezium's two names of the router differ in the default name of the field in the key.
var (
	byLogicalTableRouter = logicalRouter("ByLogicalTableRouter", "__dbz__physicalTableIdentifier")
	toLogicalTopicRouter = logicalRouter("ToLogicalTopicRouter", "__dbz__sourceIdentifier")
)

func logicalRouter(name, keyField string) connect.Transform {
	return connect.Transform{
		Name: name, Aliases: []string{debeziumPackage + name},
		Doc: "Routes the change events of several tables to one topic, and keeps their keys distinct.", New: newLogicalRouter,
		Keys: []connect.Key{
			{Name: "topic.regex", Required: true, Doc: "a regular expression for the whole name of a topic"},
			{Name: "topic.replacement", Required: true, Doc: "the new name, with $1 or ${name} for groups"},
			{Name: "key.enforce.uniqueness", Type: connect.Bool, Default: "true", Doc: "add a field with the original topic to the key"},
			{Name: "key.field.name", Default: keyField, Doc: "the name of that field"},
			{Name: "key.field.regex", Doc: "a regular expression for the whole original topic"},
			{Name: "key.field.replacement", Doc: "the value of the field if that expression matches"},
			{
				Name: "schema.name.adjustment.mode", Default: "none", Choices: []string{"none", "avro", "avro_unicode"},
				Doc: "how to replace characters that Avro does not allow in schema names",
			},
			{Name: "logical.table.cache.size", Type: connect.Int, Doc: "changes nothing"},
			{Name: "logical.destination.cache.size", Type: connect.Int, Doc: "changes nothing"},
		},
	}
}

// schemaIn is a schema with its destination topic.
type schemaIn struct {
	schema *data.Schema
	topic  string
}

// destination is the routing of one topic's records. If the topic does not match, they are unchanged.
type destination struct {
	topic, identifier string
	matched           bool
}

type logicalRouting struct {
	topic, identifier renamer // identifier may be nil
	keyField          string  // "": none
	adjustment        string
	destinations      map[string]destination
	keys, envelopes   cache[schemaIn]
}

func newLogicalRouter(c connect.Config) (connect.Step, []connect.Problem) {
	l := &logicalRouting{
		adjustment: c["schema.name.adjustment.mode"], destinations: map[string]destination{}, keys: cache[schemaIn]{},
		envelopes: cache[schemaIn]{},
	}
	if c.Bool("key.enforce.uniqueness") {
		l.keyField = c["key.field.name"]
	}
	var problems, more []connect.Problem
	l.topic, problems = newRenamer(c, "topic.regex", "topic.replacement")
	switch hasRegex, hasReplacement := c["key.field.regex"] != "", c["key.field.replacement"] != ""; {
	case hasRegex && hasReplacement:
		l.identifier, more = newRenamer(c, "key.field.regex", "key.field.replacement")
	case hasRegex:
		more = connect.Problemf("key.field.replacement", "is needed beside key.field.regex, such as $1")
	case hasReplacement:
		more = connect.Problemf("key.field.regex", "is needed beside key.field.replacement, to say what is replaced")
	}
	return l.step, append(problems, more...)
}

func (l *logicalRouting) destinationOf(topic string) destination {
	d, known := l.destinations[topic]
	if known {
		return d
	}
	d.topic, d.matched = l.topic(topic)
	d.identifier = topic
	if l.identifier != nil {
		d.identifier, _ = l.identifier(topic)
	}
	if len(l.destinations) >= keptSchemas {
		clear(l.destinations)
	}
	l.destinations[topic] = d
	return d
}

func (l *logicalRouting) step(r *connect.Record) (keep bool, err error) {
	d := l.destinationOf(r.Topic)
	if !d.matched {
		return true, nil
	}
	if err := Route(r, d.topic); err != nil {
		return false, err
	}
	if r.Key, err = l.key(r.Key, d); err != nil {
		return false, err
	}
	if _, isChange := change.Of(r.Value); isChange && r.Value.Schema != nil {
		s := r.Value.Schema
		r.Value.Schema, err = l.envelopes.get(schemaIn{s, d.topic}, func() (*data.Schema, error) { return l.envelope(s, d.topic), nil })
	}
	return err == nil, err
}

var identifierSchema = &data.Schema{Type: data.TypeString}

func (l *logicalRouting) key(key data.Value, d destination) (_ data.Value, err error) {
	o, isObject := key.Tree.(data.Object)
	switch {
	case key.Tree == nil, l.keyField == "" && !isObject:
		return key, nil
	case !isObject:
		return key, fmt.Errorf("the key is %s, and takes no field: put HoistField$Key before, or set key.enforce.uniqueness=false",
			kindOf(key.Tree))
	case l.keyField == "":
	case index(o, l.keyField) >= 0:
		return key, fmt.Errorf("the key has a field %q already: set another key.field.name", l.keyField)
	case len(d.identifier) > maxTopic:
		return key, fmt.Errorf("the field of the key would be longer than %d bytes: check key.field.replacement", maxTopic)
	default:
		key.Tree = append(slices.Clip(o), data.Member{Name: l.keyField, Value: d.identifier})
	}
	if s := key.Schema; s != nil {
		key.Schema, err = l.keys.get(schemaIn{s, d.topic}, func() (*data.Schema, error) {
			if l.keyField != "" {
				s = withField(s, []string{l.keyField}, identifierSchema)
			}
			return l.named(s, d.topic+".Key"), nil
		})
	}
	return key, err
}

// envelope gives the schemas of all tables of a topic the same names, so that a registry treats them as one schema.
func (l *logicalRouting) envelope(s *data.Schema, topic string) *data.Schema {
	out := l.named(s, topic+".Envelope")
	out.Fields = slices.Clone(s.Fields)
	rows := map[*data.Schema]*data.Schema{} // before and after still share a schema
	for i, f := range s.Fields {
		if f.Name == "before" || f.Name == "after" {
			if rows[f.Schema] == nil {
				rows[f.Schema] = l.named(f.Schema, topic+".Value")
			}
			out.Fields[i].Schema = rows[f.Schema]
		}
	}
	return out
}

func (l *logicalRouting) named(s *data.Schema, name string) *data.Schema {
	out := *s
	out.Name = name
	if l.adjustment != "none" {
		out.Name = avroName(name, l.adjustment == "avro_unicode")
	}
	return &out
}

// avroName replaces each character that Avro does not allow in a full name by an underscore or, with escapes, by _u and its
// UTF-16 code.
func avroName(name string, escapes bool) string {
	var out []byte
	first := true // of a part between dots
	for _, c := range utf16.Encode([]rune(name)) {
		digit := c >= '0' && c <= '9'
		switch {
		case c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '.' || digit && !first:
			out = append(out, byte(c))
		case escapes:
			out = fmt.Appendf(out, "_u%04x", c)
		case digit:
			out = append(out, '_', byte(c))
		default:
			out = append(out, '_')
		}
		first = c == '.'
	}
	return string(out)
}

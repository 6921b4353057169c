package transform

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const kafkaPackage = "org.apache.kafka.connect.transforms."

// BuiltIn returns all transforms of this package. A transform that works on a key or a value is listed twice: as NAME$Value, with
// the alias NAME, and as NAME$Key.
func BuiltIn() []connect.Transform {
	var all []connect.Transform
	for _, s := range []sided{
		cast, extractField, flatten, headerFrom, hoistField, insertField, maskField, replaceField, setSchemaMetadata, timestampConverter,
	} {
		all = append(all, s.both()...)
	}
	all = append(all, dropHeaders, filter, insertHeader, regexRouter, timestampRouter, valueToKey)
	for i, t := range all {
		all[i].Aliases = append(slices.Clone(t.Aliases), kafkaPackage+t.Name)
	}
	all = append(append(all, maskPattern.both()...), unwrap, unwrapDocument)
	all = append(all, eventRouter, byLogicalTableRouter, toLogicalTopicRouter, openLineage)
	for i := range all {
		all[i] = trimming(all[i])
	}
	slices.SortFunc(all, func(a, b connect.Transform) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// trimming trims the spaces around the values of settings, as Kafka does.
func trimming(t connect.Transform) connect.Transform {
	build := t.New
	t.New = func(c connect.Config) (connect.Step, []connect.Problem) { return build(trimmed(t.Keys, c)) }
	return t
}

func trimmed(keys []connect.Key, c connect.Config) connect.Config {
	c = c.Below("")
	for _, k := range keys {
		if v, set := c[k.Name]; set && k.Type == connect.String {
			c[k.Name] = strings.TrimSpace(v)
		}
	}
	return c
}

// sided is a kind of transform that works on the key or on the value.
type sided struct {
	name, doc string
	keys      []connect.Key
	new       func(connect.Config) (edit, []connect.Problem)
}

// edit returns the replacement for a key or value that is not null.
type edit func(v data.Value, r *connect.Record) (data.Value, error)

func (s sided) both() []connect.Transform {
	value := s.on("Value", func(r *connect.Record) *data.Value { return &r.Value })
	value.Aliases = []string{s.name}
	return []connect.Transform{value, s.on("Key", func(r *connect.Record) *data.Value { return &r.Key })}
}

func (s sided) on(side string, of func(*connect.Record) *data.Value) connect.Transform {
	build := func(c connect.Config) (connect.Step, []connect.Problem) {
		e, problems := s.new(c)
		if len(problems) > 0 {
			return nil, problems
		}
		return func(r *connect.Record) (bool, error) {
			v := of(r)
			if v.Tree == nil {
				return true, nil
			}
			changed, err := e(*v, r)
			if err == nil {
				*v = changed
			}
			return err == nil, err
		}, nil
	}
	return connect.Transform{Name: s.name + "$" + side, Doc: s.doc, Keys: s.keys, New: build}
}

var filter = connect.Transform{
	Name: "Filter", Doc: "Drops the records that match its predicate.",
	New: func(connect.Config) (connect.Step, []connect.Problem) {
		return func(*connect.Record) (bool, error) { return false, nil }, nil
	},
}

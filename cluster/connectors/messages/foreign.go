package messages

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// HasClass reports whether connector.class names a class of Java, in any of the forms that a worker takes for it.
func HasClass(c connect.Config, class string) bool {
	name, short := strings.TrimSpace(c["connector.class"]), class[strings.LastIndex(class, ".")+1:]
	return name == class || name == short || name+"Connector" == short
}

// SetDefault gives a setting a value where it has none, for a plugin's Adapt.
func SetDefault(c connect.Config, key, value string) {
	if strings.TrimSpace(c[key]) == "" {
		c[key] = value
	}
}

// Says reports whether a setting that is not settled yet has a value, in any case.
func Says(c connect.Config, key, value string) bool {
	return strings.EqualFold(strings.TrimSpace(c[key]), value)
}

// TimesAsNumbers is a copy without a schema, in which dates and times are the numbers that Kafka Connect writes for them in JSON.
func TimesAsNumbers(v data.Value) data.Value {
	switch tree := v.Tree.(type) {
	case time.Time:
		if v.Schema != nil && v.Schema.Name == data.NameDate {
			return data.Value{Tree: tree.Unix() / (24 * 60 * 60)}
		}
		return data.Value{Tree: tree.UnixMilli()}
	case data.Object:
		members := make(data.Object, len(tree))
		for i, m := range tree {
			members[i] = data.Member{Name: m.Name, Value: TimesAsNumbers(v.Member(i)).Tree}
		}
		return data.Value{Tree: members}
	case []any:
		elements := make([]any, len(tree))
		for i, element := range tree {
			elements[i] = TimesAsNumbers(v.Element(element)).Tree
		}
		return data.Value{Tree: elements}
	case data.Map:
		entries := append(data.Map{}, tree...)
		for i, e := range tree {
			entries[i].Value = TimesAsNumbers(v.Element(e.Value)).Tree
		}
		return data.Value{Tree: entries}
	}
	return data.Value{Tree: v.Tree}
}

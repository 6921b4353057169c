package messages

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// HasClass reports whether connector.class names a Java class, in any form that a Kafka Connect worker accepts.
func HasClass(c connect.Config, class string) bool {
	name, short := strings.TrimSpace(c["connector.class"]), class[strings.LastIndex(class, ".")+1:]
	return name == class || name == short || name+"Connector" == short
}

// SetDefault sets a setting that has no value, for a plugin's Adapt.
func SetDefault(c connect.Config, key, value string) {
	if strings.TrimSpace(c[key]) == "" {
		c[key] = value
	}
}

// Says reports whether a raw setting has a given value, ignoring case.
func Says(c connect.Config, key, value string) bool {
	return strings.EqualFold(strings.TrimSpace(c[key]), value)
}

// TimesAsNumbers returns a copy without a schema, in which dates and times are the numbers that Kafka Connect writes in JSON.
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

package validation

import (
	"encoding/binary"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/state/schema"
)

// recordNames is what RecordNameStrategy and TopicRecordNameStrategy need of a schema. The parsed schema is many times larger.
type recordNames struct {
	name     string        // the full name of an Avro type, the title of a JSON Schema, or the package of a Protobuf file
	messages []messageName // of a Protobuf file
	protobuf bool
	unparsed bool // a row from another registry, or a language that this node lacks
}

type messageName struct {
	name   string
	nested []messageName
}

// namesOf takes a nil parsed for a schema that could not be parsed.
func namesOf(language schema.Type, parsed schema.Parsed) *recordNames {
	if parsed == nil {
		return &recordNames{unparsed: true}
	}
	if file, ok := parsed.(interface {
		Descriptor() protoreflect.FileDescriptor
	}); ok {
		d := file.Descriptor()
		return &recordNames{name: strings.Clone(string(d.Package())), messages: messageNames(d.Messages()), protobuf: true}
	}
	if language == schema.JSON {
		return &recordNames{name: stringMembers(parsed.Text())["title"]}
	}
	return &recordNames{name: avroName(parsed.Text())}
}

func messageNames(all protoreflect.MessageDescriptors) []messageName {
	names := make([]messageName, all.Len())
	for i := range names {
		names[i] = messageName{strings.Clone(string(all.Get(i).Name())), messageNames(all.Get(i).Messages())}
	}
	return names
}

// avroName is the full name of a schema's type. A union has none.
func avroName(text string) string {
	var alone string // a primitive type, or a type of a reference
	if json.Unmarshal([]byte(text), &alone) == nil {
		return alone
	}
	members := stringMembers(text)
	name, namespace := members["name"], members["namespace"]
	switch {
	case name == "":
		return members["type"]
	case namespace == "" || strings.Contains(name, "."):
		return name
	}
	return namespace + "." + name
}

// stringMembers returns the members of a JSON object that are strings, and nothing for other JSON.
func stringMembers(text string) map[string]string {
	var object map[string]json.RawMessage // a struct would also match "Name"
	if json.Unmarshal([]byte(text), &object) != nil {
		return nil
	}
	members := map[string]string{}
	for name, raw := range object {
		var value string
		if json.Unmarshal(raw, &value) == nil {
			members[name] = value
		}
	}
	return members
}

// appendName appends the record name of a payload, which is what follows the schema id. It reports whether there is a name that a
// subject could have.
func (n *recordNames) appendName(dst, payload []byte) ([]byte, bool) {
	if len(n.name) > schema.MaxSubjectBytes {
		return dst, false
	}
	start := len(dst)
	dst = append(dst, n.name...)
	if !n.protobuf {
		return dst, n.name != ""
	}
	// The payload begins with the count of the message's indexes, and those. A count of 0 is short for the first message.
	count, size := binary.Varint(payload)
	if size <= 0 || count < 0 {
		return dst, false
	}
	indexes, among := payload[size:], n.messages
	for range max(count, 1) {
		var index int64
		if count > 0 {
			if index, size = binary.Varint(indexes); size <= 0 {
				return dst, false
			}
			indexes = indexes[size:]
		}
		if index < 0 || index >= int64(len(among)) || len(among[index].name) > schema.MaxSubjectBytes {
			return dst, false
		}
		if len(dst) > start {
			dst = append(dst, '.')
		}
		dst, among = append(dst, among[index].name...), among[index].nested
	}
	return dst, true
}

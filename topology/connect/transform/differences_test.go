package transform_test

import (
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// outcome is what Kafka and we have made of a record, as cells of the file.
type outcome struct {
	chain       string
	in          connect.Record
	ours, kafka string
}

// difference is one that is meant. docs/connect/transforms.md lists them.
type difference struct {
	name   string
	covers func(outcome) bool
}

func (o outcome) has(words ...string) bool {
	for _, word := range words {
		if !strings.Contains(o.chain, word) {
			return false
		}
	}
	return true
}

// operand is what the first transform works on.
func (o outcome) operand() data.Value {
	if kind, _, _ := strings.Cut(o.chain, " "); strings.HasSuffix(kind, "$Key") {
		return o.in.Key
	}
	return o.in.Value
}

// field is the one that the setting field names, or else the whole operand.
func (o outcome) field() any {
	name := settingsOf(o.chain)["transforms.t0.field"]
	if name == "" {
		return o.operand().Tree
	}
	field, _ := o.operand().Field(name)
	return field.Tree
}

func (o outcome) op() any {
	op, _ := o.in.Value.Field("op")
	return op.Tree
}

func isBefore1970(tree any) bool {
	if o, ok := tree.(data.Object); ok {
		return slices.ContainsFunc(o, func(m data.Member) bool { return isBefore1970(m.Value) })
	}
	t, ok := tree.(time.Time)
	return ok && t.Unix() < 0
}

var differences = []difference{
	{"a null passes", func(o outcome) bool { return o.operand().Tree == nil && o.ours == "=" }},
	{"a null passes a chain", func(o outcome) bool { return o.has(" || ") && o.in.Value.Tree == nil && o.kafka == "!" }},
	{"renaming a field that is not there does nothing", func(o outcome) bool {
		_, there := o.in.Value.Field("id")
		return o.has("renames=id:name") && !there && o.kafka == "!"
	}},
	{"a name with dots that is no field is a path", func(o outcome) bool {
		_, isField := o.operand().Field("address.zip")
		return o.has("=address.zip") && !o.has("=V2") && !isField
	}},
	{"a decimal, a date or a time that is cast as a whole loses its logical name", func(o outcome) bool {
		s := o.operand().Schema
		return o.has("Cast$") && s != nil && strings.HasPrefix(s.Name, "org.apache.kafka.") && o.kafka == "!" && !strings.Contains(o.ours, s.Name)
	}},
	{"a time before 1970 keeps its date as text", func(o outcome) bool {
		asText := o.has("Cast$", "day:string") || o.has("HeaderFrom$", "day,")
		return asText && isBefore1970(o.operand().Tree) && strings.Contains(o.ours, `"196`)
	}},
	{"a day that no month has is an error", func(o outcome) bool {
		text, _ := o.field().(string)
		return o.has("TimestampConverter$") && strings.HasPrefix(text, "2023-02-30") && o.ours == "!"
	}},
	{"a time beyond the years 1 to 9999 is not written as text", func(o outcome) bool {
		ms, _ := o.field().(int64)
		year := time.UnixMilli(ms).UTC().Year()
		return o.has("TimestampConverter$", "=string") && (year < 1 || year > 9999) && o.ours == "!"
	}},
	{"the text of InsertHeader stays as it is", func(o outcome) bool { return o.has("literal=007") && strings.HasSuffix(o.ours, `n="007"`) }},
	{"a truncation is an error of Unwrap", func(o outcome) bool {
		return o.has("ExtractNewRecordState") && !o.has("drop.truncations") && o.op() == "t" && o.ours == "!" && o.kafka == "-"
	}},
	{"an update of an outbox is an error unless a setting drops it", func(o outcome) bool {
		return o.has("EventRouter") && !o.has("invalid.behavior") && o.op() == "u" && o.ours == "!" && o.kafka == "-"
	}},
	{"the truncation of an outbox is dropped", func(o outcome) bool {
		return o.has("EventRouter") && o.op() == "t" && o.ours == "-" && o.kafka == "!"
	}},
	{"the outbox router works in a sink too", func(o outcome) bool {
		return o.has("EventRouter") && o.in.Place.Topic != "" && o.kafka == "!" && strings.HasSuffix(o.ours, `"`)
	}},
	{"an event's schema is named after its own route, not after the first", func(o outcome) bool {
		return o.has("EventRouter", ":envelope") && strings.Contains(o.ours, " db.public.items.toys.Value ")
	}},
	{"a null column of an outbox does not get its default", func(o outcome) bool {
		after, _ := o.in.Value.Field("after")
		note, there := after.Field("note")
		return o.has("EventRouter", "=note") && there && note.Tree == nil
	}},
	{"a key without a schema is routed, and one that is no struct where it gets no field", func(o outcome) bool {
		_, isObject := o.in.Key.Tree.(data.Object)
		passes := isObject && o.in.Key.Schema == nil || !isObject && o.has("uniqueness=false")
		return o.has("Logical") && passes && o.kafka == "!"
	}},
	{"a schema that is no struct can be named", func(o outcome) bool {
		s := o.operand().Schema
		return o.has("SetSchemaMetadata$") && s != nil && s.Type != data.TypeStruct && o.kafka == "!"
	}},
}

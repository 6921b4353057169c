package redis

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// headerPrefix distinguishes the fields that the sink makes from headers from its other fields.
const headerPrefix = "header."

// entry is an entry of a stream.
type entry struct {
	id     string
	fields []record.Header // nil: it has been deleted
}

// list returns the elements of a reply, or none if it is not an array.
func list(reply any) []any {
	elements, _ := reply.([]any)
	return elements
}

func element(reply any, i int) any {
	if elements := list(reply); i < len(elements) {
		return elements[i]
	}
	return nil
}

func entries(reply any) []entry {
	var all []entry
	for _, one := range list(reply) {
		id, ok := element(one, 0).([]byte)
		if !ok {
			continue // Redis 6.2 claims a deleted entry as null
		}
		e := entry{id: string(id)}
		for pair := range slices.Chunk(list(element(one, 1)), 2) {
			name, _ := pair[0].([]byte)
			value, _ := element(pair, 1).([]byte)
			e.fields = append(e.fields, record.Header{Key: string(name), Value: value})
		}
		all = append(all, e)
	}
	return all
}

func (e entry) record(c connect.Config, stream string) connect.Record {
	r := connect.Record{Topic: c["topic"], Headers: []record.Header{
		{Key: "redis.stream", Value: []byte(stream)}, {Key: "redis.id", Value: []byte(e.id)},
	}}
	// An ID is the entry's time, unless its writer chose it. Retention would at once delete a record dated 1970.
	first, _, _ := strings.Cut(e.id, "-")
	if ms, err := strconv.ParseInt(first, 10, 64); err == nil && ms >= 1e12 && ms < 1e13 {
		r.Time = time.UnixMilli(ms)
	}
	keyField, valueField := c["key.field"], c["value.field"]
	for _, f := range e.fields {
		isKey := keyField != "" && f.Key == keyField
		if isKey {
			r.Key = data.Bytes(f.Value)
		}
		switch {
		case valueField == "":
		case f.Key == valueField:
			messages.SetPayload(&r, c, f.Value)
		case !isKey:
			r.Headers = append(r.Headers, record.Header{Key: strings.TrimPrefix(f.Key, headerPrefix), Value: f.Value})
		}
	}
	if valueField == "" {
		r.Value, r.Bad = e.object()
		if r.Bad != nil || c["payload.format"] != "json" {
			r.Value = data.Bytes(data.AppendJSON(nil, r.Value))
		}
	}
	return r
}

// object converts the fields. Of fields with the same name it keeps the last.
func (e entry) object() (v data.Value, err error) {
	var all data.Object
	places := map[string]int{}
	for _, f := range e.fields {
		var value any = string(f.Value)
		if !utf8.Valid(f.Value) || !utf8.ValidString(f.Key) {
			value, err = f.Value, errors.New("a field is not text, which JSON cannot hold: set value.field to take it as it is")
		}
		if i, seen := places[f.Key]; seen {
			all[i].Value = value
			continue
		}
		places[f.Key] = len(all)
		all = append(all, data.Member{Name: f.Key, Value: value})
	}
	return data.Value{Tree: all}, err
}

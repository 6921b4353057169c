package series

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Each field repeats the names of the objects around it, so both are bounded.
const maxFields, maxNameBytes = 10_000, 1024

var errTooLarge = fmt.Errorf("it has more than %d fields, or one whose name has more than %d bytes", maxFields, maxNameBytes)

// Keys returns the settings that New reads, for a plugin to add to its own.
func Keys() []connect.Key {
	return []connect.Key{
		{Name: "measurement.name.format", Default: "${topic}", Doc: "the name of the measurement; ${topic} stands for the topic"},
		{Name: "measurement.field", Doc: "a field with the measurement's name, for the records that have it"},
		{Name: "tag.fields", Type: connect.List, Doc: "fields that are tags; of an object, all its members"},
		{Name: "tag.key", Doc: "the name of a tag that has the record's key"},
		{Name: "time.field", Doc: "the field with the time of the point; the record's timestamp if not set"},
		{Name: "time.unit", Default: "ms", Choices: []string{"s", "ms", "us", "ns"}, Doc: "the unit of a time.field that is a plain number"},
	}
}

// Point is a record as a time series point. Its slices are valid until the next call of its Reader.
type Point struct {
	Name   string
	Tags   []Tag   // sorted by name; none is empty
	Fields []Field // none is null or an object
	Time   time.Time
}

// Tag is a name and a value that are part of a series' identity.
type Tag struct{ Name, Value string }

// Field is a measured value. The fields of a nested object have dotted names.
type Field struct {
	Name string
	data.Value
}

// Reader converts records to points. It is not safe for concurrent use.
type Reader struct {
	name                         messages.Template
	nameField, keyTag, timeField string
	tagFields                    []string
	nanoDigits                   int // the digits to add to a number of time.unit to get nanoseconds

	point Point
}

// Validate finds what is wrong with the settings of Keys, for a plugin's Validate.
func Validate(c connect.Config) []connect.Problem {
	if _, err := nameTemplate(c); err != nil {
		return connect.Problemf("measurement.name.format", "%v", err)
	}
	return nil
}

func nameTemplate(c connect.Config) (messages.Template, error) {
	return messages.ParseTemplateOf(c["measurement.name.format"], "topic")
}

// New takes settings that Settle and Validate have accepted.
func New(c connect.Config) *Reader {
	name, _ := nameTemplate(c)
	return &Reader{
		name: name, nameField: c["measurement.field"], keyTag: c["tag.key"], timeField: c["time.field"],
		tagFields: c.List("tag.fields"), nanoDigits: map[string]int{"s": 9, "ms": 6, "us": 3}[c["time.unit"]],
	}
}

// Point returns false for a record without a measurement: a tombstone, or a change event that removes rows. A value that is not
// an object becomes the single field "value". An error applies to that record only.
func (r *Reader) Point(record *connect.Record) (p Point, ok bool, err error) {
	row, deleted := change.Row(record.Value)
	if deleted || row.Tree == nil {
		return p, false, nil
	}
	r.point = Point{Tags: r.point.Tags[:0], Fields: r.point.Fields[:0]}
	if r.point.Name, err = r.name.Fill(record); err != nil {
		return p, false, err
	}
	if r.keyTag != "" {
		r.tag(r.keyTag, record.Key)
	}
	if isObject(row) {
		err = r.members("", row, false)
	} else {
		err = r.add("value", row, false)
	}
	switch {
	case err != nil:
		return p, false, err
	case r.timeField == "":
		r.point.Time = record.Time
	case r.point.Time.IsZero():
		return p, false, fmt.Errorf("it has no field %q, which time.field names", r.timeField)
	}
	// Of tags with one name the first counts.
	slices.SortStableFunc(r.point.Tags, func(a, b Tag) int { return strings.Compare(a.Name, b.Name) })
	r.point.Tags = slices.CompactFunc(r.point.Tags, func(a, b Tag) bool { return a.Name == b.Name })
	return r.point, true, nil
}

func isObject(v data.Value) bool {
	switch v.Tree.(type) {
	case data.Object, data.Map:
		return true
	}
	return false
}

func textOf(v data.Value) string {
	if text, ok := v.Tree.(string); ok {
		return text
	}
	return string(data.AppendText(nil, v))
}

func (r *Reader) members(prefix string, v data.Value, tags bool) (err error) {
	o, _ := v.Tree.(data.Object)
	for i := 0; i < len(o) && err == nil; i++ {
		err = r.add(prefix+o[i].Name, v.Member(i), tags)
	}
	entries, _ := v.Tree.(data.Map)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = r.add(prefix+textOf(data.Value{Tree: entries[i].Key}), v.Element(entries[i].Value), tags)
	}
	return err
}

func (r *Reader) add(name string, v data.Value, inTags bool) (err error) {
	switch isTag := slices.Contains(r.tagFields, name); {
	case len(name) > maxNameBytes || len(r.point.Fields)+len(r.point.Tags) >= maxFields:
		return errTooLarge
	case v.Tree == nil:
	case isObject(v) && isTag && !inTags:
		return r.members("", v, true)
	case isObject(v):
		return r.members(name+".", v, inTags)
	case inTags || isTag:
		r.tag(name, v)
	case name == r.nameField && name != "":
		r.point.Name = textOf(v)
	case name == r.timeField && name != "":
		r.point.Time, err = r.timeOf(v)
	default:
		r.point.Fields = append(r.point.Fields, Field{name, v})
	}
	return err
}

func (r *Reader) tag(name string, v data.Value) {
	if text := textOf(v); v.Tree != nil && text != "" {
		r.point.Tags = append(r.point.Tags, Tag{name, text})
	}
}

var errNoTime = errors.New("its time.field is neither a time, text such as 2024-02-29T13:04:05Z, nor a number of time.unit since 1970")

func (r *Reader) timeOf(v data.Value) (time.Time, error) {
	if t, ok := v.Time(); ok {
		return t, nil
	}
	text := textOf(v)
	// As a decimal, a number of seconds keeps every digit of its fraction.
	if d, ok := data.ParseDecimal(text); ok {
		nanos, _, _ := strings.Cut(data.Decimal{Unscaled: d.Unscaled, Scale: d.Scale - r.nanoDigits}.String(), ".")
		if n, ok := new(big.Int).SetString(nanos, 10); ok && n.IsInt64() {
			return time.Unix(0, n.Int64()), nil
		}
		return time.Time{}, errors.New("its time.field lies beyond the year 2262: check time.unit")
	}
	if t, err := row.ParseTime(row.Timestamp, text); err == nil {
		return t, nil
	}
	return time.Time{}, errNoTime
}

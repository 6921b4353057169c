package mongodb

import (
	"encoding/base64"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// treeOf converts a document to a tree, in the form that output.json selects.
func treeOf(document bson.Raw, form string) (any, error) {
	text, err := bson.MarshalExtJSON(document, form == "canonical", false)
	if err != nil {
		return nil, errors.New("the document is no valid BSON")
	}
	tree, err := data.ParseJSON(text)
	if err == nil && form == "plain" {
		tree = plain(tree)
	}
	return tree, err
}

// plain unwraps IDs, dates, decimals and bytes from their Extended JSON objects. It modifies tree.
func plain(tree any) any {
	switch tree := tree.(type) {
	case []any:
		for i := range tree {
			tree[i] = plain(tree[i])
		}
	case data.Object:
		for i := range tree {
			tree[i].Value = plain(tree[i].Value)
		}
		if len(tree) == 1 {
			if v, ok := unwrapped(tree[0]); ok {
				return v
			}
		}
	}
	return tree
}

func unwrapped(m data.Member) (any, bool) {
	text, isText := m.Value.(string)
	switch m.Name {
	case "$oid", "$numberDouble":
		return text, isText
	case "$numberLong":
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil
	case "$numberDecimal":
		if d, ok := data.ParseDecimal(text); ok {
			return d, true
		}
		return text, isText
	case "$date":
		if ms, ok := m.Value.(int64); ok {
			return time.UnixMilli(ms).UTC(), true
		}
		t, err := time.Parse(time.RFC3339Nano, text)
		return t.UTC(), err == nil
	case "$binary":
		inner, _ := data.Value{Tree: m.Value}.Field("base64")
		text, isText = inner.Tree.(string)
		b, err := base64.StdEncoding.DecodeString(text)
		return b, isText && err == nil
	}
	return nil, false
}

// bsonOf converts a value for the driver. Its errors do not reveal the value.
func bsonOf(v data.Value) (any, error) {
	if t, ok := v.Time(); ok {
		if v.Schema != nil && (v.Schema.Name == data.NameTime || v.Schema.Name == data.NameMicroTime) {
			return string(data.AppendText(nil, v)), nil
		}
		return bson.NewDateTimeFromTime(t), nil
	}
	switch tree := v.Tree.(type) {
	case int64:
		if v.Schema == nil && tree >= math.MinInt32 && tree <= math.MaxInt32 { // as Extended JSON reads a number
			return int32(tree), nil
		}
	case data.Decimal:
		d, err := bson.ParseDecimal128(tree.String())
		if err != nil {
			return nil, errors.New("a number has more than the 34 digits of Decimal128: make text of it with the transform Cast")
		}
		return d, nil
	case []byte:
		return bson.Binary{Data: tree}, nil
	case string:
		if v.Schema != nil && v.Schema.Name == data.NameJSON {
			if inner, err := data.ParseJSON([]byte(tree)); err == nil {
				return bsonOf(data.Value{Tree: inner})
			}
		}
	case []any:
		all := make(bson.A, len(tree))
		for i, element := range tree {
			var err error
			if all[i], err = bsonOf(v.Element(element)); err != nil {
				return nil, err
			}
		}
		return all, nil
	case data.Map, data.Object:
		return documentOf(v)
	}
	return v.Tree, nil
}

// wrappers lists the first member names of the Extended JSON objects that represent one value.
var wrappers = map[string]bool{
	"$oid": true, "$date": true, "$numberInt": true, "$numberLong": true, "$numberDouble": true, "$numberDecimal": true, "$binary": true,
	"$uuid": true, "$timestamp": true, "$regularExpression": true, "$minKey": true, "$maxKey": true, "$code": true, "$symbol": true,
	"$undefined": true, "$dbPointer": true,
}

// documentOf converts an Object or a Map to a bson.D, or to the value that an Extended JSON object represents.
func documentOf(v data.Value) (any, error) {
	d := bson.D{}
	add := func(name string, member data.Value) error {
		if strings.ContainsRune(name, 0) {
			return errors.New("the name of a field has a zero byte")
		}
		value, err := bsonOf(member)
		d = append(d, bson.E{Key: name, Value: value})
		return err
	}
	o, _ := v.Tree.(data.Object)
	if len(o) > 0 && wrappers[o[0].Name] {
		if err := bson.UnmarshalExtJSON(append(data.AppendJSON([]byte(`{"v":`), v), '}'), false, &d); err != nil || len(d) != 1 {
			return nil, errors.New("an object that begins with " + o[0].Name + " is no value of Extended JSON")
		}
		return d[0].Value, nil
	}
	for i, m := range o {
		if err := add(m.Name, v.Member(i)); err != nil {
			return nil, err
		}
	}
	entries, _ := v.Tree.(data.Map)
	for _, e := range entries {
		if err := add(string(data.AppendText(nil, data.Value{Tree: e.Key})), v.Element(e.Value)); err != nil {
			return nil, err
		}
	}
	return d, nil
}

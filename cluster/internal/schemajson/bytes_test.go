package schemajson

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a pointer finds its field in the JSON, and is fit for Protobuf. Method: a map whose key is no UTF-8.
func TestPointerOfAnInvalidKey(t *testing.T) {
	v, err := valueOf(data.Value{Tree: data.Map{{Key: "a\xff\xfe", Value: []byte{1}}}})
	var fields map[string]string
	if err != nil || json.Unmarshal(v.JSON, &fields) != nil || len(v.BytesAt) != 1 || fields[v.BytesAt[0][1:]] != "AQ==" {
		t.Errorf("%s has bytes at %q: %v", v.JSON, v.BytesAt, err)
	}
}

// Goal: the limit of pointers binds only those who need them. Method: many bytes below a long name.
func TestOnlyJSONHasNoLimitOfPointers(t *testing.T) {
	v, err := valueOf(data.Value{Tree: data.Object{{Name: strings.Repeat("n", 2000), Value: slices.Repeat([]any{[]byte{1}}, 1000)}}})
	if err == nil {
		t.Error("two megabytes of pointers are accepted")
	}
	if text, err := OnlyJSON(v, err); err != nil || !json.Valid(text) {
		t.Errorf("%.40s: %v", text, err)
	}
}

package change

import (
	"encoding/json"

	"github.com/millstream-io/millstream/proto/record"
)

// HeaderExact is set on a change event with values that the types of its fields cannot hold. Its value is the JSON of Exact. It
// contains no user data, so it reveals nothing that a transform has masked.
const HeaderExact = "ms-exact"

// HeaderTypes names the columns whose strings are no text in JSON without a schema: {"photo":"bytes","ratio":"float"}. Only a record
// with bytes, NaN or an infinity has it. For an array, it has the type of the elements. It must not outlast a change of those values.
// Bytes that are written as hex text have the type "hex".
const HeaderTypes = "ms-types"

// IsTypesHeader reports whether h is a HeaderTypes.
func IsTypesHeader(h record.Header) bool { return h.Key == HeaderTypes }

// Notes for embedded JSON, in which JSON's null looks like SQL's NULL, and a JSON string looks like text.
const (
	JSONNull   = "json:null"
	JSONString = "json:string"
)

// Exact holds the notes of a change event, by column.
type Exact struct {
	Before map[string]Note `json:"before,omitempty"`
	After  map[string]Note `json:"after,omitempty"`
}

// Note describes the value that a field really has.
type Note struct {
	Text     string         `json:"text,omitempty"`     // NaN, a zero date, Unavailable, JSONNull or JSONString
	Bounds   [][2]int       `json:"bounds,omitempty"`   // of an array that has several dimensions, or does not start at 1
	Elements map[int]string `json:"elements,omitempty"` // like Text, by index in the flattened array
}

// Header returns the header for e, or false if e has no notes.
func (e Exact) Header() (record.Header, bool) {
	if len(e.Before)+len(e.After) == 0 {
		return record.Header{}, false
	}
	value, _ := json.Marshal(e) // numbers and text cannot fail
	return record.Header{Key: HeaderExact, Value: value}, true
}

// ExactOf reads the header of a record, if it has one.
func ExactOf(headers []record.Header) (Exact, error) {
	for _, h := range headers {
		if h.Key == HeaderExact {
			var e Exact
			err := json.Unmarshal(h.Value, &e)
			return e, err
		}
	}
	return Exact{}, nil
}

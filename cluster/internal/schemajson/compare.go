package schemajson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// parse returns a tree whose numbers are json.Number, and whose bytes are []byte.
func parse(v Value) (tree any, err error) {
	if !json.Valid(v.JSON) {
		return nil, errors.New("it is not JSON")
	}
	d := json.NewDecoder(bytes.NewReader(v.JSON))
	d.UseNumber()
	err = d.Decode(&tree)
	for _, pointer := range v.BytesAt {
		tree = withBytes(tree, pointer)
	}
	return tree, err
}

// compare reports the first part of a given value that a reader of its record would not get. SQL's writers ignore unknown fields, round
// and convert, which suits a query. The reader may get more, such as the defaults of missing fields. t is the type that the value was
// written as, or zero.
func compare(path string, t row.Type, given, read any) error {
	switch given := given.(type) {
	case map[string]any:
		if read, ok := read.(map[string]any); ok {
			return compareObjects(path, t, given, read)
		}
	case []any:
		if read, ok := read.([]any); ok && len(read) == len(given) {
			for i := range given {
				if err := compare(fmt.Sprintf("%s[%d]", path, i), partType(t, ""), given[i], read[i]); err != nil {
					return err
				}
			}
			return nil
		}
	case []byte:
		read, isBytes := read.([]byte)
		if !isBytes {
			return fmt.Errorf("%.200s is bytes, and its field is not; decode them, or give their base64 or hex as text", path)
		}
		if bytes.Equal(given, read) {
			return nil
		}
	default:
		if _, isBytes := read.([]byte); isBytes && given != nil {
			return fmt.Errorf("%.200s is a field of bytes, and its value is not bytes; encode it", path)
		}
		if sameScalar(given, read) || t.Kind == row.Double && sameFloat32(given, read) {
			return nil
		}
	}
	text, _ := json.Marshal(read) // it was parsed from JSON
	return fmt.Errorf("%.200s would be read back as %.100s; round or convert it", path, text)
}

// partType returns the type of a field or of the elements, or zero.
func partType(t row.Type, field string) row.Type {
	if t.Element != nil {
		return *t.Element
	}
	at := slices.IndexFunc(t.Fields, func(c row.Column) bool { return c.Name == field })
	if at < 0 {
		at = slices.IndexFunc(t.Fields, func(c row.Column) bool { return strings.EqualFold(c.Name, field) })
	}
	if at < 0 {
		return row.Type{}
	}
	return t.Fields[at].Type
}

func compareObjects(path string, t row.Type, given, read map[string]any) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		part, found := read[name]
		if !found { // as in SQL, a name in another case also matches
			for other := range read {
				if _, taken := given[other]; !taken && strings.EqualFold(other, name) {
					part, found = read[other], true
				}
			}
		}
		if !found && given[name] != nil {
			return fmt.Errorf("the schema has no field %.200s", path+"."+name)
		}
		if err := compare(path+"."+name, partType(t, name), given[name], part); err != nil {
			return err
		}
	}
	return nil
}

// sameScalar lets text stand for a number, as an exact decimal or an id does, and for a time in another notation. "007" is
// no number, because it would become the same key as "7".
func sameScalar(given, read any) bool {
	text, isText := given.(string)
	switch read := read.(type) {
	case json.Number:
		if number, ok := given.(json.Number); ok {
			return sameNumber(string(number), string(read))
		}
		return isText && json.Valid([]byte(text)) && sameNumber(text, string(read))
	case string:
		return isText && (text == read || sameTime(text, read))
	case bool, nil:
		return given == read
	}
	return false
}

func sameNumber(a, b string) bool {
	x, xOK := data.ParseDecimal(a)
	y, yOK := data.ParseDecimal(b)
	if !xOK || !yOK {
		return false
	}
	x, exact := x.Rescaled(y.Scale)
	return exact && x.Unscaled.Cmp(y.Unscaled) == 0
}

// sameFloat32 accepts the nearest float32 for a number with more digits than that type has. Few languages could give one otherwise.
func sameFloat32(given, read any) bool {
	number, _ := given.(json.Number)
	rounded, _ := read.(json.Number)
	f, err := strconv.ParseFloat(string(number), 32)
	return err == nil && strings.ContainsAny(string(number), ".eE") && sameNumber(strconv.FormatFloat(f, 'e', -1, 32), string(rounded))
}

// timeLayouts also parse fractions of a second. A time without a zone is in UTC.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05", time.DateOnly, "15:04:05Z07:00", time.TimeOnly}

func sameTime(a, b string) bool {
	x, xOK := parseTime(a)
	y, yOK := parseTime(b)
	return xOK && yOK && x.Equal(y)
}

func parseTime(text string) (time.Time, bool) {
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

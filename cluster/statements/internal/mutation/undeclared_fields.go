package mutation

// Another producer's record may have more than its declaration lists: further fields, also within a STRUCT, or more digits. It has
// nothing of the kind if encoding its row gives its bytes again. Otherwise:
//
//   - A JSON object keeps the text of all members but those of the assigned columns.
//   - The formats without names have nothing that a reader does not see, and are written anew.
//   - So is a record with a schema of which the columns hold everything, such as the one from before a column was added or
//     widened. It loses only the fields of the columns that the table has dropped, and that no other source of its topic has.
//   - Any other record is refused.
//
// Example: SET n = 2 makes {"id":1,"N":1,"note":"x"} into {"id":1,"note":"x","n":2}.

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// reencode returns the record of a row in which some columns are assigned.
func (t *Target) reencode(old *stored, r row.Row, assigned []int) (source.Record, error) {
	encoded, err := t.Encode(r)
	if err != nil {
		return encoded, err
	}
	encoded.Headers = t.encoder.Headers(old.record.Headers, r)
	if again, err := t.Encode(old.row); err == nil && bytes.Equal(again.Value, old.record.Value) {
		return encoded, nil
	}
	inValue := func(at int) bool { return !t.Columns[at].OnlyInKey }
	switch {
	case !slices.ContainsFunc(assigned, inValue):
		encoded.Value = old.record.Value
	case t.Unwrapped, t.ValueFormat == source.KafkaFormat, t.ValueFormat == "DELIMITED":
	case t.ValueFormat == source.JSONFormat:
		encoded.Value, err = t.merge(old.record.Value, encoded.Value, assigned)
	default:
		err = t.checkSchema(old.record.Value)
	}
	if err != nil {
		return encoded, syntax.Codef(featureNotSupported, t.at, "a row of %s cannot be changed without the risk of losing fields of its "+
			"record, because %v; replace it with a plain INSERT, which loses those fields", syntax.QuoteName(t.Name), err)
	}
	return encoded, nil
}

// coveringFormat can test whether some columns hold all that a value has.
type coveringFormat interface {
	Covers(s format.Spec, dropped []string) func(value []byte) (bool, error)
}

var errOtherSchema = errors.New("its schema has fields, types or digits that the columns do not hold")

func (t *Target) checkSchema(value []byte) error {
	if t.covers == nil {
		f, can := t.env.Formats[t.ValueFormat].(coveringFormat)
		if !can {
			return errOtherSchema
		}
		t.covers = f.Covers(t.ValueSpec(), t.Dropped)
	}
	if covered, err := t.covers(value); covered || err != nil {
		return err
	}
	return errOtherSchema
}

// merge takes the members of the assigned columns from the object next, and all others from old.
func (t *Target) merge(old, next []byte, assigned []int) ([]byte, error) {
	names, out := t.ColumnNames(), []byte{'{'}
	isAssigned := func(member string) bool {
		at := slices.Index(names, member)
		if at < 0 {
			at = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, member) })
		}
		return slices.Contains(assigned, at) && !t.Columns[at].OnlyInKey
	}
	for i, object := range [][]byte{old, next} {
		err := members(object, func(name string, text []byte) {
			if isAssigned(name) == (i == 1) {
				out = append(append(out, text...), ',')
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return append(bytes.TrimSuffix(out, []byte{','}), '}'), nil
}

var errNoObject = errors.New("its value is no JSON object")

// members visits the members of a JSON object, each with its text from the name to the end of the value.
func members(object []byte, visit func(name string, text []byte)) error {
	d := json.NewDecoder(bytes.NewReader(object))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return errNoObject
	}
	for d.More() {
		from := d.InputOffset()
		token, err := d.Token()
		name, isName := token.(string)
		if err != nil || !isName || d.Decode(new(json.RawMessage)) != nil {
			return errNoObject
		}
		visit(name, bytes.TrimLeft(object[from:d.InputOffset()], ", \t\r\n"))
	}
	return nil
}

package source

import (
	"encoding/json"
	"strings"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// unwrapper reads keys such as {"id":1}, which change data capture writes, for a declaration whose key is only the column id.
type unwrapper struct {
	name  string
	text  bool          // the declared format reads any key, as its text
	read  format.Reader // of the object
	write format.Writer // in the declared format
}

// newUnwrapper returns nil for a source whose keys cannot be wrapped.
func newUnwrapper(s Source, formats format.Formats) *unwrapper {
	if HasActorStates(s) { // the ids {"id":1} and 1 are two actors
		return nil
	}
	spec := s.KeySpec()
	if !spec.Unwrapped || spec.Columns[0].Type.Nested() || s.WindowMs > 0 || s.KeyFormat != KafkaFormat && s.KeyFormat != JSONFormat {
		return nil
	}
	write, err := KeyWriter(s, formats)
	spec.Unwrapped = false
	read, readErr := format.BuiltIn()[JSONFormat].Reader(spec, format.AllSlots(1))
	if err != nil || readErr != nil {
		return nil
	}
	return &unwrapper{spec.Columns[0].Name, spec.Columns[0].Type.Kind == row.Varchar && s.KeyFormat == KafkaFormat, read, write}
}

// value reads a key that is a JSON object whose only field is the column. u may be nil.
func (u *unwrapper) value(b []byte) (v row.Row, ok bool) {
	if u == nil || len(b) < len(`{"a":1}`) || b[0] != '{' || b[len(b)-1] != '}' {
		return nil, false
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) != nil || len(fields) != 1 {
		return nil, false
	}
	for name := range fields {
		ok = strings.EqualFold(name, u.name)
	}
	v = make(row.Row, 1)
	return v, ok && u.read(b, v) == nil && v[0].Set
}

// unwrappingKeys is the serde that converts a source's keys to the declared format.
type unwrappingKeys struct {
	keySerde
	*unwrapper
}

func (k unwrappingKeys) Decode(b []byte, _ serde.Info) (_ Key, err error) {
	if v, ok := k.value(b); ok {
		b, err = k.write(nil, v)
	}
	return Key{string(b), true}, err
}

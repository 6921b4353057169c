package source

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// KeySurvey collects what the keys of a topic tell about its declaration. The format KAFKA reads any four bytes as an INT, also the
// text "1234". One such key may be a number by chance, so it takes all of them to look wrong.
type KeySurvey struct {
	fitting, misfitting bool
	// LookUpWarning is set if a key may equal other spellings in its database, by which a look-up does not find it.
	LookUpWarning string
}

// kafkaKey returns the kind of a declared key in the format KAFKA that other producers write, or row.Unknown.
func (s *Source) kafkaKey() row.Kind {
	at := slices.IndexFunc(s.Columns, func(c Column) bool { return c.Key })
	if at < 0 || s.KeyFormat != KafkaFormat || s.Hashed || s.WindowMs > 0 || s.Columns[at].Name == RowKey {
		return row.Unknown
	}
	return s.Columns[at].Type.Kind
}

func isBinaryNumber(k row.Kind) bool {
	return slices.Contains([]row.Kind{row.Int, row.BigInt, row.Double, row.Date, row.Time, row.Timestamp}, k)
}

// HasBinaryKey reports whether a source reads the keys of other producers as binary numbers.
func HasBinaryKey(s Source) bool { return isBinaryNumber(s.kafkaKey()) }

// Add takes the bytes of a key.
func (k *KeySurvey) Add(s *Source, key []byte) {
	if k.fitting || len(key) == 0 {
		return
	}
	switch kind := s.kafkaKey(); {
	case kind == row.Varchar && key[0] == 0: // a small number, or a schema id
		k.misfitting = true
	case !isBinaryNumber(kind) || key[0] == '{' || slices.ContainsFunc(key, func(c byte) bool { return c < ' ' || c > '~' }):
		k.fitting = true
	case len(key) == 4 || len(key) == 8: // the others are reported as unreadable
		k.misfitting = true
	}
}

// AddValue takes the value of a key column.
func (k *KeySurvey) AddValue(t *row.Type, v row.Value) {
	if r := t.Rules; r != nil && k.LookUpWarning == "" && r.NeedsASCII(dbtype.Equality) && !r.Covers(dbtype.Equality, v.Text) {
		k.LookUpWarning = r.Warning(dbtype.Equality)
	}
}

// Warning returns "" unless all keys look like another type than the declared one.
func (k *KeySurvey) Warning(s *Source) string {
	if k.fitting || !k.misfitting {
		return ""
	}
	looks, remedy := "text", "as VARCHAR, or with KEY_FORMAT = 'JSON'"
	if s.kafkaKey() == row.Varchar {
		looks, remedy = "binary", "as INT or BIGINT, or with the KEY_FORMAT of its producer"
	}
	return fmt.Sprintf("the keys of topic %s are %s, but %s reads their bytes as %s; declare the key %s",
		s.Topic, looks, syntax.QuoteName(s.Name), s.kafkaKey(), remedy)
}

// watchKeys returns a KeySurvey for a running query, which is safe for concurrent use. Its report lasts and rests on the first keys, so
// it passes over those that a number often gives by chance. failed may be nil.
func (d *Decoder) watchKeys(failed func(syntax.Pos, string)) func(Key) {
	var settled atomic.Bool
	kind := d.kafkaKey()
	settled.Store(failed == nil || kind == row.Unknown || !slices.ContainsFunc(d.keySlots, func(slot int) bool { return slot >= 0 }))
	return func(key Key) {
		if settled.Load() {
			return
		}
		var k KeySurvey
		if k.Add(&d.Source, []byte(key.Text)); k.fitting {
			settled.Store(true)
		} else if k.misfitting && (kind == row.Varchar || kind == row.BigInt || strings.Trim(key.Text, "-.0123456789") == "") {
			failed(syntax.Pos{}, fmt.Sprintf("the keys of %s do not look like %s; declare the type and the KEY_FORMAT that their producer "+
				"writes", d.Name, kind))
		}
	}
}

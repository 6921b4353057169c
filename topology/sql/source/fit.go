package source

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Misfit counts the records of a topic that a declaration cannot read. A nil error means that all keys, or all values, are
// readable.
type Misfit struct {
	Keys, Values     int   // that cannot be read
	KeyErr, ValueErr error // of the last of them
}

var (
	errTextKey    = errors.New("they are text, and the format KAFKA would read their bytes as a number")
	errNoColumns  = errors.New("they have none of the declared columns")
	errNoKeyField = errors.New("they have none of the key columns")
)

// Fit reads records as a query would. A format with a schema registry calls the registry, and blocks.
func (s Source) Fit(formats format.Formats, records []Record) (m Misfit, err error) {
	in, err := newKeyReader(s, formats)
	if err != nil {
		return m, err
	}
	spec := s.ValueSpec()
	read, err := formats[s.ValueFormat].Reader(spec, format.AllSlots(len(spec.Columns)))
	if err != nil {
		return m, err
	}
	var keys, values tally
	texts := 0
	for _, r := range records {
		if r.Value != nil && len(spec.Columns) > 0 {
			all := make(row.Row, len(spec.Columns))
			values.add(all, read(r.Value, all))
		}
		if r.Key != nil && in.readKey != nil {
			_, all, _, err := in.SplitKey(Key{string(r.Key), true})
			if keys.add(all, err); err == nil && in.numberOfText(r.Key) {
				texts++
			}
		}
	}
	if texts > 0 && texts+keys.failed == keys.all {
		keys.failed, keys.err = keys.all, errTextKey
	}
	m.Keys, m.KeyErr = keys.result(errNoKeyField)
	m.Values, m.ValueErr = values.result(errNoColumns)
	if m.ValueErr == nil {
		m.Values, m.ValueErr = s.untimed(formats, records)
	}
	return m, nil
}

// numberOfText reports whether a key is read as a binary number although all its bytes are printable.
func (in *keyReader) numberOfText(k []byte) bool {
	if in.KeyFormat != KafkaFormat || !isBinaryNumber(in.KeyTypes()[0].Kind) {
		return false
	}
	if _, wrapped := in.unwrap.value(k); wrapped {
		return false
	}
	return !slices.ContainsFunc(k, func(c byte) bool { return c < ' ' || c > '~' })
}

// untimed counts the values whose TIMESTAMP column has no time.
func (s Source) untimed(formats format.Formats, records []Record) (n int, err error) {
	c, clock, _ := s.Clock()
	if clock == nil || c.Key {
		return 0, nil
	}
	spec := s.ValueSpec()
	read, err := formats[s.ValueFormat].Reader(spec, format.AllSlots(len(spec.Columns)))
	at := slices.IndexFunc(spec.Columns, func(has row.Column) bool { return has.Name == c.Name })
	for _, r := range records {
		if all := make(row.Row, len(spec.Columns)); r.Value != nil && read(r.Value, all) == nil {
			if ms, ok := clock(all[at]); !ok || ms < 0 {
				n, err = n+1, noTime(c.Name)
			}
		}
	}
	return n, err
}

func noTime(column string) error {
	return fmt.Errorf("column %s is the TIMESTAMP, and has no time from 1970 on that can be read", syntax.QuoteName(column))
}

// tally counts the keys or the values that were read.
type tally struct {
	all, failed, empty int
	err                error
}

func (t *tally) add(r row.Row, err error) {
	if errors.Is(err, ErrDeleted) {
		return
	}
	t.all++
	if err != nil {
		t.failed, t.err = t.failed+1, err
	} else if !slices.ContainsFunc(r, func(v row.Value) bool { return v.Set }) {
		t.empty++
	}
}

func (t *tally) result(allEmpty error) (int, error) {
	if t.all > 0 && t.empty == t.all {
		return t.all, allEmpty
	}
	return t.failed, t.err
}

// WrapsKeys reports whether there are keys, and each is a JSON object whose only field is the one key column of the source.
func (s Source) WrapsKeys(formats format.Formats, records []Record) (wraps bool) {
	u := newUnwrapper(s, formats)
	for _, r := range records {
		if r.Key != nil {
			if _, wraps = u.value(r.Key); !wraps {
				return false
			}
		}
	}
	return wraps
}

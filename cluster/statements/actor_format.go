package statements

// The formats of actors' states. A value of a changelog is a time of 8 bytes, and then the state as its serde wrote it. Each format turns
// the state into JSON, from which the format JSON takes the columns. So a table has the same columns whatever the serde:
//
//	ACTOR_JSON   {"last":[3,4],"$millstream":{".last":{"maxlen":2}}}  →  {"last":[3,4]}
//	ACTOR_INT64  00 00 00 00 00 00 00 2a                              →  42
//	ACTOR_STRING 42                                                   →  "42"

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// actorFormat converts a state to JSON. The result may share its bytes.
type actorFormat func(state []byte) ([]byte, error)

const (
	actorJSON  = sqlsource.ActorFormat + "_JSON"
	actorBytes = sqlsource.ActorFormat + "_BYTES"

	// stateColumn has the whole state, if its type is jsonb.
	stateColumn = "state"
)

// actorFormats has a format for each built-in serde. Declarations and plans store these names.
var actorFormats = map[string]actorFormat{
	actorJSON:               withoutPythonNotes,
	actorBytes:              jsonOf(serde.Bytes),
	formatOfSerde("int32"):  jsonOf(serde.Int32),
	formatOfSerde("int64"):  jsonOf(serde.Int64),
	formatOfSerde("bool"):   jsonOf(serde.Bool),
	formatOfSerde("string"): stringJSON,

	formatOfSerde("float64"): floatJSON,
}

// formatOfSerde takes a name of serde.Format.
func formatOfSerde(name string) string { return sqlsource.ActorFormat + "_" + strings.ToUpper(name) }

func addActorFormats(formats format.Formats) {
	for name, f := range actorFormats {
		formats[name] = f
	}
}

func jsonOf[T any](s serde.Serde[T]) actorFormat {
	return func(state []byte) ([]byte, error) {
		v, err := s.Decode(state, serde.Info{})
		if err != nil {
			return nil, err
		}
		return json.Marshal(v)
	}
}

func stringJSON(state []byte) ([]byte, error) {
	if !utf8.Valid(state) {
		return nil, fmt.Errorf("it is not UTF-8; the format %s reads any state", actorBytes)
	}
	return row.AppendQuoted(nil, string(state)), nil
}

func floatJSON(state []byte) ([]byte, error) {
	f, err := serde.Float64.Decode(state, serde.Info{})
	if err != nil {
		return nil, err
	}
	return row.AppendJSON(nil, row.Of(row.Double), row.Value{Num: math.Float64bits(f), Set: true}), nil
}

// isWholeState reports whether a column of the value is the state itself, and not one of its fields.
func isWholeState(s format.Spec, c row.Column) bool {
	return s.Unwrapped || c.Type.Kind == row.JSON && strings.EqualFold(c.Name, stateColumn)
}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
func (actorFormat) ReportsDayFirst() {}

// Reader implements format.Format.
func (toJSON actorFormat) Reader(s format.Spec, slots []int) (format.Reader, error) {
	if s.IsKey {
		return nil, errors.New("the id of an actor has the format KAFKA")
	}
	whole, fields := format.Spec{Unwrapped: true}, format.Spec{}
	var wholeSlots, fieldSlots []int
	for i, c := range s.Columns {
		if isWholeState(s, c) {
			whole.Columns, wholeSlots = append(whole.Columns, c), append(wholeSlots, slots[i])
		} else {
			fields.Columns, fieldSlots = append(fields.Columns, c), append(fieldSlots, slots[i])
		}
	}
	readWhole, err := jsonReader(whole, wholeSlots)
	if err != nil {
		return nil, err
	}
	readFields, err := jsonReader(fields, fieldSlots)
	if err != nil {
		return nil, err
	}
	return func(b []byte, dst row.Row) error {
		_, state, err := mailbox.DecodeState(b)
		if err != nil {
			return errors.New("it is too short for the state of an actor")
		}
		if state, err = toJSON(state); err != nil {
			return fmt.Errorf("the state: %w", err)
		}
		if err := readFields(state, dst); err != nil {
			return err
		}
		return readWhole(state, dst)
	}, nil
}

// jsonReader returns a reader that accepts any bytes if no column is wanted. So count(*) counts every actor.
func jsonReader(s format.Spec, slots []int) (format.Reader, error) {
	if !slices.ContainsFunc(slots, func(slot int) bool { return slot >= 0 }) {
		return func([]byte, row.Row) error { return nil }, nil
	}
	return format.BuiltIn()[sqlsource.JSONFormat].Reader(s, slots)
}

// Writer implements format.Format.
func (actorFormat) Writer(format.Spec) (format.Writer, error) {
	return nil, errors.New("the states of actors cannot be written through SQL")
}

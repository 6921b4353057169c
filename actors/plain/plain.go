package plain

import (
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/millstream-io/millstream/actors"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
)

// envelope is the wire format. Left and Errors hold the message's deadlines and errors in field order; those fields are cleared
// in Message.
type envelope struct {
	Message any             // a pointer
	Left    []time.Duration `json:",omitempty"`
	Errors  []*apiv1.Error  `json:",omitempty"`
}

// never encodes the absence of a deadline.
const never = time.Duration(-1 << 63)

// Message returns the codec of a struct. Only exported fields are sent. now is the node's clock.
func Message[T any](number uint32, now func() time.Time) actors.Codec {
	return codecOf(number, reflect.TypeFor[T](), now)
}

// codecOf takes the type as a value, so that the compiler does not instantiate it for each of the many message types.
func codecOf(number uint32, of reflect.Type, now func() time.Time) actors.Codec {
	return actors.Codec{
		Number: number, Type: reflect.Zero(of).Interface(),
		Encode: func(m any) ([]byte, error) { return encode(m, now()) },
		Decode: func(b []byte) (any, error) { return decode(b, of, now()) },
	}
}

func encode(m any, now time.Time) ([]byte, error) {
	own := reflect.New(reflect.TypeOf(m))
	own.Elem().Set(reflect.ValueOf(m))
	e := envelope{Message: own.Interface()}
	visit(own.Elem(), visitor{
		deadline: func(t *time.Time) {
			left := never
			if !t.IsZero() {
				left = t.Sub(now)
			}
			e.Left, *t = append(e.Left, left), time.Time{}
		},
		err: func(err *error) { e.Errors, *err = append(e.Errors, wire.ErrorOf(*err)), nil },
	})
	return json.Marshal(&e)
}

func decode(b []byte, of reflect.Type, now time.Time) (any, error) {
	m := reflect.New(of)
	e := envelope{Message: m.Interface()}
	if err := json.Unmarshal(b, &e); err != nil {
		return nil, fmt.Errorf("decode %s: %w", of, err)
	}
	visit(m.Elem(), visitor{
		deadline: func(t *time.Time) {
			if len(e.Left) > 0 {
				if *t = (time.Time{}); e.Left[0] != never {
					*t = now.Add(e.Left[0])
				}
				e.Left = e.Left[1:]
			}
		},
		err: func(err *error) {
			if len(e.Errors) > 0 {
				*err, e.Errors = wire.Refusal(e.Errors[0]), e.Errors[1:]
			}
		},
	})
	return m.Elem().Interface(), nil
}

// visitor is called for each deadline and error of a message.
type visitor struct {
	deadline func(*time.Time)
	err      func(*error)
}

// visit walks a struct and its nested structs and slices. A slice is copied before it is changed, because the sender may still
// read it.
func visit(v reflect.Value, see visitor) {
	switch at := v.Addr().Interface().(type) {
	case *time.Time:
		see.deadline(at)
		return
	case *error:
		see.err(at)
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.CanSet() {
				visit(f, see)
			}
		}
	case reflect.Slice:
		if v.IsNil() || !mayHold(v.Type().Elem()) {
			return
		}
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		v.Set(own)
		for i := range own.Len() {
			visit(own.Index(i), see)
		}
	}
}

// mayHold reports whether a deadline or an error may be in a value of this type.
func mayHold(t reflect.Type) bool { return t.Kind() == reflect.Struct || t == reflect.TypeFor[error]() }

// Large makes the messages of a codec use the bulk lane.
func Large(c actors.Codec) actors.Codec {
	encode := c.Encode
	c.Bulk, c.Encode = true, func(m any) ([]byte, error) {
		b, err := encode(m)
		return append(make([]byte, actors.LetterRoom, actors.LetterRoom+len(b)), b...), err
	}
	return c
}

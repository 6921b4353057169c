package schemajson

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const registryTimeout = 15 * time.Second

// ErrNoSubject says that a subject has no schema.
var ErrNoSubject = errors.New("it has no schema; register one, or declare the topic in SQL")

// MisfitError says that a value does not fit its schema. Its text may quote the value.
type MisfitError struct {
	subject string
	cause   error
}

// Error implements error.
func (e *MisfitError) Error() string {
	return fmt.Sprintf("it does not fit the latest schema of %q: %v", e.subject, e.cause)
}

// jsonFormat is a format of package schemaformat.
type jsonFormat interface {
	JSONWriter(s schema.Schema, find finder, isKey bool) (write func(dst, text []byte) ([]byte, error), t row.Type, err error)
}

var formatNames = map[schema.Type]string{schema.Avro: "AVRO", schema.Protobuf: "PROTOBUF", schema.JSON: "JSON_SR"}

// Encoder writes keys or values with one schema. It is safe for concurrent use.
type Encoder struct {
	subject string
	id      schema.ID
	write   func(dst, text []byte) ([]byte, error)
	root    row.Type // it has Fields if the schema is a record
	decode  decoder
}

type encoderKey struct {
	subject string
	isKey   bool
}

// Latest returns the encoder for the latest schema of a subject. It always asks the registry, and blocks on it.
func (c *Converter) Latest(ctx context.Context, subject string, isKey bool) (*Encoder, error) {
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	v, err := c.registry.Version(ctx, subject, schema.Latest, schema.NotDeleted)
	if schema.CodeOf(err).Status() == http.StatusNotFound {
		return nil, registered.Unusable(fmt.Errorf("subject %q: %w", subject, ErrNoSubject))
	}
	if err != nil {
		return nil, classify(fmt.Errorf("subject %q: %w", subject, err))
	}
	key := encoderKey{subject, isKey}
	if known, ok := c.encoders.Load(key); ok && known.(*Encoder).id == v.ID {
		return known.(*Encoder), nil
	}
	e, err := c.newEncoder(key, v, func(ref schema.Reference) (schema.Schema, error) {
		to, err := c.registry.Version(ctx, ref.Subject, ref.Number, schema.AlsoDeleted)
		if err != nil {
			return to.Schema, classify(err)
		}
		return to.Schema, nil
	})
	if err != nil {
		if err = fmt.Errorf("the latest schema of %q: %w", subject, err); !IsOfRegistry(err) {
			err = registered.Unusable(err)
		}
		return nil, err
	}
	c.encoders.Store(key, e)
	return e, nil
}

// IsOutage tells an outage from a refusal, for an error that a registry has returned.
func IsOutage(err error) bool {
	status := schema.CodeOf(err).Status()
	return status == 0 || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}

func classify(err error) error {
	if IsOutage(err) {
		return fmt.Errorf("%w: %w", serde.ErrUnavailable, err)
	}
	return registered.Unusable(err)
}

func (c *Converter) newEncoder(key encoderKey, v schema.Version, find finder) (e *Encoder, err error) {
	v.Type = cmp.Or(v.Type, schema.Avro)
	var f jsonFormat
	if c.codecs.Formats != nil {
		f, _ = c.codecs.Formats(c.registry)[formatNames[v.Type]].(jsonFormat)
	}
	if f == nil {
		return nil, fmt.Errorf("this node does not write %s; set Config.SQL.Formats to schemaformat.All", v.Type)
	}
	e = &Encoder{subject: key.subject, id: v.ID}
	if e.write, e.root, err = f.JSONWriter(v.Schema, find, key.isKey); err != nil {
		return nil, err
	}
	e.decode, err = c.newDecoder(v.Schema, find)
	return e, err
}

// Encode returns the schema id and the payload for a JSON value. bytesAt is as in Value. Error: *MisfitError.
func (e *Encoder) Encode(text []byte, bytesAt []string) ([]byte, error) {
	b, err := e.encode(Value{JSON: text, BytesAt: bytesAt})
	if err != nil {
		return nil, &MisfitError{e.subject, err}
	}
	return b, nil
}

// EncodeKey is Encode for a key, such as an actor's id. If the schema is a record, that is a JSON object or the only field. The pointer ""
// says that the key is bytes. They also fit any other type if they are its text.
func (e *Encoder) EncodeKey(key []byte, bytesAt []string) ([]byte, error) {
	t, pointer := e.root, ""
	if len(t.Fields) == 1 {
		t, pointer = t.Fields[0].Type, "/"+escapeStep.Replace(t.Fields[0].Name)
	}
	isBytes, isObject := slices.Contains(bytesAt, ""), bytes.HasPrefix(key, []byte("{")) && json.Valid(key)
	text := string(key)
	switch {
	case isBytes && t.Kind == row.Bytes:
		text, bytesAt = base64.StdEncoding.EncodeToString(key), []string{pointer}
	case !utf8.Valid(key):
		return nil, &MisfitError{e.subject, errors.New("it is not text")}
	case isObject && len(e.root.Fields) > 0:
		return e.Encode(key, bytesAt)
	default:
		bytesAt = nil
	}
	quoted := data.AppendQuoted(nil, text)
	if len(e.root.Fields) == 1 {
		quoted = fmt.Appendf(nil, "{%s:%s}", data.AppendQuoted(nil, e.root.Fields[0].Name), quoted)
	}
	return e.Encode(quoted, bytesAt)
}

func (e *Encoder) encode(v Value) ([]byte, error) {
	given, err := parse(v)
	if err != nil {
		return nil, errors.New("it is not JSON")
	}
	header := binary.BigEndian.AppendUint32([]byte{0}, uint32(e.id))
	b, err := e.write(header, v.JSON)
	if err != nil {
		return nil, err
	}
	again, err := e.decode(b[len(header):])
	if err != nil {
		return nil, err
	}
	read, err := parse(again)
	if err != nil {
		return nil, err
	}
	return b, compare("$", e.root, given, read)
}

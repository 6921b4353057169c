package confluent

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/schema"
)

// MaxBodyBytes has room for the largest schema with its escapes.
const MaxBodyBytes = 8 << 20

// Request is a call to one of the three APIs.
type Request struct{ *router.Call }

// Read reads the body. Errors: schema.BodyTooLarge, schema.Busy, those of the connection.
func (r Request) Read(b []byte) (int, error) {
	n, err := r.ReadBody(b, MaxBodyBytes)
	switch {
	case errors.Is(err, router.ErrTooLarge):
		err = schema.Refuse(schema.BodyTooLarge, "the body has more than %d bytes; make references of the parts of the schema", MaxBodyBytes)
	case errors.Is(err, router.ErrBusy):
		err = schema.Refuse(schema.Busy, "%v", err)
	}
	return n, err
}

// ReadText reads a UTF-8 body and drops its byte order mark. example is a valid body, for the error message.
func (r Request) ReadText(example string) ([]byte, error) {
	b, err := io.ReadAll(r)
	if schema.CodeOf(err) != 0 {
		return nil, err
	}
	b = bytes.TrimPrefix(b, []byte("\ufeff"))
	if err == nil && (!utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0) {
		err = errors.New("it is not text in UTF-8")
	}
	return b, Unreadable(err, example)
}

// ReadJSON decodes the body as JSON, whatever its Content-Type, and ignores unknown keys.
func (r Request) ReadJSON(into any, example string) error {
	b, err := r.ReadText(example)
	if err != nil {
		return err
	}
	return Decode(b, into, example)
}

// IsTrue reports whether a query parameter is "true", in any case.
func (r Request) IsTrue(name string) bool { return strings.EqualFold(r.URL.Query().Get(name), "true") }

// Decode is json.Unmarshal with an error that names no Go type. Error: schema.BadRequest.
func Decode(b []byte, into any, example string) error {
	err := json.Unmarshal(b, into)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = errors.New(strings.TrimPrefix(lastName(e.Field)+" cannot be this "+e.Value, " "))
	}
	return Unreadable(err, example)
}

// lastName returns the last step of a path that is no index of a list.
func lastName(path string) string {
	for _, step := range slices.Backward(strings.Split(path, ".")) {
		if strings.Trim(step, "0123456789") != "" {
			return step
		}
	}
	return ""
}

// Unreadable turns the reason why a body is invalid into schema.BadRequest. It returns nil for nil.
func Unreadable(err error, example string) error {
	if err == nil {
		return nil
	}
	return schema.Refuse(schema.BadRequest, "the body cannot be read: %.200v; send one like %s", err, example)
}

// FromRouter converts the errors with which the router itself rejects a request. Other errors stay as they are.
func FromRouter(err error) error {
	switch {
	case errors.Is(err, router.ErrOtherOrigin):
		return schema.Refuse(schema.Denied, "%v", err)
	case errors.Is(err, router.ErrStarting):
		return schema.Refuse(schema.Starting, "%v", err)
	}
	return err
}

package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
)

// maxBodyBytes has room for the largest schema with its escapes.
const maxBodyBytes = 8 << 20

// Read is the body, bounded and counted.
func (c *call) Read(b []byte) (int, error) {
	n, err := c.Body.Read(b)
	switch held, busy := c.Hold(n); {
	case max(held, c.ContentLength) > maxBodyBytes:
		err = schema.Refuse(schema.BodyTooLarge, "the body has more than %d bytes; make references of the parts of the schema", maxBodyBytes)
	case busy != nil:
		err = schema.Refuse(schema.Busy, "%v", busy)
	}
	return n, err
}

// text reads a body in UTF-8, without its mark.
func (c *call) text(like string) ([]byte, error) {
	b, err := io.ReadAll(c)
	if schema.CodeOf(err) != 0 {
		return nil, err
	}
	if b = bytes.TrimPrefix(b, []byte("\ufeff")); err == nil && (!utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0) {
		err = errors.New("it is not text in UTF-8")
	}
	return b, unreadable(err, like)
}

// body reads JSON, whatever type the request names. like is an example of it.
func (c *call) body(into any, like string) error {
	b, err := c.text(like)
	if err != nil {
		return err
	}
	return decode(b, into, like)
}

func decode(b []byte, into any, like string) error {
	err := json.Unmarshal(b, into)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = errors.New(strings.TrimPrefix(e.Field[strings.LastIndex(e.Field, ".")+1:]+" cannot be this "+e.Value, " "))
	}
	return unreadable(err, like)
}

func unreadable(err error, like string) error {
	if err == nil {
		return nil
	}
	return schema.Refuse(schema.BadRequest, "the body cannot be read: %.200v; send one like %s", err, like)
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.URL.Query().Get(name), "true") }

func (c *call) subject() string { return c.PathValue("subject") }

func (c *call) number() (schema.Number, error) { return schema.ParseNumber(c.PathValue("version")) }

func (c *call) which() schema.Which {
	switch {
	case c.flag("deletedOnly"):
		return schema.OnlyDeleted
	case c.flag("deleted"):
		return schema.AlsoDeleted
	}
	return schema.NotDeleted
}

// prefix is that of the subjects that are asked for. Clients write :*: for all contexts.
func (c *call) prefix() string { return strings.TrimPrefix(c.URL.Query().Get("subjectPrefix"), ":*:") }

// page is the part of a list that offset and limit ask for. It is never nil.
func page[T any](c *call, all []T) []T {
	if n, err := strconv.Atoi(c.URL.Query().Get("offset")); err == nil && n > 0 {
		all = all[min(n, len(all)):]
	}
	if n, err := strconv.Atoi(c.URL.Query().Get("limit")); err == nil && n > 0 {
		all = all[:min(n, len(all))]
	}
	if all == nil {
		return []T{}
	}
	return all
}

// rules are parts of a request that a client counts on, and that are not kept here.
type rules struct {
	Metadata, RuleSet                 map[string]any
	DefaultMetadata, OverrideMetadata map[string]any
	DefaultRuleSet, OverrideRuleSet   map[string]any
	Alias, CompatibilityGroup         string
}

// refuse is better than to drop them: a rule may be what encrypts a field.
func (r rules) refuse() error {
	some := r.Alias != "" || r.CompatibilityGroup != ""
	for _, part := range []map[string]any{r.Metadata, r.RuleSet, r.DefaultMetadata, r.OverrideMetadata, r.DefaultRuleSet, r.OverrideRuleSet} {
		for _, v := range part {
			list, isList := v.([]any)
			object, isObject := v.(map[string]any)
			some = some || v != nil && (!isList || len(list) > 0) && (!isObject || len(object) > 0)
		}
	}
	if some {
		return schema.Refuse(schema.NotPermitted, "this registry keeps no metadata, rules, aliases or groups; leave them out")
	}
	return nil
}

// offered reads the schema in the body. Who refers to a subject must be allowed to know it.
func (c *call) offered() (schema.Version, error) {
	var body struct {
		schema.Version
		rules
	}
	if err := c.body(&body, `{"schemaType":"AVRO","schema":"{\"type\":\"string\"}"}`); err != nil {
		return schema.Version{}, err
	}
	for _, ref := range body.References {
		if err := c.needToKnow(ref.Subject); err != nil {
			return schema.Version{}, err
		}
	}
	body.Subject = c.subject()
	return body.Version, body.refuse()
}

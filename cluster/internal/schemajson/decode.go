package schemajson

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// Codecs are the parts of a node's configuration that link the schema languages. Either may be nil.
type Codecs struct {
	Decoder readable.Compiler
	Formats func(registered.Registry) format.Formats
}

// Converter caches the schemas of one user of a registry. It is safe for concurrent use.
type Converter struct {
	registry registered.Registry
	codecs   Codecs
	decoders registered.Reader[decoder]
	encoders sync.Map // by encoderKey
}

type (
	decoder func(payload []byte) (Value, error)
	finder  = func(schema.Reference) (schema.Schema, error)
)

// New returns a Converter. It does not call the registry.
func New(r registered.Registry, codecs Codecs) *Converter {
	c := &Converter{registry: r, codecs: codecs}
	c.decoders.Registry, c.decoders.Prepare = r, c.newDecoder
	return c
}

// IsOfRegistry reports whether an error is due to an outage, an ACL, a missing subject or the node's configuration, and not to a value.
func IsOfRegistry(err error) bool {
	return errors.Is(err, serde.ErrUnavailable) || errors.Is(err, serde.ErrUnusable)
}

// Decode returns the JSON of bytes that begin with a schema id. It blocks on the registry for an id that is new. The result may alias b.
func (c *Converter) Decode(b []byte) (Value, error) {
	decode, payload, err := c.decoders.Open(b)
	if err != nil {
		return Value{}, err
	}
	return decode(payload)
}

// Document returns the JSON of any key or value that has one: with a schema id, in an envelope of Kafka Connect, or plain. Other text
// becomes a JSON string.
func (c *Converter) Document(b []byte) (Value, error) {
	if convert.HasSchemaID(b) {
		return c.Decode(b)
	}
	if len(b) == 0 {
		return Value{}, errors.New("it is empty")
	}
	d := readable.NewDecoder(nil)
	if v, ok := d.InEnvelope(b); ok && json.Valid(b) {
		return valueOf(v)
	}
	switch p := d.Value(b); p.Format {
	case readable.JSON:
		return Value{JSON: []byte(p.Text)}, nil
	case readable.Text:
		return Value{JSON: data.AppendQuoted(nil, p.Text)}, nil
	}
	return Value{}, errors.New("it is binary, and has no schema id") // package readable only guesses that such bytes are a number
}

func (c *Converter) newDecoder(s schema.Schema, find finder) (decoder, error) {
	if s.Type == schema.JSON {
		return newJSONDecoder(s.Text), nil
	}
	if c.codecs.Decoder == nil {
		return nil, registered.Unusable(errors.New("this node decodes no schemas; set Config.Decode to schemaconvert.Decoder"))
	}
	decode, err := c.codecs.Decoder(s, find)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex // decode serves one goroutine at a time
	return func(payload []byte) (Value, error) {
		mu.Lock()
		defer mu.Unlock()
		v, err := decode(payload)
		if err != nil {
			return Value{}, fmt.Errorf("decode it with its schema: %w", err)
		}
		return valueOf(v)
	}, nil
}

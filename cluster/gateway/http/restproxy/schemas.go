package restproxy

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"reflect"
	"sync"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

const (
	// maxChoices is how many schemas one request caches.
	maxChoices = 64
	// maxParsed and maxParsedBytes bound the cache of parsed schemas: its entries, and the size of their texts.
	maxParsed      = 1000
	maxParsedBytes = 8 << 20
)

// choice is how a request names a schema: by id, by text (which is then registered), or by a version of a subject. The default is
// the subject's latest version.
type choice struct {
	format  format // empty: the schema's own
	id      schema.ID
	text    string
	subject string
	version schema.Number
}

// schemas is the registry as one request sees it. Each schema is looked up once, which checks the caller's ACLs.
type schemas struct {
	c        *call
	registry registered.Registry
	chosen   map[choice]writer
}

func (c *call) schemas() *schemas { return &schemas{c: c, chosen: map[choice]writer{}} }

func (p *proxy) needRegistry(refused code) error {
	if len(p.Languages) == 0 {
		return refuse(refused, "this node has no schema registry; use the format binary or json")
	}
	return nil
}

func (s *schemas) writer(ctx context.Context, ch choice) (writer, error) {
	if w, ok := s.chosen[ch]; ok {
		return w, nil
	}
	if err := s.c.p.needRegistry(invalidSchema); err != nil {
		return writer{}, err
	}
	if s.registry == nil {
		s.registry = s.c.p.Registry(s.c.Who)
	}
	v, err := s.find(ctx, ch)
	if err != nil {
		return writer{}, fromRegistry(err)
	}
	w := writer{id: v.ID, subject: v.Subject, version: v.Number}
	v.Type = cmp.Or(v.Type, schema.Avro)
	for f, language := range languageOf {
		if language == v.Type {
			w.format = f
		}
	}
	if ch.format != "" && ch.format != w.format {
		return writer{}, refuse(invalidSchema, "the schema %d is of the type %s, and the format is %s", v.ID, v.Type, ch.format)
	}
	if w.codec, err = s.parse(ctx, v); err != nil {
		return writer{}, fromRegistry(err)
	}
	if len(s.chosen) == maxChoices {
		clear(s.chosen)
	}
	s.chosen[ch] = w
	return w, nil
}

func (s *schemas) find(ctx context.Context, ch choice) (v schema.Version, err error) {
	switch {
	case ch.id != 0 || ch.subject == "":
		v.ID = ch.id
		v.Schema, err = s.registry.Schema(ctx, ch.id)
		return v, err
	case ch.text != "":
		offered := schema.Schema{Type: languageOf[ch.format], Text: ch.text}
		v, err = s.registry.Register(ctx, ch.subject, offered)
		v.Subject, v.Schema = ch.subject, offered
		return v, err
	}
	return s.registry.Version(ctx, ch.subject, cmp.Or(ch.version, schema.Latest), schema.NotDeleted)
}

func (s *schemas) parse(ctx context.Context, v schema.Version) (schema.Transcoder, error) {
	if codec := s.c.p.parsed.get(v); codec != nil {
		return codec, nil
	}
	language := s.c.p.Languages[v.Type]
	if language == nil {
		return nil, refuse(invalidSchema, "the schema %d is of the type %s, which this node does not know", v.ID, v.Type)
	}
	parsed, err := schema.Parse(language, v.Schema, func(r schema.Reference) (schema.Schema, error) {
		to, err := s.registry.Version(ctx, r.Subject, r.Number, schema.AlsoDeleted)
		return to.Schema, err
	})
	if err != nil {
		return nil, err
	}
	codec, ok := parsed.(schema.Transcoder)
	if !ok {
		return nil, refuse(invalidSchema, "this node cannot turn JSON into %s; use the format binary", v.Type)
	}
	s.c.p.parsed.put(v, codec)
	return codec, nil
}

// fromRegistry translates the registry's error codes, which mean something else in this API.
func fromRegistry(err error) error {
	e, ok := errors.AsType[*schema.Error](err)
	if !ok {
		return err
	}
	switch status := e.Code.Status(); {
	case status == http.StatusNotFound, status == http.StatusUnprocessableEntity:
		return refuse(invalidSchema, "%s", e.Message)
	case status >= http.StatusInternalServerError:
		return refuse(failedForNow, "%s", e.Message)
	}
	return refuse(code(e.Code), "%s", e.Message)
}

// parsedSchemas is a cache of parsed schemas. It is emptied when it is full.
type parsedSchemas struct {
	mu    sync.Mutex
	byID  map[schema.ID]parsedSchema
	bytes int
}

type parsedSchema struct {
	of    schema.Schema // an id may mean another schema after the registry's topic was recreated
	codec schema.Transcoder
}

func (p *parsedSchemas) get(v schema.Version) schema.Transcoder {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known, ok := p.byID[v.ID]; ok && reflect.DeepEqual(known.of, v.Schema) {
		return known.codec
	}
	return nil
}

func (p *parsedSchemas) put(v schema.Version, codec schema.Transcoder) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bytes += len(v.Text)
	if p.byID == nil || len(p.byID) == maxParsed || p.bytes > maxParsedBytes {
		p.byID, p.bytes = map[schema.ID]parsedSchema{}, len(v.Text)
	}
	p.byID[v.ID] = parsedSchema{v.Schema, codec}
}

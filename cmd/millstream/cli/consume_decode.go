package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

const (
	maxCachedSchemas  = 10_000
	maxDecodeWarnings = 10
)

// recordDecoder writes the records of `consume --decode`.
type recordDecoder struct {
	s        *shell
	c        *urfave.Context
	decoder  *readable.Decoder
	schemas  map[schema.ID]*readable.Schema // nil: the registry does not have it
	warnings int
	err      error // of the registry; it ends the command before the record is printed or committed
}

// decodedRecord is one line of `consume --decode --output json`. Its extra fields make `produce --input json` reject it, which
// would otherwise write other bytes than were read.
type decodedRecord struct {
	jsonRecord
	KeyFormat   readable.Format  `json:"key_format,omitempty"`
	ValueFormat readable.Format  `json:"value_format,omitempty"`
	Window      *readable.Window `json:"window,omitempty"`
}

func (s *shell) newRecordDecoder(c *urfave.Context) *recordDecoder {
	d := &recordDecoder{s: s, c: c, schemas: map[schema.ID]*readable.Schema{}}
	d.decoder = readable.NewDecoder(d.find)
	return d
}

// append writes a record as JSON, or passes it to format with its key and value replaced by their text.
func (d *recordDecoder) append(dst []byte, r client.Record, format func([]byte, *client.Record) []byte) ([]byte, error) {
	key, value := d.decoder.Key(r.Key, r.Topic, r.TimestampMs), d.decoder.ValueIn(r.Value, r.Topic)
	if d.err != nil {
		return dst, d.err
	}
	line := decodedRecord{jsonRecord: jsonRecordOf(&r)}
	if key != nil {
		d.warn(&r, "key", key)
		r.Key, line.Key, line.KeyFormat, line.Window = []byte(key.String()), jsonOfPayload(key), key.Format, key.Window
	}
	if value != nil {
		d.warn(&r, "value", value)
		r.Value, line.Value, line.ValueFormat = []byte(value.Text), jsonOfPayload(value), value.Format
	}
	if d.c.String("output") == "json" {
		return appendJSONLine(dst, line), nil
	}
	return format(dst, &r), nil
}

func jsonOfPayload(p *readable.Payload) any {
	if p.IsJSON() {
		return json.RawMessage(p.Text)
	}
	return p.Text
}

func (d *recordDecoder) warn(r *client.Record, part string, p *readable.Payload) {
	if p.Error == "" {
		return
	}
	if d.warnings++; d.warnings <= maxDecodeWarnings {
		d.s.sayf("warning: the %s at offset %d of %s/%d is printed in hex: %s", part, r.Offset, r.Topic, r.Partition, printable(p.Error))
	} else if d.warnings == maxDecodeWarnings+1 {
		d.s.sayf("warning: more keys and values cannot be decoded; they are printed in hex without a warning")
	}
}

func (d *recordDecoder) find(id schema.ID) (*readable.Schema, error) {
	s, ok := d.schemas[id]
	if !ok && d.err == nil {
		if len(d.schemas) == maxCachedSchemas {
			clear(d.schemas)
		}
		s, d.err = d.fetch(id)
		d.schemas[id] = s
	}
	if s == nil {
		return nil, fmt.Errorf("the registry has no schema %d", id)
	}
	return s, nil
}

// fetch returns nil if the registry has no such schema.
func (d *recordDecoder) fetch(id schema.ID) (found *readable.Schema, _ error) {
	given := func(listener door) bool {
		return d.c.String(listener.flag) != "" || d.s.context == "" && d.s.env(listener.variable) != ""
	}
	if given(grpcDoor) && !given(httpDoor) { // the default may be another cluster, where the ID means another schema
		return nil, usage("a record has a schema ID, and the address of its registry is not given").
			hint("add --%s ADDRESS with the HTTP listener of the same cluster", httpDoor.flag)
	}
	err := d.s.registry(d.c, fmt.Sprintf("schema %d cannot be read", id), func(ctx context.Context, r *schemas.Client) error {
		s, err := r.Schema(ctx, id)
		if schema.CodeOf(err).Status() == http.StatusNotFound {
			return nil
		}
		if err == nil {
			found, err = compileSchema(ctx, r, s)
		}
		return err
	})
	return found, err
}

func compileSchema(ctx context.Context, r *schemas.Client, s schema.Schema) (*readable.Schema, error) {
	resolve := func(ref schema.Reference) (schema.Schema, error) {
		v, err := r.Version(ctx, ref.Subject, ref.Number, schema.AlsoDeleted)
		return v.Schema, err
	}
	decode, err := schemaconvert.Decoder(s, resolve)
	if err != nil {
		return nil, err
	}
	parsed, err := schema.Parse(languages.All()[s.Type], s, resolve)
	if err != nil {
		return nil, err
	}
	return &readable.Schema{Type: s.Type, Decode: decode, Transcoder: parsed.(schema.Transcoder)}, nil
}

//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
)

var _ = addRow(row{
	name: "schemas", title: "Schemas", group: topics, isStorage: true,
	new: func(p *place) feature { return &schemas{place: p} },
	reactions: []reaction{{
		to: at("incompatible-schema"), says: "refused: .*409", lasts: true, effect: "The registry rejects the schema with status 409.",
	}},
})

// schemas writes Avro as Confluent's serializers do. Every few seconds the schema gains a field, so that an id which the registry has
// lost or given to another schema leaves a record unreadable.
type schemas struct {
	*place
	schema string
	id     uint32
}

const itemsPerSchema = 16

func schemaFor(i item, idType string) string {
	fields := []map[string]any{{"name": "id", "type": idType}}
	for n := range i.ID / itemsPerSchema % 32 {
		fields = append(fields, map[string]any{"name": fmt.Sprint("f", n), "type": "long", "default": 0})
	}
	if i.Note != "" {
		fields = append(fields, map[string]any{"name": "note", "type": "string", "default": i.Note})
	}
	return string(jsonOf(map[string]any{"type": "record", "name": "item", "fields": fields}))
}

func (u *user) registry(ctx context.Context, method, path string, body []byte, into any) error {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+u.anyUp()+httpPort+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.SetBasicAuth(u.name, u.secret())
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s %s, %v", path, response.Status, text, err)
	}
	return json.Unmarshal(text, into)
}

func (s *schemas) register(ctx context.Context, schema string) error {
	var registered struct{ ID uint32 }
	err := s.registry(ctx, http.MethodPost, "/subjects/"+s.name+"-value/versions", jsonOf(map[string]string{"schema": schema}), &registered)
	if err == nil {
		s.schema, s.id = schema, registered.ID
	}
	return err
}

func (s *schemas) stopClients() {
	s.closeProducer()
	s.schema = ""
}

func (s *schemas) send(ctx context.Context, i item) error {
	if schema := schemaFor(i, "long"); schema != s.schema {
		if err := s.register(ctx, schema); err != nil {
			return err
		}
	}
	value, err := avro.MustParse(s.schema).AppendEncode(binary.BigEndian.AppendUint32([]byte{0}, s.id), map[string]any{"id": i.ID})
	if err != nil {
		return err
	}
	return s.produce(ctx, &kgo.Record{Topic: s.name, Key: []byte(i.key()), Value: value})
}

func (s *schemas) read(ctx context.Context) (tally, error) {
	records, err := s.admin.records(ctx, s.name)
	t, known := tally{}, map[uint32]*avro.Schema{}
	for _, r := range records {
		id := binary.BigEndian.Uint32(r.Value[1:])
		if known[id] == nil {
			var found struct{ Schema string }
			if err := s.admin.registry(ctx, http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil, &found); err != nil {
				return nil, err
			}
			known[id] = avro.MustParse(found.Schema)
		}
		var fields map[string]any
		rest, err := known[id].Decode(r.Value[5:], &fields)
		if itemID, ok := fields["id"].(int64); ok && err == nil && len(rest) == 0 {
			t[itemID]++
		} else {
			t[strayID]++
		}
	}
	return t, err
}

var _ breakable = (*schemas)(nil)

func (s *schemas) breakSchema() error {
	s.tell("refused", s.register(s.ctx, schemaFor(item{}, "string")))
	return nil
}

package api

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// search decides which records match.
type search struct {
	c        *router.Call
	name     string // of the topic
	key      []byte // nil: any
	contains []byte
	filter   func(*connect.Record) (bool, error) // may be nil
	turns    chan struct{}
	schemas  *schemas
	decoder  *readable.Decoder // nil without the parameter decode
	keyQuery readable.KeyQuery

	failed  int64
	failure string
}

func (c call) newSearch(topic string) (s *search, err error) {
	s = &search{c: c.Call, name: topic, contains: []byte(c.query.Get("contains")), turns: c.filtering, schemas: c.newSchemas()}
	if key := c.query.Get("key"); key != "" {
		s.key, s.keyQuery = []byte(key), readable.NewKeyQuery(key)
	}
	if c.Flag("decode") {
		s.decoder = readable.NewDecoder(s.schemas.find)
	}
	source := c.query.Get("filter")
	if source == "" {
		return s, nil
	}
	if c.Filter == nil {
		return nil, invalid("this node has no language for filters").WithHint("use key or contains, or set Config.Filter")
	}
	s.filter, err = c.Filter(source)
	return s, err
}

// match returns nil for a record that does not match. A payload with a schema is searched both as bytes and as JSON.
func (s *search) match(p record.Partition, r *record.Record) (*shownRecord, error) {
	if s.decoder != nil {
		return s.matchDecoded(p, r)
	}
	key := s.schemas.decode(r.Key)
	if s.key != nil && !bytes.Equal(r.Key, s.key) && !bytes.Equal(key.plain(nil), s.key) {
		return nil, nil
	}
	value := s.schemas.decode(r.Value)
	if !s.containsText(r, key.or(nil), value.or(nil)) {
		return nil, nil
	}
	if wanted, err := s.filtered(p, r, key.plain(r.Key), value.or(r.Value)); !wanted {
		return nil, err
	}
	shown := show(s.name, p, r)
	shown.KeySchema, shown.ValueSchema = key, value
	return &shown, nil
}

// matchDecoded searches a record as the console shows it.
func (s *search) matchDecoded(p record.Partition, r *record.Record) (*shownRecord, error) {
	key := s.decoder.Key(r.Key, s.name, r.TimestampMs)
	if s.key != nil && !bytes.Equal(r.Key, s.key) && !s.keyQuery.Matches(key) {
		return nil, nil
	}
	value := s.decoder.ValueIn(r.Value, s.name)
	var wholeKey, plainKey, valueText []byte
	if key != nil {
		wholeKey, plainKey = []byte(key.String()), []byte(readable.Unquote(key.Text))
	}
	if value != nil {
		valueText = []byte(value.Text)
	}
	if !s.containsText(r, wholeKey, valueText) {
		return nil, nil
	}
	if wanted, err := s.filtered(p, r, plainKey, valueText); !wanted {
		return nil, err
	}
	shown := show(s.name, p, r)
	shown.KeyDecoded, shown.ValueDecoded = unlessVerbatim(key, r.Key), unlessVerbatim(value, r.Value)
	return &shown, nil
}

// unlessVerbatim returns nil for a payload that only repeats the record's text.
func unlessVerbatim(p *readable.Payload, raw []byte) *readable.Payload {
	if p != nil && p.Text == string(raw) && (p.Format == readable.Text || p.Format == readable.JSON) {
		return nil
	}
	return p
}

// containsText searches the record's bytes, and its decoded key and value.
func (s *search) containsText(r *record.Record, key, value []byte) bool {
	has := func(b []byte) bool { return bytes.Contains(b, s.contains) }
	return has(r.Value) || has(r.Key) || has(value) || has(key) ||
		slices.ContainsFunc(r.Headers, func(h record.Header) bool { return has(h.Value) })
}

// filtered applies the filter to a record with its decoded key and value.
func (s *search) filtered(p record.Partition, r *record.Record, key, value []byte) (bool, error) {
	if s.filter == nil {
		return true, nil
	}
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-s.c.Context().Done():
		return false, s.c.Context().Err()
	}
	wanted, err := s.filter(&connect.Record{
		Topic: s.name, Key: data.Bytes(key), Value: data.Bytes(value), Headers: r.Headers,
		Time: time.UnixMilli(r.TimestampMs), Place: connect.Place{Partition: connect.Partition{Topic: s.name, Number: p}, Offset: r.Offset},
	})
	if err != nil && !errors.Is(err, fault.InvalidRequest) {
		s.failed, s.failure = s.failed+1, err.Error()
		return false, nil
	}
	return wanted, err
}

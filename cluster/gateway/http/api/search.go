package api

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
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

	failed  int64
	failure string
}

func (c call) newSearch(topic string) (s *search, err error) {
	s = &search{c: c.Call, name: topic, contains: []byte(c.query.Get("contains")), turns: c.filtering, schemas: c.newSchemas()}
	if key := c.query.Get("key"); key != "" {
		s.key = []byte(key)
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
	key := s.schemas.decode(r.Key)
	if s.key != nil && !bytes.Equal(r.Key, s.key) && !bytes.Equal(key.plain(nil), s.key) {
		return nil, nil
	}
	value := s.schemas.decode(r.Value)
	has := func(b []byte) bool { return bytes.Contains(b, s.contains) }
	if !has(r.Value) && !has(r.Key) && !has(value.or(nil)) && !has(key.or(nil)) &&
		!slices.ContainsFunc(r.Headers, func(h record.Header) bool { return has(h.Value) }) {
		return nil, nil
	}
	if s.filter != nil {
		wanted, err := s.filtered(&connect.Record{
			Topic: s.name, Key: data.Bytes(key.plain(r.Key)), Value: data.Bytes(value.or(r.Value)), Headers: r.Headers,
			Time: time.UnixMilli(r.TimestampMs), Place: connect.Place{Partition: connect.Partition{Topic: s.name, Number: p}, Offset: r.Offset},
		})
		if !wanted {
			return nil, err
		}
	}
	shown := show(s.name, p, r)
	shown.KeySchema, shown.ValueSchema = key, value
	return &shown, nil
}

func (s *search) filtered(r *connect.Record) (bool, error) {
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	case <-s.c.Context().Done():
		return false, s.c.Context().Err()
	}
	wanted, err := s.filter(r)
	if err != nil && !errors.Is(err, fault.InvalidRequest) {
		s.failed, s.failure = s.failed+1, err.Error()
		return false, nil
	}
	return wanted, err
}

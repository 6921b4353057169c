package schemasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	fetchBytes    = 1 << 20
	maxBatchBytes = 32 << 20 // after decompression
	// refoldAfter is the age at which the topic is read from its start again: compaction may have dropped a tombstone that was not
	// read, or an unclean election may have replaced records.
	refoldAfter = time.Hour
)

// errUndisclosed means that the other cluster may or may not have a registry.
var errUndisclosed = errors.New("the other cluster does not tell whether it has a schema registry")

// topicSource reads the topic in which Confluent's registry, Karapace, Redpanda and Millstream store schemas. A position is its end
// offset.
type topicSource struct {
	env    *site.Env
	name   string
	client *kgo.Client // its own, so that no fetch waits behind a long poll; nil until the first read

	fold    *fold
	at      mark // of the fold
	began   time.Time
	trimmed bool // records were gone before the fold began
}

func newTopicSource(env *site.Env) *topicSource {
	return &topicSource{env: env, name: cmp.Or(env.Task.Config[keyTopic], registryTopic)}
}

func (s *topicSource) origin(ctx context.Context) (string, error) {
	if s.env.Source == nil {
		return "", errors.New("the other cluster cannot be reached")
	}
	listing, err := site.ListTopics(ctx, s.env.Source, []string{s.name})
	switch t := listing.Topics[s.name]; {
	case err != nil:
		return "", err
	case t.Missing() && s.name == registryTopic:
		return "", nil
	case errors.Is(t.Err, kerr.TopicAuthorizationFailed) && s.name == registryTopic:
		return "", fmt.Errorf("%w: allow the mirror's user there to read the topic %s, or set %s", errUndisclosed, s.name, keyURL)
	case t.Err != nil:
		return "", s.failed(t.Err)
	case len(t.Partitions) != 1:
		return "", s.failed(fmt.Errorf("it has %d partitions, and a registry's has one", len(t.Partitions)))
	default:
		return originOf(listing.ClusterID, s.name, string(t.ID[:])), nil
	}
}

func (s *topicSource) failed(err error) error {
	return fmt.Errorf("read the topic %.249q of the other cluster: %w; the mirror's user there needs Read on it, or set %s",
		s.name, err, keyURL)
}

func (s *topicSource) end(ctx context.Context, _ mirror.SchemaState) (mark, error) {
	origin, err := s.origin(ctx)
	if origin == "" {
		return mark{}, err
	}
	end, err := site.StableOffset(ctx, s.env.Source, mirror.Partition{Topic: s.name})
	if err != nil {
		return mark{}, s.failed(err)
	}
	return mark{origin, int64(end)}, nil
}

func (s *topicSource) read(ctx context.Context, here mirror.SchemaState) (*content, error) {
	end, err := s.end(ctx, here)
	if err != nil || end.origin == "" {
		return &content{omitted: omissions{}}, err
	}
	if end.origin != s.at.origin || end.position < s.at.position || s.env.Task.Now().Sub(s.began) > refoldAfter {
		s.restart(mark{origin: end.origin})
	}
	if s.at.position < end.position {
		if err := s.fill(ctx, end.position, here); err != nil {
			return nil, err
		}
		if origin, err := s.origin(ctx); origin != end.origin {
			s.restart(mark{})
			return &content{omitted: omissions{}}, cmp.Or(err, s.failed(errors.New("it was deleted meanwhile")))
		}
	}
	c := s.fold.content()
	c.Origin, c.Position = s.at.origin, s.at.position
	return c, nil
}

func (s *topicSource) restart(at mark) {
	s.fold, s.at, s.began, s.trimmed = newFold(), at, s.env.Task.Now(), at.position > 0
}

func (s *topicSource) fill(ctx context.Context, end int64, here mirror.SchemaState) (err error) {
	if s.client == nil {
		// The client outlives this call, and close ends it.
		opening, cancel := context.WithCancel(context.WithoutCancel(ctx))
		stop := context.AfterFunc(ctx, cancel)
		s.client, err = s.env.NewSource(opening)
		if stop(); err != nil {
			return s.failed(err)
		}
	}
	for reader := site.NewReader(s.client, s.name); s.at.position < end; {
		from := record.Offset(s.at.position)
		got := reader.Read(ctx, 0, from, fetchBytes)
		switch {
		case errors.Is(got.Err, kerr.OffsetOutOfRange) && got.Start > from:
			s.restart(mark{s.at.origin, int64(got.Start)})
			continue
		case got.Err != nil:
			s.close()
			return s.failed(got.Err)
		case got.Next == from:
			return s.failed(fmt.Errorf("nothing has come from offset %d on", from))
		}
		if err := s.apply(got.Batches, from, here); err != nil {
			s.restart(mark{})
			return err
		}
		s.at.position = int64(got.Next)
	}
	return nil
}

func (s *topicSource) apply(batches []record.Batch, from record.Offset, here mirror.SchemaState) error {
	var reader record.Reader
	for _, b := range batches {
		err := reader.Open(b, maxBatchBytes)
		for r := new(record.Record); err == nil && reader.Next(r); {
			if r.Offset >= from {
				s.fold.apply(r)
			}
		}
		if err := cmp.Or(err, reader.Err()); err != nil {
			return s.failed(fmt.Errorf("the batch at offset %d: %w", b.BaseOffset(), err))
		}
		if err := checkSize(len(s.fold.keys), s.fold.bytes, here); err != nil {
			return err
		}
	}
	return nil
}

// readSettings has nothing to add: the topic has all settings.
func (s *topicSource) readSettings(context.Context, *content, int) {}

// removed needs a tombstone if the topic may have lost records to retention, or has been emptied.
func (s *topicSource) removed(_ context.Context, c *content, absent []schema.Version) []schema.Version {
	complete := !s.trimmed && len(c.Versions) > 0
	return slices.DeleteFunc(slices.Clone(absent), func(v schema.Version) bool { return !complete && !s.fold.hasTombstone(v) })
}

func (s *topicSource) close() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

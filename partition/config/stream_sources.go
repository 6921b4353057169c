package config

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/mapping"
)

// MaxSources is how many sources a stream may have.
const MaxSources = 256

// StreamSource is a stream of the same cluster, the origin, whose records another stream copies.
type StreamSource struct {
	Name          string     `json:"name"`                     // as NATS clients know the origin, which need not exist
	StartSequence uint64     `json:"start_sequence,omitempty"` // an offset + 1
	StartTime     *time.Time `json:"start_time,omitempty"`     // ignored with StartSequence
	Filter        string     `json:"filter,omitempty"`
	Transforms    []Mapping  `json:"transforms,omitempty"` // instead of Filter; an empty destination keeps the subject

	// Queue is a queue of the origin that selects the records, and that is done with them once they are copied.
	Queue          string `json:"queue,omitempty"`
	DeliverSubject string `json:"deliver_subject,omitempty"` // only stored

	Owner Owner `json:"owner,omitzero"` // whose ACLs apply to the reads
}

// Origins returns the mirror's source, or else the sources. They are read-only. Nil has none.
func (s *Stream) Origins() []StreamSource {
	switch {
	case s == nil:
		return nil
	case s.Mirror != nil:
		return []StreamSource{*s.Mirror}
	}
	return s.Sources
}

// IsMirror reports whether the log takes only the records of Mirror, at their offsets. Nil is no mirror.
func (s *Stream) IsMirror() bool { return s != nil && s.Mirror != nil }

// HasSources is false for nil.
func (s *Stream) HasSources() bool { return s != nil && len(s.Sources) > 0 }

// Filters returns the filters of the subjects that are copied; at least one.
func (s *StreamSource) Filters() []string {
	if len(s.Transforms) == 0 {
		return []string{cmp.Or(s.Filter, ">")}
	}
	filters := make([]string, len(s.Transforms))
	for i, t := range s.Transforms {
		filters[i] = cmp.Or(t.Source, ">")
	}
	return filters
}

// Identity returns what tells a source from the others of its stream, in the words of nats.HeaderStreamSource. A source whose identity
// changes is another source.
func (s *StreamSource) Identity() (name, filters, destinations string) {
	if name = s.Name; s.Queue != "" {
		name += ":C=" + s.Queue
	}
	to := make([]string, len(s.Transforms))
	for i, t := range s.Transforms {
		to[i] = cmp.Or(t.Destination, ">")
	}
	return name, strings.Join(s.Filters(), "\f"), cmp.Or(strings.Join(to, "\f"), ">")
}

// Key is Identity as one string.
func (s *StreamSource) Key() string {
	name, filters, destinations := s.Identity()
	return name + " " + filters + " " + destinations
}

// Equal ignores the owners.
func (s StreamSource) Equal(other StreamSource) bool {
	s.Owner = other.Owner
	return reflect.DeepEqual(s, other)
}

// MayRead requires what the owner would need to consume the origin: Read on its topic, and on the group of the queue.
func (s *StreamSource) MayRead(topic string, allows Authorizer) error {
	owner := definition.Owner(s.Owner)
	if err := allows(owner, access.Read, access.Resource{Kind: access.Topic, Name: topic}); err != nil || s.Queue == "" {
		return err
	}
	return allows(owner, access.Read, access.Resource{Kind: access.Group, Name: s.Queue})
}

// ValidStreamName reports whether JetStream accepts a name for a stream or a consumer.
func ValidStreamName(name string) bool {
	return len(name) <= 255 && nats.ValidSubject(name) && !strings.ContainsAny(name, `.*>/\`)
}

func (s *StreamSource) check() error {
	switch {
	case !ValidStreamName(s.Name):
		return fmt.Errorf("%q is no name of a stream", clip(s.Name))
	case s.Queue != "" && !ValidStreamName(s.Queue):
		return fmt.Errorf("%q is no name of a consumer", clip(s.Queue))
	case s.Filter != "" && (len(s.Transforms) > 0 || s.Queue != ""):
		return errors.New("a filter excludes transforms and a queue")
	case s.StartSequence > MaxFirstSequence:
		return fmt.Errorf("the start sequence is over %d", uint64(MaxFirstSequence))
	}
	for _, filter := range s.Filters() {
		if !nats.ValidFilter(filter) {
			return fmt.Errorf("%q is no subject", clip(filter))
		}
	}
	for _, t := range s.Transforms {
		if _, err := mapping.Parse(t.Source, t.Destination); err != nil && t.Destination != "" {
			return err
		}
	}
	return nil
}

func (s *Stream) checkSources() error {
	switch {
	case len(s.Sources) > MaxSources:
		return fmt.Errorf("it has %d sources, and may have %d", len(s.Sources), MaxSources)
	case s.HasSources() && s.AllowSchedules:
		return errors.New("sources exclude allow_schedules")
	case s.IsMirror() && (len(s.Subjects)+len(s.Sources) > 0 || s.FirstSequence > 0 || s.MarkerTTL > 0 || s.AllowCounter || s.AllowSchedules):
		return errors.New("a mirror excludes subjects, sources, first_sequence, marker_ttl_ns, allow_counter and allow_schedules")
	}
	var keys []string
	for _, source := range s.Origins() {
		if err := source.check(); err != nil {
			return fmt.Errorf("origin %q: %w", clip(source.Name), err)
		}
		if slices.Contains(keys, source.Key()) {
			return fmt.Errorf("it has the source %s twice", source.Name)
		}
		keys = append(keys, source.Key())
	}
	return nil
}

// streamMovesLogStart reports whether the stream's limit per subject is as strict as the topic's compaction. Only then does the log
// start follow the stream.
func (t *Topic) streamMovesLogStart() bool {
	return !t.Compact || t.Stream.MaxPerSubject > 0 && t.Stream.MaxPerSubject <= int64(max(1, t.KeepPerKey))
}

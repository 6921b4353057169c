package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/mapping"
)

// MaxFirstSequence bounds Stream.FirstSequence, and leaves room for all that can be written after it.
const MaxFirstSequence = 1 << 61

// Mapping rewrites subjects, in the language of package mapping.
type Mapping struct {
	Source      string `json:"source,omitempty"`
	Destination string `json:"destination"`
}

// Compile returns nil for a mapping that is nil or invalid.
func (m *Mapping) Compile() *mapping.Mapping {
	if m == nil {
		return nil
	}
	compiled, _ := mapping.Parse(m.Source, m.Destination)
	return compiled
}

// Republish sends each stored record whose subject matches to the core subscribers of the mapped subject.
type Republish struct {
	Mapping
	HeadersOnly bool  `json:"headers_only,omitempty"`
	Owner       Owner `json:"owner,omitzero"`
}

// RepublishesTo returns a filter for the subjects to which the stream republishes; empty for none, and for nil.
func (s *Stream) RepublishesTo() string {
	if s != nil && s.Republish != nil {
		if m := s.Republish.Compile(); m != nil {
			return m.Filter()
		}
	}
	return ""
}

// NeedsPublishing reports whether the stream has a setting that a node of 0.3.0 would ignore. Nil has none.
func (s *Stream) NeedsPublishing() bool {
	return s != nil && (s.AllowAtomic || s.AllowBatched || s.AllowCounter || s.AllowSchedules || s.FirstSequence > 0 ||
		s.Transform != nil || s.Republish != nil || s.AdvisoryOwner != nil || s.IsMirror() || s.HasSources() || s.Bare || s.LateRollups)
}

func (s *Stream) checkPublishing() error {
	switch {
	case s.AllowCounter && (s.DiscardNew && !s.Sealed || s.AllowTTL || s.AllowSchedules || s.Retention != RetainToLimits):
		return errors.New("allow_counter excludes discard_new, allow_ttl, allow_schedules and retention")
	case s.AllowSchedules && !s.Sealed && (s.DiscardNew || !s.AllowRollup):
		return errors.New("allow_schedules needs allow_rollup, and excludes discard_new")
	case s.FirstSequence > MaxFirstSequence:
		return fmt.Errorf("first_sequence is over %d", uint64(MaxFirstSequence))
	}
	if m := s.Transform; m != nil {
		if _, err := mapping.Parse(m.Source, m.Destination); err != nil {
			return fmt.Errorf("transform: %w", err)
		}
	}
	if s.Republish != nil {
		return s.Republish.Check(s.Subjects)
	}
	return nil
}

// reservedTokens begin the subjects on which clients trust the node, or expect only their own replies.
var reservedTokens = []string{"$JS", "$KV", "$O", "$SYS", "$ACTOR", "_SEALED_"}

// Check rejects a mapping that is invalid, or that leads to a reserved subject or back to the stream's subjects.
func (r *Republish) Check(subjects []string) error {
	m, err := mapping.Parse(r.Source, r.Destination)
	if err != nil {
		return fmt.Errorf("stream configuration for republish is not valid: %w", err)
	}
	filter := m.Filter()
	if slices.ContainsFunc(subjects, func(subject string) bool { return nats.Overlap(subject, filter) }) {
		return errors.New("stream configuration for republish destination forms a cycle")
	}
	first, _, _ := strings.Cut(filter, ".")
	if !nats.Literal(first) || slices.Contains(reservedTokens, first) || strings.HasPrefix(first, "_INBOX") {
		return fmt.Errorf("the republish destination must begin with a literal token other than _INBOX…, %s", strings.Join(reservedTokens, ", "))
	}
	return nil
}

package config

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// MaxSubjects is how many subjects a stream may be bound to. MaxStreamBytes bounds the value of KeyStream: it is the longest
// string in the older versions of Kafka's requests that describe it.
const (
	MaxSubjects    = 1024
	MaxStreamBytes = 1<<15 - 1
)

// spellStream validates and normalizes the value of KeyStream. An empty value binds nothing.
func spellStream(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	spelled, err := readStream(value)
	if err != nil {
		return "", fault.New(fault.InvalidConfig, "topic key %s=%q: %v", KeyStream, clip(value), err).
			WithHint(`the least is {"subjects":["orders.>"],"prefix":"orders."}; a NATS client sets it when it makes a stream`)
	}
	return spelled, nil
}

// WithLateRollups returns the value of KeyStream for the settings with LateRollups. Error: fault.InvalidConfig if it gets too long.
func (s Stream) WithLateRollups() (string, error) {
	s.LateRollups = true
	var b strings.Builder
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false) // Client stays as it is
	if err := out.Encode(&s); err != nil {
		return "", fmt.Errorf("encode %s: %w", KeyStream, err)
	}
	return spellStream(b.String())
}

func readStream(value string) (spelled string, err error) {
	if len(value) > 8*MaxStreamBytes { // normalizing may shrink it
		return "", streamTooLong(len(value))
	}
	if !utf8.ValidString(value) { // JSON would accept it in Client, but the metadata log holds only valid UTF-8
		return "", errors.New("it is not UTF-8")
	}
	var s Stream
	in := json.NewDecoder(strings.NewReader(value))
	in.DisallowUnknownFields()
	if err := in.Decode(&s); err != nil {
		return "", err
	}
	if strings.TrimSpace(value[in.InputOffset():]) != "" {
		return "", errors.New("something follows the JSON")
	}
	if err := s.check(); err != nil {
		return "", err
	}
	var b bytes.Buffer
	out := json.NewEncoder(&b)
	out.SetEscapeHTML(false) // subjects end with >
	if err := out.Encode(&s); err != nil {
		return "", err
	}
	spelled = strings.TrimSpace(b.String())
	if len(spelled) > MaxStreamBytes {
		return "", streamTooLong(len(spelled))
	}
	return spelled, nil
}

func streamTooLong(n int) error {
	return fmt.Errorf("it has %d bytes, and may have %d", n, MaxStreamBytes)
}

func (s *Stream) check() error {
	switch tokens, dot := strings.CutSuffix(s.Prefix, "."); {
	case !s.binds() || len(s.Subjects) > MaxSubjects:
		return fmt.Errorf("it has %d subjects, not 1 to %d", len(s.Subjects), MaxSubjects)
	case s.Prefix != "" && (!dot || !nats.ValidSubject(tokens)):
		return fmt.Errorf("prefix %q is not a subject followed by a dot", clip(s.Prefix))
	case s.Retention != RetainToLimits && s.Retention != RetainInterest && s.Retention != RetainWork:
		return fmt.Errorf("retention %q is neither %s nor %s", clip(string(s.Retention)), RetainInterest, RetainWork)
	case min(s.MaxRecords, s.MaxBytes, s.MaxPerSubject, int64(s.MaxRecordBytes), int64(s.MaxQueues), int64(s.DuplicateWindow)) < 0:
		return errors.New("a limit is negative; 0 is none")
	case s.MarkerTTL != 0 && s.MarkerTTL < MinMarkerTTL:
		return fmt.Errorf("marker_ttl_ns is %v, and neither 0 nor at least %v", s.MarkerTTL, MinMarkerTTL)
	case s.Marks() && (!s.AllowTTL || !s.AllowRollup):
		return errors.New("marker_ttl_ns needs allow_ttl and allow_rollup")
	}
	for i, subject := range s.Subjects {
		if !nats.ValidFilter(subject) {
			return fmt.Errorf("%q is no subject", clip(subject))
		}
		for _, other := range s.Subjects[:i] {
			if nats.Overlap(subject, other) {
				return fmt.Errorf("subject %q overlaps with %q", clip(subject), clip(other))
			}
		}
	}
	return cmp.Or(s.checkPublishing(), s.checkSources())
}

func (s *Stream) binds() bool { return s.Bare || len(s.Subjects)+len(s.Origins()) > 0 }

// storedStream parses a value that was validated earlier; nil if it binds nothing.
func storedStream(value string) *Stream {
	s := new(Stream)
	if json.Unmarshal([]byte(value), s) != nil || !s.binds() {
		return nil
	}
	return s
}

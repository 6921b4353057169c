package jetstream

// The settings that change what a stream does with publishes.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/nats/mapping"
)

// The errors of a subject transform.
var (
	errTransformSource      = &apiError{400, 10155, ""}
	errTransformDestination = &apiError{400, 10156, ""}
)

// settleFeatures fills in the defaults of these settings, and rejects what JetStream rejects. The subjects are valid.
func (w *wanted) settleFeatures() error {
	if why := w.badFeatures(); why != "" {
		return errInvalidConfig.withText("%s", why)
	}
	if w.AllowMsgSchedules && !w.AllowRollup {
		w.AllowRollup, w.DenyPurge = true, false
	}
	if t := w.SubjectTransform; t != nil && t.Destination == "" {
		w.SubjectTransform = nil
	} else if t != nil {
		if _, err := mapping.Parse(t.Source, t.Destination); errors.Is(err, mapping.ErrSource) {
			return errTransformSource.withText("stream transform source: %v", err)
		} else if err != nil {
			return errTransformDestination.withText("stream transform: %v", err)
		}
	}
	r := w.RePublish
	if r == nil {
		return nil
	}
	if r.Source == "" && w.Pedantic {
		return errPedantic.withText("pedantic mode: republish source can not be empty")
	} else if r.Source == "" {
		r.Source = ">"
	}
	if err := w.republish().Check(w.Subjects); err != nil {
		return errInvalidConfig.withText("%v", err)
	}
	return nil
}

func (w *wanted) badFeatures() string {
	discardsNew := w.Discard == js.DiscardNew && !w.Sealed // sealing sets it
	switch counts := w.AllowMsgCounter; {
	case counts && discardsNew:
		return "counter stream cannot use discard new"
	case counts && (w.AllowMsgTTL || w.SubjectDeleteMarkerTTL > 0):
		return "counter stream cannot use message TTLs"
	case counts && w.AllowMsgSchedules:
		return "counter stream cannot use message schedules"
	case counts && w.Retention != js.LimitsPolicy:
		return "counter stream can only use limits retention"
	case w.AllowMsgSchedules && discardsNew:
		return "message scheduling cannot use discard new"
	case w.AllowMsgSchedules && w.Pedantic && !w.AllowRollup:
		return "message scheduling cannot be set if roll-ups are disabled"
	case w.AllowAtomicPublish && w.PersistMode == js.AsyncPersistMode:
		return "async persist mode is not supported with atomic batch publish"
	case w.FirstSeq > config.MaxFirstSequence:
		return fmt.Sprintf("first_seq is at most %d in Millstream", uint64(config.MaxFirstSequence))
	}
	return ""
}

func (w *wanted) transform() *config.Mapping {
	if t := w.SubjectTransform; t != nil {
		return &config.Mapping{Source: t.Source, Destination: t.Destination}
	}
	return nil
}

func (w *wanted) republish() *config.Republish {
	if r := w.RePublish; r != nil {
		return &config.Republish{Mapping: config.Mapping{Source: r.Source, Destination: r.Destination}, HeadersOnly: r.HeadersOnly}
	}
	return nil
}

// withFeatures adds these settings to a binding.
func (w *wanted) withFeatures(s *config.Stream) *config.Stream {
	s.AllowAtomic, s.AllowBatched, s.AllowCounter = w.AllowAtomicPublish, w.AllowBatchPublish, w.AllowMsgCounter
	s.AllowSchedules, s.Transform, s.Republish = w.AllowMsgSchedules, w.transform(), w.republish()
	if w.FirstSeq > 1 {
		s.FirstSequence = w.FirstSeq
	}
	return w.withOrigins(s)
}

// showFeatures is the reverse of withFeatures.
func showFeatures(out *js.StreamConfig, s *config.Stream) {
	out.AllowAtomicPublish, out.AllowBatchPublish, out.AllowMsgCounter = s.AllowAtomic, s.AllowBatched, s.AllowCounter
	out.AllowMsgSchedules, out.FirstSeq = s.AllowSchedules, max(out.FirstSeq, s.FirstSequence)
	showOrigins(out, s)
	if t := s.Transform; t != nil {
		out.SubjectTransform = &js.SubjectTransform{Source: t.Source, Destination: t.Destination}
	}
	if r := s.Republish; r != nil {
		out.RePublish = &js.RePublish{Source: r.Source, Destination: r.Destination, HeadersOnly: r.HeadersOnly}
	}
}

// storedSubjects returns filters for the subjects under which a stream stores what is published to it.
func storedSubjects(subjects []string, transform *config.Mapping) []string {
	m := transform.Compile()
	if m == nil {
		return subjects
	}
	mapped := func(subject string) bool { return transform.Source == "" || nats.Covers(transform.Source, subject) }
	return append(slices.DeleteFunc(slices.Clone(subjects), mapped), m.Filter())
}

// prefix returns the part of subjects that the keys of a new stream omit.
func (w *wanted) prefix() string {
	return nats.Prefix(storedSubjects(slices.Concat(w.Subjects, w.copied), w.transform()))
}

// checkFirstSequence rejects a first sequence for a log that has begun elsewhere.
func (w *wanted) checkFirstSequence(st *streamView) error {
	if w.FirstSeq <= 1 || w.FirstSeq == st.config.FirstSequence {
		return nil
	}
	return errInvalidConfig.withText("first_seq applies only to a new topic, and topic %s exists", st.topic.Name)
}

// describeNew describes a stream that has just been created.
func (s *Service) describeNew(r *request, st *streamView) (stream.Description, error) {
	first := st.config.FirstSequence
	if first == 0 { // an empty stream need not be activated to report that
		return stream.Description{}, nil
	}
	d, err := call(r, st, s.unguarded.DescribeStream, stream.Describe{})
	if err == nil && sequenceOf(d.First) < first {
		err = errStreamCreate.withText("another client wrote to topic %s before it could begin at first_seq; "+
			"stop that client, delete the stream, and create it again", st.topic.Name)
	}
	return d, err
}

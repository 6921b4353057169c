package jetstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// The errors of a stream's settings.
var (
	errNoPeers        = &apiError{400, 10005, ""}
	errInvalidConfig  = &apiError{500, 10052, ""}
	errNotClustered   = &apiError{500, 10074, "replicas > 1 not supported in non-clustered mode"}
	errPathSeparators = &apiError{400, 10128, "Stream name can not contain path separators"}
)

// JetStream's bounds and defaults.
const (
	maxDescriptionBytes = 4 << 10
	maxReplicas         = 5
	minAge              = 100 * time.Millisecond
	defaultDuplicates   = 2 * time.Minute
)

// wanted is the body of STREAM.CREATE and STREAM.UPDATE.
type wanted struct {
	js.StreamConfig
	Pedantic bool `json:"pedantic"` // reject settings that would be adjusted

	copied []string // filters for the subjects that a mirror or sources bring, before the stream's own transform

	noSubjects, noWindow bool // it is the copy of a stream that lacked them, and gets no default
}

// readWanted parses the settings that a request wants for the stream in its subject. An unknown field is rejected, because it may
// request a feature that would silently not work.
func (s *Service) readWanted(r *request, name string) (*wanted, error) {
	w := new(wanted)
	in := json.NewDecoder(bytes.NewReader(r.body))
	in.DisallowUnknownFields()
	switch err := in.Decode(w); {
	case err != nil:
		return nil, errInvalidJSON.withText("invalid JSON: %v", err)
	case w.Name != name:
		return nil, errStreamMismatch
	case strings.ContainsAny(name, `\/`):
		return nil, errPathSeparators
	}
	return w, s.readOrigins(r, w)
}

// settle fills in the defaults, and rejects what JetStream rejects and what the engine lacks.
func (w *wanted) settle() error {
	if feature := w.missingFeature(); feature != "" {
		return errInvalidConfig.withText("%s is not supported by Millstream", feature)
	}
	if err := w.settleLimits(); err != nil {
		return err
	}
	if w.Replicas < 0 {
		return errNegativeReplicas
	}
	if len(w.Subjects) == 0 && !w.copies() && !w.noSubjects {
		w.Subjects = []string{w.Name}
	}
	if why := cmp.Or(w.contradiction(), w.badMarkers(), w.badSubjects()); why != "" {
		return errInvalidConfig.withText("%s", why)
	}
	if err := w.settleFeatures(); err != nil {
		return err
	}
	if w.SubjectDeleteMarkerTTL > 0 { // a marker is a rollup with a time to live
		w.AllowMsgTTL, w.AllowRollup, w.DenyPurge = true, true, false
	}
	if w.Sealed {
		w.MaxAge, w.Discard, w.DenyDelete, w.DenyPurge, w.AllowRollup = 0, js.DiscardNew, true, true, false
	}
	// Settings copied from a NATS server include that server's own metadata.
	maps.DeleteFunc(w.Metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats.") })
	return nil
}

// missingFeature names the first setting that needs a feature that the engine lacks.
func (w *wanted) missingFeature() string {
	switch {
	case w.Placement != nil && (w.Placement.Cluster != "" || len(w.Placement.Tags) > 0):
		return "placement"
	case w.Template != "":
		return "template_owner"
	}
	return ""
}

func (w *wanted) settleLimits() error {
	limits := []struct {
		name  string
		value int64
	}{
		{"max_msgs", w.MaxMsgs}, {"max_msgs_per_subject", w.MaxMsgsPerSubject}, {"max_bytes", w.MaxBytes},
		{"max_msg_size", int64(w.MaxMsgSize)}, {"max_consumers", int64(w.MaxConsumers)},
	}
	for _, l := range limits {
		if w.Pedantic && l.value < -1 {
			return errPedantic.withText("pedantic mode: %s must be set to -1", l.name)
		}
	}
	if w.Duplicates != 0 || w.copies() || w.noWindow {
		return nil
	}
	w.Duplicates = defaultDuplicates
	if w.MaxAge >= minAge && w.MaxAge < w.Duplicates {
		if w.Pedantic {
			return errPedantic.withText("pedantic mode: duplicate window cannot be bigger than max age")
		}
		w.Duplicates = w.MaxAge
	}
	return nil
}

// contradiction returns JetStream's message for settings that are out of range or inconsistent.
func (w *wanted) contradiction() string {
	switch {
	case len(w.Description) > maxDescriptionBytes:
		return "stream description is too long, maximum allowed is 4096"
	case w.Replicas > maxReplicas:
		return "maximum replicas is 5"
	case w.MaxAge < 0:
		return "max age can not be negative"
	case w.MaxAge != 0 && w.MaxAge < minAge:
		return "max age needs to be >= 100ms"
	case w.Duplicates < 0:
		return "duplicates window can not be negative"
	case w.MaxAge != 0 && w.Duplicates > w.MaxAge:
		return "duplicates window can not be larger then max age"
	case w.Duplicates != 0 && w.Duplicates < minAge:
		return "duplicates window needs to be >= 100ms"
	case w.DenyPurge && w.AllowRollup:
		return "roll-ups require the purge permission"
	case w.DiscardNewPerSubject && w.Discard != js.DiscardNew:
		return "discard new per subject requires discard new policy to be set"
	case w.DiscardNewPerSubject && w.MaxMsgsPerSubject <= 0:
		return "discard new per subject requires max msgs per subject > 0"
	case w.PersistMode == js.AsyncPersistMode && w.Storage != js.FileStorage:
		return "async persist mode is only supported on file storage"
	}
	return ""
}

func (w *wanted) badMarkers() string {
	switch ttl := w.SubjectDeleteMarkerTTL; {
	case ttl == 0:
	case ttl < 0:
		return "subject delete marker TTL must not be negative"
	case ttl < config.MinMarkerTTL:
		return "subject delete marker TTL must be at least 1 second"
	case w.Pedantic && !w.AllowMsgTTL:
		return "subject delete marker cannot be set if message TTLs are disabled"
	case w.Pedantic && !w.AllowRollup:
		return "subject delete marker cannot be set if roll-ups are disabled"
	}
	return ""
}

func (w *wanted) badSubjects() string {
	if len(w.Subjects) > config.MaxSubjects {
		return fmt.Sprintf("stream has %d subjects, maximum allowed is %d", len(w.Subjects), config.MaxSubjects)
	}
	for i, subject := range w.Subjects {
		overlaps := func(other string) bool { return nats.Overlap(subject, other) }
		switch {
		case !nats.ValidFilter(subject):
			return "invalid subject"
		case slices.Contains(w.Subjects[:i], subject):
			return "duplicate subjects detected"
		case w.NoAck: // it never replies, so it may capture requests
		case subject == ">":
			return "capturing all subjects requires no-ack to be true"
		case slices.ContainsFunc([]string{"$JS.>", "$JSC.>", "$NRG.>"}, overlaps) && !nats.Covers("$JS.EVENT.>", subject):
			return "subjects that overlap with jetstream api require no-ack to be true"
		case overlaps("$SYS.>") && !nats.Covers("$SYS.ACCOUNT.>", subject):
			return "subjects that overlap with system api require no-ack to be true"
		}
		if j := slices.IndexFunc(w.Subjects[:i], overlaps); j >= 0 {
			return fmt.Sprintf("subject %q overlaps with %q", w.Subjects[j], subject)
		}
	}
	return ""
}

// forbiddenChange returns JetStream's message for a setting of old that cannot be changed.
func (w *wanted) forbiddenChange(old js.StreamConfig) string {
	const not = "stream configuration update can not "
	switch {
	case w.Storage != old.Storage:
		return not + "change storage type"
	case (w.Retention == js.WorkQueuePolicy) != (old.Retention == js.WorkQueuePolicy):
		return not + "change retention policy to/from workqueue"
	case old.Sealed && !w.Sealed:
		return not + "unseal a sealed stream"
	case old.DenyDelete && !w.DenyDelete:
		return not + "cancel deny message deletes"
	case old.DenyPurge && !w.DenyPurge:
		return not + "cancel deny purge"
	case old.AllowMsgTTL && !w.AllowMsgTTL:
		return "message TTL status can not be disabled"
	case w.AllowMsgCounter != old.AllowMsgCounter:
		return not + "change message counter setting"
	case old.AllowMsgSchedules && !w.AllowMsgSchedules:
		return "message schedules can not be disabled"
	case w.PersistMode != old.PersistMode:
		return not + "change persist mode"
	}
	return ""
}

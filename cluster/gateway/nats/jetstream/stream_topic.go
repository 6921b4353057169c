package jetstream

import (
	"encoding/json"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// streamBatchBytes is max.message.bytes of a topic created for a stream: the largest message, plus room for its subject and for
// the batch's framing of it and its headers.
const streamBatchBytes = nats.MaxPayloadBytes + 128<<10

var retentions = map[js.RetentionPolicy]config.Retention{
	js.LimitsPolicy: config.RetainToLimits, js.InterestPolicy: config.RetainInterest, js.WorkQueuePolicy: config.RetainWork,
}

// origin is the properties that a stream keeps from its creation.
type origin struct {
	prefix   string
	created  time.Time
	ownTopic bool
}

// binding returns the value of config.KeyStream for normalized settings.
func (w *wanted) binding(o origin) *config.Stream {
	client, _ := json.Marshal(clientSettings{ // its enumerations have been read from JSON
		Description: w.Description, Metadata: w.Metadata, Storage: w.Storage, Compression: w.Compression, PersistMode: w.PersistMode,
		FirstSeq: min(w.FirstSeq, 1), NoAck: w.NoAck, AllowDirect: w.AllowDirect, MirrorDirect: w.MirrorDirect,
		ConsumerLimits: w.ConsumerLimits, OwnTopic: o.ownTopic,
	})
	return w.withFeatures(&config.Stream{
		Subjects: w.Subjects, Prefix: o.prefix, Created: o.created, Retention: retentions[w.Retention],
		MaxRecords: max(w.MaxMsgs, 0), MaxBytes: max(w.MaxBytes, 0), MaxPerSubject: max(w.MaxMsgsPerSubject, 0),
		MaxRecordBytes: max(w.MaxMsgSize, 0), MaxQueues: max(w.MaxConsumers, 0),
		DiscardNew: w.Discard == js.DiscardNew, DiscardNewPerSubject: w.DiscardNewPerSubject, DuplicateWindow: w.Duplicates,
		Sealed: w.Sealed, DenyDelete: w.DenyDelete, DenyPurge: w.DenyPurge, AllowRollup: w.AllowRollup, AllowTTL: w.AllowMsgTTL,
		MarkerTTL: w.SubjectDeleteMarkerTTL, Client: client,
		Bare: !w.copies() && (len(w.Subjects) == 0 || w.Duplicates == 0),
	})
}

// topicSettings returns the topic settings for normalized stream settings; nil means a key's default. old is the current stream,
// or nil. Keys that the request does not change are left out, so that an operator's settings are kept.
func (w *wanted) topicSettings(o origin, old *streamView) map[string]*string {
	number := func(n int64) *string { return text(strconv.FormatInt(n, 10)) }
	binding := w.binding(o)
	spelled, _ := json.Marshal(binding) // cannot fail: strings, numbers, a clock time and JSON
	settings := map[string]*string{config.KeyStream: text(string(spelled))}
	if old == nil {
		settings[config.KeyMaxMessageBytes] = number(streamBatchBytes)
	}
	if old == nil || w.MaxAge != old.maxAge() {
		settings[config.KeyRetentionMs] = nil
		if w.MaxAge > 0 {
			settings[config.KeyRetentionMs] = number(wholeMs(w.MaxAge))
		}
	}
	switch {
	case !o.ownTopic: // other producers write it too, and may rely on every record
	case compactable(binding):
		settings[config.KeyCleanupPolicy] = text("compact,delete")
		settings[config.KeyKeepPerKey] = number(binding.MaxPerSubject)
		settings[config.KeyMinCompactionLag] = number(wholeMs(w.Duplicates)) // message ids are read from the log again
		settings[config.KeyDeleteRetentionMs] = number(config.Unbounded)     // the marker of a deleted key is a message
	case old != nil && compactable(old.config):
		for _, key := range compactionKeys {
			settings[key] = nil
		}
	}
	return settings
}

// compactable reports whether compaction would remove only records that the stream has removed anyway. That is not so if a newer
// record of a subject can be removed while an older one stays, or if a subject maps to the null key. Schedules are restored from
// removed records too.
func compactable(s *config.Stream) bool {
	if s.Prefix != "" {
		for _, subject := range storedSubjects(s.Subjects, s.Transform) {
			if nats.Match(subject, s.Prefix[:len(s.Prefix)-1]) {
				return false
			}
		}
	}
	return s.Retention == config.RetainToLimits && !s.DiscardNewPerSubject && !s.AllowSchedules &&
		(s.MaxPerSubject == 1 || s.MaxPerSubject > 1 && s.MaxPerSubject <= config.MaxKeepPerKey && s.DenyDelete && !s.AllowTTL)
}

func text(s string) *string { return &s }

// wholeMs rounds up, so that nothing expires early.
func wholeMs(d time.Duration) int64 { return (d - 1).Milliseconds() + 1 }

// maxAge returns 0 if records are kept forever.
func (st *streamView) maxAge() time.Duration {
	return time.Duration(max(st.topic.Config.RetentionMs, 0)) * time.Millisecond
}

// replicas returns the number of replicas that the stream has, or is about to have.
func (st *streamView) replicas() int {
	p := st.topic.Partitions[st.partition]
	if len(p.Next) > 0 {
		return len(p.Next)
	}
	return len(p.Replicas)
}

func (st *streamView) origin() origin {
	return origin{st.prefix, st.config.Created, st.client.OwnTopic}
}

// settings returns the stream's configuration as clients see it.
func (st *streamView) settings() js.StreamConfig {
	s, c := st.config, &st.client
	out := js.StreamConfig{
		Name: st.name, Subjects: s.Subjects, Replicas: st.replicas(), MaxAge: st.maxAge(), Duplicates: s.DuplicateWindow,
		MaxMsgs: limit(s.MaxRecords), MaxBytes: limit(s.MaxBytes), MaxMsgsPerSubject: limit(s.MaxPerSubject),
		MaxMsgSize: limit(s.MaxRecordBytes), MaxConsumers: limit(s.MaxQueues), DiscardNewPerSubject: s.DiscardNewPerSubject,
		Sealed: s.Sealed, DenyDelete: s.DenyDelete, DenyPurge: s.DenyPurge, AllowRollup: s.AllowRollup, AllowMsgTTL: s.AllowTTL,
		Description: c.Description, Metadata: c.Metadata, Storage: c.Storage, Compression: c.Compression, PersistMode: c.PersistMode,
		FirstSeq: c.FirstSeq, NoAck: c.NoAck, AllowDirect: c.AllowDirect, MirrorDirect: c.MirrorDirect, ConsumerLimits: c.ConsumerLimits,
		SubjectDeleteMarkerTTL: s.MarkerTTL,
	}
	showFeatures(&out, s)
	if s.DiscardNew {
		out.Discard = js.DiscardNew
	}
	for policy, retention := range retentions {
		if retention == s.Retention {
			out.Retention = policy
		}
	}
	return out
}

// limit writes "no limit" as JetStream does.
func limit[N int | int32 | int64](n N) N {
	if n <= 0 {
		return -1
	}
	return n
}

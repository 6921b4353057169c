package api

import (
	"cmp"
	"math"
	"net/http"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// previewBytes bounds the value in a list of keys.
	previewBytes = 200
	// maxRevisions is the longest history that NATS clients allow a bucket.
	maxRevisions = 64
)

// validKey is what NATS clients accept as a key. They could not read any other.
var validKey = regexp.MustCompile(`^[-/_=a-zA-Z0-9]+(\.[-/_=a-zA-Z0-9]+)*$`)

// keyRevision is one revision of a key. The whole value is the stream's message with that sequence.
type keyRevision struct {
	Key         string  `json:"key"`
	Revision    int64   `json:"revision"`
	TimestampMs int64   `json:"timestamp_ms"`
	Deleted     bool    `json:"deleted"`
	Bytes       int     `json:"bytes"`
	Preview     *string `json:"preview"` // the start of the value; nil unless that is text
}

func keyPrefix(bucket string) string { return "$KV." + bucket + "." }

// openBucket finds the bucket in the path, and throttles the caller.
func (c call) openBucket(kind string, flow router.Flow) (natsStream, error) {
	s, err := c.openStream(map[string]string{kvBucket: "KV_", objectBucket: "OBJ_"}[kind] + c.PathValue("bucket"))
	if err != nil {
		return s, err
	}
	if is, _ := streamKind(s.topic); is != kind {
		return s, fault.New(fault.ResourceNotFound, "stream %q lacks the subjects of a bucket", s.topic.Name).WithHint("list the buckets")
	}
	return s, c.Throttle(flow)
}

func revisionOf(key string, r *record.Record) keyRevision {
	k := keyRevision{Key: key, Revision: int64(r.Offset) + 1, TimestampMs: r.TimestampMs, Bytes: len(r.Value), Deleted: r.Value == nil}
	for _, h := range r.Headers {
		removal := h.Key == nats.HeaderKVOperation && (string(h.Value) == "DEL" || string(h.Value) == "PURGE")
		k.Deleted = k.Deleted || removal || h.Key == nats.HeaderMarkerReason
	}
	if !k.Deleted && utf8.Valid(r.Value) {
		k.Preview = new(strings.ToValidUTF8(string(r.Value[:min(len(r.Value), previewBytes)]), ""))
	}
	return k
}

func (c call) listKeys() error {
	s, err := c.openBucket(kvBucket, router.Fetch)
	if err != nil {
		return err
	}
	page, err := s.subjects(keyPrefix(c.PathValue("bucket")), verbatim)
	if err != nil {
		return err
	}
	keys, err := describeNewest(s, page.subjects, func(n storedSubject, r *record.Record) keyRevision { return revisionOf(n.Name, r) })
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, page.response("keys", keys))
}

// keySubject returns the subject of the parameter key. It has no wildcards.
func (c call) keySubject() (string, error) {
	subject := keyPrefix(c.PathValue("bucket")) + c.query.Get("key")
	if len(subject) > nats.MaxLineBytes || !nats.ValidFilter(subject) || !nats.Literal(subject) {
		return "", c.invalidKey()
	}
	return subject, nil
}

func (c call) invalidKey() error {
	return invalid("key=%.100q is not a valid key", c.query.Get("key")).WithHint("use letters, digits and -/_=, with single dots between them")
}

// showKey responds with the newest message of a key, and its revisions from the oldest on.
func (c call) showKey() error {
	s, err := c.openBucket(kvBucket, router.Fetch)
	subject, badKey := c.keySubject()
	if err = cmp.Or(err, badKey); err != nil {
		return err
	}
	var newest record.Record
	var history []keyRevision
	err = s.findAll(stream.Find{By: stream.FindNext, Filters: []string{subject}, Limit: math.MaxInt}, func(r *record.Record) error {
		newest, history = *r, append(history[max(0, len(history)-maxRevisions+1):], revisionOf(c.query.Get("key"), r))
		return nil
	})
	switch {
	case err != nil:
		return err
	case len(history) == 0:
		return fault.New(fault.RecordNotFound, "bucket %q has no key %.200q", c.PathValue("bucket"), c.query.Get("key"))
	}
	return c.JSON(http.StatusOK, map[string]any{"message": s.showMessage(newest), "history": history})
}

func (c call) putKey() error {
	s, err := c.openBucket(kvBucket, router.Produce)
	if err != nil {
		return err
	}
	if !validKey.MatchString(c.query.Get("key")) {
		return c.invalidKey()
	}
	value, err := c.Bytes()
	if err != nil {
		return err
	}
	if most := min(cmp.Or(int(s.topic.Config.Stream.MaxRecordBytes), nats.MaxPayloadBytes), nats.MaxPayloadBytes); len(value) > most {
		return fault.New(fault.RecordTooLarge, "the value has %d bytes, and the bucket allows %d", len(value), most)
	}
	return c.publishKey(s, record.Record{Value: value})
}

// deleteKey writes a delete marker, which watchers see. The key's history stays.
func (c call) deleteKey() error {
	s, err := c.openBucket(kvBucket, router.Produce)
	if err != nil {
		return err
	}
	return c.publishKey(s, record.Record{Headers: []record.Header{{Key: nats.HeaderKVOperation, Value: []byte("DEL")}}})
}

// publishKey writes a revision. With the parameter revision it does so only if that is the key's newest, or for 0 if it has none.
func (c call) publishKey(s natsStream, r record.Record) error {
	subject, badKey := c.keySubject()
	expected, badRevision := c.sequence("revision")
	if err := cmp.Or(badKey, badRevision); err != nil {
		return err
	}
	r.Key, r.TimestampMs = nats.KeyOf(s.topic.Config.SubjectPrefix(s.topic.Name), []byte(subject)), c.Now().UnixMilli()
	proposal := stream.Proposal{Record: r}
	if c.query.Get("revision") != "" {
		proposal.SubjectSequence = &expected
	}
	published, err := awaitResult(c.Context(), func(done func(stream.Published, error)) {
		c.Port.Publish(s.at(c.by()), stream.Publish{Records: []stream.Proposal{proposal}}, done)
	})
	if err != nil {
		return err
	}
	switch receipt := published.Receipts[0]; receipt.Verdict {
	case stream.Stored:
		return c.JSON(http.StatusOK, map[string]any{"revision": receipt.Sequence})
	case stream.Failed:
		return receipt.Err
	case stream.WrongSubjectSequence:
		return fault.New(fault.ConditionFailed, "key %.200q is now at revision %d", c.query.Get("key"), receipt.Sequence).
			WithHint("read it again before you change it")
	case stream.Sealed:
		return fault.New(fault.PolicyViolation, "bucket %q is sealed", c.PathValue("bucket"))
	default:
		return fault.New(fault.PolicyViolation, "bucket %q is full", c.PathValue("bucket")).WithHint("raise its limits, or purge keys")
	}
}

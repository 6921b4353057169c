package jetstream

// The settings of streams and consumers that come from another system, by a mirror or a restore. They are translated and checked as
// those of a client's request are.

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// compactionKeys are the topic settings that follow from whether a stream is compactable.
var compactionKeys = []string{config.KeyCleanupPolicy, config.KeyKeepPerKey, config.KeyMinCompactionLag, config.KeyDeleteRetentionMs}

// TopicSettings returns the settings of the topic that holds the copy of a stream; nil is a key's default. was has the present ones, and
// is nil for a new topic. The caller must have checked the permissions of the owner.
func TopicSettings(c js.StreamConfig, created time.Time, was *config.Stream, owner config.Owner) (map[string]*string, error) {
	w, err := wantedOfCopy(c)
	if err != nil {
		return nil, err
	}
	o := origin{prefix: w.prefix(), created: created.UTC(), ownTopic: true}
	if was != nil {
		o.prefix, o.created = was.Prefix, was.Created
	}
	return w.settingsOfCopy(o, owner), nil
}

func wantedOfCopy(c js.StreamConfig) (*wanted, error) {
	w := &wanted{StreamConfig: c}
	w.Metadata = maps.Clone(c.Metadata)
	return w, w.settleCopy()
}

// settleCopy rejects a mirror and sources: a copy lacks their positions, so they would repeat or skip messages. Subjects and a duplicate
// window get no default: a stream with sources has none, and a window would drop their messages once they are added again.
func (w *wanted) settleCopy() error {
	if w.copies() {
		return errInvalidConfig.withText("a stream is restored without its mirror and sources; give settings that lack them, with --config")
	}
	w.noSubjects, w.noWindow = true, true
	return cmp.Or(checkStreamName(w.Name), w.settle())
}

func checkStreamName(name string) error {
	if config.CheckName(name) != nil || strings.Contains(name, ".") {
		return errInvalidConfig.withText("stream name %.300q is not supported by Millstream: use 1 to %d of a-z, A-Z, 0-9, '_' and '-'",
			name, config.MaxNameBytes)
	}
	return nil
}

// settingsOfCopy has every key that a stream decides. A copy without max_age must not inherit this cluster's retention.ms. A copy
// is not created through the authorizer, which would have stored the owners.
func (w *wanted) settingsOfCopy(o origin, owner config.Owner) map[string]*string {
	settings, binding := w.topicSettings(o, nil), w.binding(o)
	if binding.Republish != nil {
		binding.Republish.Owner = owner
	}
	if len(binding.AdvisorySubjects()) > 0 {
		binding.AdvisoryOwner = &owner
	}
	spelled, _ := json.Marshal(binding) // as in topicSettings
	settings[config.KeyStream] = text(string(spelled))
	if w.MaxAge == 0 {
		settings[config.KeyRetentionMs] = text(strconv.Itoa(config.KeepAll))
	}
	for _, key := range compactionKeys {
		if _, set := settings[key]; !set && o.ownTopic {
			settings[key] = nil
		}
	}
	return settings
}

// QueueConfig returns the settings of the queue that copies a consumer, in a topic with these settings and replicas.
func QueueConfig(c js.ConsumerConfig, topic string, settings *config.Topic, replicas int) (queue.Config, error) {
	partitions := []placement.Partition{{Replicas: make([]placement.Replica, replicas)}}
	err := settleCopied(&c, newView(broker.Topic{Name: topic, Config: settings, Partitions: partitions}))
	return queueConfig(&c), err
}

// settleCopied fills in the defaults of a stored consumer, and validates it. One with more replicas than this stream gets the stream's.
func settleCopied(c *js.ConsumerConfig, st *streamView) error {
	c.Name = cmp.Or(c.Name, c.Durable)
	if c.Replicas != 1 && c.Replicas != st.replicas() {
		c.Replicas = 0
	}
	consumerDefaults(c, js.StreamConsumerLimits{}) // limits that the stream has got later did not apply to the original
	if err := checkConsumer(c, st); err != nil {
		return err
	}
	q := queueConfig(c)
	return broker.CheckQueueTimes(fault.InvalidConfig, q.StartTime, q.PausedUntil)
}

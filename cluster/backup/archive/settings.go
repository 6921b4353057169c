package archive

import (
	"fmt"
	"maps"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

const tieredHint = "set object_store.url for the cluster, or restore all records to the nodes' disks with --local"

// shortRetention is a retention that may be over before the operator has used the restored records.
const shortRetention = 24 * time.Hour

// Settings decides the settings of restored topics, and collects what the operator must know about them.
type Settings struct {
	backup.Source
	Queues         *queuestate.Machine
	HasObjectStore bool
	Began          time.Time // the retention of restored logs counts from here

	Notes []string
}

// Of returns a topic's overrides in a new map. Error: fault.InvalidConfig for a tiered topic that has no place.
func (s *Settings) Of(topic *placement.Topic) (map[string]string, error) {
	settings := map[string]string{}
	maps.Copy(settings, topic.Config.Overrides)
	switch {
	case topic.Config.Tiering == nil:
	case s.Local:
		delete(settings, config.KeyRemoteStorage)
		s.Note("topic %s is no longer tiered", topic.Name)
	case !s.HasObjectStore:
		return nil, fault.New(fault.InvalidConfig, "topic %s is tiered, and there is no object store", topic.Name).WithHint(tieredHint)
	}
	switch ms := topic.Config.RetentionMs; {
	case ms <= 0 || !s.expiresByTimestamp(topic) && ms >= shortRetention.Milliseconds():
	case s.NoExpiry:
		settings[config.KeyRetentionMs] = "-1"
		s.Note("topic %s has %s=-1 instead of %d", topic.Name, config.KeyRetentionMs, ms)
	case !s.expiresByTimestamp(topic):
		s.Note("the retention of topic %s deletes its restored records from %s on; --no-expiry keeps them",
			topic.Name, s.Began.Add(time.Duration(ms)*time.Millisecond).UTC().Format(time.RFC3339))
	default:
		s.Note("the stream or the queues of topic %s drop messages with timestamps older than %v at once; --no-expiry keeps them",
			topic.Name, time.Duration(ms)*time.Millisecond)
	}
	return settings, nil
}

// Note adds a sentence for the operator.
func (s *Settings) Note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

func (s *Settings) expiresByTimestamp(topic *placement.Topic) bool {
	for n := range topic.Partitions {
		if s.Queues.Query(queuestate.HasQueues{Stream: PartitionOf(topic, n)}).(queuestate.Has).Queues {
			return true
		}
	}
	return topic.Config.Stream != nil
}

package runner

// If a topic of a capturestate.Mirror is deleted, the next change creates one with only that change, since the source's offsets are past
// the other rows. So each output stores the ID of the topic that has all its records:
//
//	first write    output/0/orders {"topic_id": A}
//	deletion       orders has the ID B from the next change on, and the row keeps A
//
// The checkpoints carry these IDs, and each node warns its readers of a topic that has another. The stored ID follows the topic only
// after a restore, when the offsets are set, and when a capturestate.Refiller reads the table again. A reset deletes it.
//
// Other sources keep no IDs: deleting a topic of events discards them on purpose, and change data capture has the IDs in its offsets.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// conflictingIDs stands for outputs to one topic that have different IDs. It equals no topic's.
const conflictingIDs = "several"

// acceptTopic takes the topic as it is now. A missing one gets its ID with the next write.
func (o *output) acceptTopic(table *placement.Table, name string) {
	id := ""
	if t, ok := table.Topic(name); ok {
		id = t.ID.String()
	}
	o.TopicID, o.changed = id, o.changed || o.TopicID != id
}

// beginTopicIDs follows the Open of a capturestate.Mirror, and precedes its first record. resumes means that it has offsets.
func (w *writer) beginTopicIDs(plugin connect.Source, resumes bool) {
	var refilled []string
	if r, ok := plugin.(capturestate.Refiller); ok && w.Transform == nil { // transforms may merge several tables into a topic
		refilled = r.Refilled()
	}
	for key, o := range w.outputs {
		fromEarlierRelease := o.TopicID == "" && resumes && key.topic != w.Errors.Topic && (o.Incomplete || len(o.Ends) > 0)
		if fromEarlierRelease || slices.Contains(refilled, key.topic) {
			o.acceptTopic(w.Port.Table(), key.topic)
		}
	}
	w.mirrors = true
	w.publishTopicIDs()
}

// noteTopicIDs follows a write. A source that has no offsets, such as sql-source in bulk mode, writes all rows again by itself.
func (w *writer) noteTopicIDs(l *batchSet) {
	if !w.mirrors || l.moves.Len() == 0 {
		return
	}
	for _, n := range l.byPartition {
		if o := w.outputs[outputKey{w.Task.Number, n.topic.Name}]; o != nil && o.TopicID == "" && n.topic.Name != w.Errors.Topic {
			o.TopicID, o.changed = n.topic.ID.String(), true
		}
	}
}

// publishTopicIDs hands the IDs to the reading goroutine, and returns them by topic. The map is immutable.
func (w *writer) publishTopicIDs() map[string]string {
	ids := map[string]string{}
	for key, o := range w.outputs {
		if was := ids[key.topic]; was != "" && o.TopicID != "" && was != o.TopicID {
			ids[key.topic] = conflictingIDs
		} else if o.TopicID != "" {
			ids[key.topic] = o.TopicID
		}
	}
	w.topicIDs.Store(&ids)
	return ids
}

// deletionWarnings is for the task's status. Readers get these warnings from their own node, and only about their topic.
func (r *source) deletionWarnings() (all []string) {
	if ids := r.topicIDs.Load(); ids != nil {
		for topic, id := range *ids {
			if warning := DeletionWarning(r.Port.Table(), r.name, r.Plugin.Snapshots, r.Task.Config, topic, id); warning != "" {
				all = append(all, warning)
			}
		}
	}
	slices.Sort(all)
	return all
}

// DeletionWarning returns "" unless a topic has replaced the one with an ID from a source's checkpoint. snapshots is that of its plugin.
func DeletionWarning(table *placement.Table, connector string, snapshots bool, c connect.Config, topic, id string) string {
	if t, exists := table.Topic(topic); !exists || t.ID.String() == id {
		return ""
	}
	text := fmt.Sprintf("topic %s was deleted or restored, and may lack rows that the source has already read: if this warning stays, ", topic)
	switch {
	case !snapshots:
		return text + fmt.Sprintf("run `millstream connect stop %[1]s && millstream topic delete %[2]s --yes && millstream connect offsets "+
			"%[1]s --reset --yes && millstream connect resume %[1]s`. That reads all its tables again; for only one, set its offset to null "+
			"with --set instead of --reset. Setting any offset ends this warning for all topics", connector, topic)
	case c["transforms"] != "":
		return text + fmt.Sprintf("run `%s` for each collection in that topic; then stop the connector, set its offsets unchanged, and "+
			"resume it, which ends this warning for all topics", capturestate.SnapshotCommand(connector, "DATABASE.COLLECTION"))
	}
	return text + "run `" + capturestate.SnapshotCommand(connector, CollectionOf(c, topic)) + "` (--dismiss only clears this warning)"
}

// CollectionOf returns the DATABASE.COLLECTION that mongodb-source writes to a topic, or that placeholder if transforms choose the topic.
// Unless the settings list the collection, its name has _ for each character that a topic cannot have.
func CollectionOf(c connect.Config, topic string) string {
	prefix := change.Topic(c["database"]) + "."
	if c["topic.prefix"] != "" {
		prefix = change.Topic(c["topic.prefix"]) + "." + prefix
	}
	collection, ok := strings.CutPrefix(topic, prefix)
	if !ok || c["transforms"] != "" {
		return "DATABASE.COLLECTION"
	}
	for _, listed := range c.List("collection") {
		if change.Topic(listed) == collection {
			return c["database"] + "." + listed
		}
	}
	return c["database"] + "." + collection
}

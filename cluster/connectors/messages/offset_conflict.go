package messages

import (
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

const keyOffsetConflict = "behavior.on.offset.conflict"

// OffsetConflictKey is the setting of a sink that makes the ids of documents of their offsets.
func OffsetConflictKey() connect.Key {
	return connect.Key{
		Name: keyOffsetConflict, Default: "auto", Choices: []string{"auto", "keep", "replace"},
		Doc: "what happens to a different document that has the id of a record's offset; auto replaces it when a topic is read again",
	}
}

// ChecksConflicts reports whether a sink must look at the document that has the id of an offset.
func ChecksConflicts(c connect.Config) bool { return c[keyOffsetConflict] != "replace" }

// Rewrites makes the sink that embeds it a history.Rewriter.
type Rewrites struct{ sent history.Ends }

// SentBefore implements history.Rewriter.
func (r *Rewrites) SentBefore(ends history.Ends) { r.sent = ends }

// MayReplace reports whether a different document with the id of an offset counts as an earlier form of the same record.
func (r *Rewrites) MayReplace(c connect.Config, at connect.Place) bool {
	return c[keyOffsetConflict] != "keep" && at.Offset < r.sent[at.Partition]
}

// AddReplaced warns that a record replaces a document that is not known to be the same.
func (l *Losses) AddReplaced(t connect.Task, target string) {
	subject := "replaced " + target
	if _, known := l.bySubject[subject]; !known && len(l.bySubject) < maxLosses {
		t.Logger.Warn("records replace other documents with the ids of their offsets", "target", target)
	}
	l.Add(t.Now(), subject, fmt.Sprintf("records have replaced documents of %s that had the ids of their offsets, and were different or "+
		"could not be read. That is right if the topic is written again. After a start from an older snapshot or with a recreated topic, those "+
		"were other records: restore them from a backup of the target, set %s to keep, and let the user read", target, keyOffsetConflict))
}

// AddConflict warns that a record got a longer id in a target, such as "index orders".
func (l *Losses) AddConflict(t connect.Task, target string) {
	subject := "conflict " + target
	if _, known := l.bySubject[subject]; !known && len(l.bySubject) < maxLosses {
		t.Logger.Warn("target has other documents with the ids of new offsets", "target", target)
	}
	l.Add(t.Now(), subject, fmt.Sprintf("%s has other documents with the ids of some offsets, so those records got longer ids, and both "+
		"are kept. After a start from an older snapshot, check all other connectors too. To write a topic over its earlier documents, "+
		"delete those with the longer ids, set %s to replace, and reset the offsets", target, keyOffsetConflict))
}

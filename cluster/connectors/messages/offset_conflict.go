package messages

import (
	"fmt"

	"github.com/millstream-io/millstream/topology/connect"
)

const keyOffsetConflict = "behavior.on.offset.conflict"

// OffsetConflictKey is the setting of a sink that makes the ids of documents of their offsets.
func OffsetConflictKey() connect.Key {
	return connect.Key{
		Name: keyOffsetConflict, Default: "keep", Choices: []string{"keep", "replace"},
		Doc: "what happens to a different document that has the id of a record's offset; with keep, the record gets a longer id",
	}
}

// KeepsConflicts reads the setting of OffsetConflictKey.
func KeepsConflicts(c connect.Config) bool { return c[keyOffsetConflict] != "replace" }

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

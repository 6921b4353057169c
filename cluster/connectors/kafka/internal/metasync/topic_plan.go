package metasync

import (
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Once all its topics are promoted, a mirror is finished, and clients create their topics here. A topic that appears in the other
// cluster after that is only named: its read-only copy would take the name from them.

const noteSelected = "selected"

// promotedNote names the original, so that another topic of the same name counts as new.
func promotedNote(original record.TopicID) string { return "promoted " + original.String() }

// verdict says what becomes of a selected topic of the other cluster.
type verdict int

const (
	create   verdict = iota
	follow           // its copy follows its settings, partitions and groups
	leave            // it is promoted, or was created on both sides after the mirror had finished
	collides         // a topic of this name is here, and is not this mirror's
	replaced         // the copy is that of an earlier topic of this name
	retired          // it was promoted, and then deleted here
	renewed          // it was promoted, and an ordinary topic has replaced it here
	late             // it has appeared after the mirror had finished
)

// topicFacts is what decides the verdict on one topic.
type topicFacts struct {
	there  site.Topic
	here   mirror.Topic
	exists bool   // here
	note   string // of the memory; empty if there is none
	named  bool   // by source.topics or by a promotion, and not just by a pattern
}

func (f topicFacts) verdict(mirrorName string, finished bool) verdict {
	expected := !finished || f.named || f.note == noteSelected
	wasPromoted := f.note == promotedNote(f.there.ID)
	switch ours := f.here.Origin.Mirror == mirrorName; {
	case !f.exists && wasPromoted:
		return retired
	case !f.exists && !expected:
		return late
	case !f.exists:
		return create
	case wasPromoted && f.here.Origin.Mirror == "":
		return renewed
	case ours && !f.here.Mirrored(), !ours && (wasPromoted || !expected):
		return leave
	case !ours:
		return collides
	case !isCopyOf(f.here, f.there):
		return replaced
	}
	return follow
}

// isCopyOf is false for a topic that has certainly been recreated. Before Kafka 2.8 only a lower number of partitions shows that here.
func isCopyOf(here mirror.Topic, there site.Topic) bool {
	otherID := !here.Origin.Topic.IsZero() && !there.ID.IsZero() && here.Origin.Topic != there.ID
	return !otherID && len(there.Partitions) >= here.Partitions
}

// allPromoted reports whether a mirror with these topics is finished.
func allPromoted(own []mirror.Topic) bool {
	for _, t := range own {
		if t.Mirrored() {
			return false
		}
	}
	return len(own) > 0
}

func replicasOf(t site.Topic) (replicas int) {
	for _, p := range t.Partitions {
		replicas = max(replicas, p.Replicas)
	}
	return replicas
}

package health

import (
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
)

const tieredSpaceRemedy = "; tiered topics release what is uploaded by themselves while the object store works, and " +
	"local.retention.bytes makes them do so earlier"

// otherCopy says that another copy of the cluster may own the objects, or returns "".
func otherCopy(r *placement.Report) string {
	switch {
	case r.Tiering.Conflict != "":
		return placement.ConflictText(r.Tiering.Conflict)
	case r.Tiering.UnknownTopic != "":
		return placement.UnknownTopicText(r.Tiering.UnknownTopic)
	}
	return ""
}

// ownership reports another copy of the cluster in one line. It returns whether that explains why uploads wait.
func (j *checker) ownership() (conflict bool) {
	says := ""
	for _, r := range j.reports() {
		if !conflict && otherCopy(r) != "" {
			says, conflict = otherCopy(r), r.Tiering.Conflict != ""
		}
	}
	if says != "" {
		j.say(Warning, "tiered storage", placement.TakeOverRemedy, "%s", says)
	}
	return conflict
}

// unreadableObjects reports the objects that may be whole, so its remedy gives up no record.
func (j *checker) unreadableObjects() {
	for id, r := range j.reports() {
		for _, why := range r.Tiering.Unreadable {
			j.say(Bad, "remote segment", "make the object readable again; its records need not be lost", "node %d: %s", id, why)
		}
	}
}

const sparedRemedy = "unless another copy of this cluster needs it, delete it from the store, or move it out of tiered/ to keep it; " +
	"the name of an encrypted object ends in .enc"

func (j *checker) sparedObjects() {
	for id, r := range j.reports() {
		for _, why := range r.Tiering.Spared {
			j.say(Warning, "spared object", sparedRemedy, "node %d: %s", id, why)
		}
	}
}

// remoteDamage lists the missing or damaged objects that a node's readers and its scrub have met.
func remoteDamage(r *placement.Report) []string { return slices.Concat(r.RemoteDamage, r.Tiering.Lost) }

func (j *checker) remedyForSpace() string {
	for _, r := range j.reports() {
		if r.Tiering.InUse {
			return spaceRemedy + tieredSpaceRemedy
		}
	}
	return spaceRemedy
}

package schemasync

// The position of a hosted registry is its highest ID, and a large one is only asked for the next IDs. So Await does not see every new
// schema. With the position at 10:
//
//	new IDs    a small registry    a large one
//	11, 40     in time             in time
//	40         in time             late
//	7          late                late
//
// A late schema is found at a refresh, and consumers may have met its records before. That cannot be undone, but it is said.

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
)

// lateShown is how long a late schema is named.
const lateShown = time.Hour

// lateness finds the schemas that may have been copied after their first records.
type lateness struct {
	copied map[schema.ID]bool   // nil before the first copy of this task
	found  map[string]time.Time // by the name of a version
}

// note takes a content that has just been copied, and the state before that.
func (l *lateness) note(c *content, before mirror.SchemaState, now time.Time) {
	if !c.hosted {
		return
	}
	if l.copied == nil || before.Origin != c.Origin {
		*l = lateness{found: map[string]time.Time{}}
	}
	position := before.Position
	isProbed := func(v schema.Version) bool { return position < int64(v.ID) && int64(v.ID) <= position+probedIDs }
	skipped := c.probed && !slices.ContainsFunc(c.Versions, isProbed)
	for _, v := range c.Versions {
		above := int64(v.ID) > position
		late := above && skipped || !above && l.copied != nil && !l.copied[v.ID]
		if late && before.Origin == c.Origin && position > 0 && len(l.found) < mostSkipped {
			l.found[versionName(v)] = now
		}
	}
	if l.copied == nil {
		l.copied = map[schema.ID]bool{}
	}
	for _, v := range c.Versions {
		l.copied[v.ID] = true
	}
	maps.DeleteFunc(l.found, func(_ string, at time.Time) bool { return now.Sub(at) > lateShown })
	for name := range l.found {
		c.omitted.add(omitLate, name)
	}
}

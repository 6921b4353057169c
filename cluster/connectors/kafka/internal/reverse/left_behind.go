package reverse

// The way back copies no offset of a topic that is still mirrored, of a group that is not selected, or of an application or a sink of this
// cluster. The group of that name in the other cluster may be a consumer that has never moved, which would then skip records. So those
// offsets are only named.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// LeftBehind returns a warning for each group that is further here than in the other cluster with offsets that are not copied back.
// reversed has the topics whose way back ends.
func LeftBehind(ctx context.Context, env *site.Env, reversed []mirror.Topic) (warnings []string) {
	isMirrored := map[string]bool{} // it has only the topics that matter
	for _, t := range env.Target.Logs.Topics() {
		if t.Mirrored() {
			isMirrored[t.Name] = true
		}
	}
	for _, t := range reversed {
		isMirrored[t.Name] = false
	}
	names, err := env.Target.Groups.List(ctx)
	if err != nil {
		return []string{fmt.Sprintf("the groups cannot be read, so some may repeat records in the other cluster: %v", err)}
	}
	var onlyHere []string
	for some := range slices.Chunk(names, groupsAtOnce) {
		var groups []mirror.Group
		var asked []*returning
		for _, g := range env.Target.Groups.Describe(ctx, some) {
			g.Offsets = slices.DeleteFunc(g.Offsets, func(o mirror.GroupOffset) bool {
				mirrored, matters := isMirrored[o.Topic]
				goesBack := !mirrored && !g.Reserved && env.HasGroup(g.Name)
				return !matters || goesBack || o.Copied
			})
			if g.Err != nil {
				warnings = append(warnings, fmt.Sprintf("group %q cannot be read, so it may repeat records in the other cluster: %v", g.Name, g.Err))
			} else if len(g.Offsets) > 0 {
				groups, asked = append(groups, g), append(asked, &returning{name: g.Name, share: g.Share})
			}
		}
		for i, there := range fetchOffsets(ctx, env.Source, asked) {
			switch g, topics := groups[i], furtherHere(groups[i], there); {
			case len(topics) == 0:
			case g.Reserved && there.err == nil && len(there.offsets) == 0:
				onlyHere = append(onlyHere, fmt.Sprintf("%q", g.Name))
			default:
				warnings = append(warnings, leftBehindWarning(g, env.HasGroup(g.Name), topics))
			}
		}
	}
	if warnings = few(warnings); len(onlyHere) > 0 { // most of them have never run there, so they share a line
		warnings = append(warnings, fmt.Sprintf("the groups of applications and sinks here have no offsets in the other cluster, and get "+
			"none: %s. Before you start one there, reset it to the time of the last record that it has read here",
			strings.Join(few(onlyHere), ", ")))
	}
	return warnings
}

// furtherHere returns the topics in which a group is, or may be, further here.
func furtherHere(g mirror.Group, there fetchedOffsets) []string {
	topics := map[string]bool{}
	for _, here := range g.Offsets {
		if here.Offset > there.offsets[partitionName{here.Topic, here.Partition}].offset {
			topics[here.Topic] = true
		}
	}
	return few(slices.Collect(maps.Keys(topics)))
}

func leftBehindWarning(g mirror.Group, selected bool, topics []string) string {
	// Offsets may be shifted in a reversed topic, but never in a mirrored one.
	why, which := "those topics are not promoted", "the offsets that `millstream group lag "+g.Name+"` shows here"
	if g.Reserved {
		why, which = "it belongs to an application or a sink here", "the time of the last record that it has read here"
	} else if !selected {
		why, which = "the mirror does not select it", "the time of the last record that it has read here"
	}
	return fmt.Sprintf("the offsets of group %q in %s are not copied back, because %s. In the other cluster it would repeat what it has "+
		"read here: before you start it there, reset it to %s, as with `kafka-consumer-groups.sh --reset-offsets`",
		g.Name, strings.Join(topics, ", "), why, which)
}

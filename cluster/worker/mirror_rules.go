package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

func (d *defined) isMirror() bool { return d != nil && mirror.IsPlugin(d.Plugin) }

// ofRecords reports whether a common setting is about the way of records through the runner, which those of a mirror do not take.
func ofRecords(key string) bool {
	return key == keyTolerance || key == keyDeadLetters || key == transform.RekeyedKey ||
		key == transform.OptionalKey || key == transform.UnmaskedKey ||
		hasAnyPrefix(key, keyKeyConverter, keyValueConverter, "transforms", "predicates", "topic.creation.")
}

// offered leaves out the settings that a plugin cannot have.
func offered(p *connect.Plugin, keys []connect.Key) []connect.Key {
	return slices.DeleteFunc(keys, func(k connect.Key) bool { return mirror.IsPlugin(p.Name) && ofRecords(k.Name) })
}

// refuseMirrorOffsets keeps users from erasing what a mirror has recorded. An edit could not move it anyway.
func refuseMirrorOffsets(d *defined) error {
	if !d.isMirror() {
		return nil
	}
	return fault.New(fault.InvalidRequest, "the offsets of mirror %s cannot be changed: it continues at the end of each partition, and "+
		"they record what it has missed, and its way back", d.name).WithHint("to copy a topic anew, delete it here")
}

// topicsByMirror returns the topics that mirrors have created, ascending by name.
func topicsByMirror(t *placement.Table) map[string][]mirror.Topic {
	all := map[string][]mirror.Topic{}
	for _, topic := range t.Topics {
		if m := topic.Mirror; m != nil && m.Mirror != placement.StreamRestore {
			all[m.Mirror] = append(all[m.Mirror], runner.MirrorTopic(topic))
		}
	}
	for _, topics := range all {
		slices.SortFunc(topics, func(a, b mirror.Topic) int { return strings.Compare(a.Name, b.Name) })
	}
	return all
}

// unfinished counts the topics that still need their mirror.
func unfinished(topics []mirror.Topic) (readOnly, reversed int) {
	for _, t := range topics {
		if t.Promotion == nil {
			readOnly++
		} else if t.Promotion.Reverse {
			reversed++
		}
	}
	return readOnly, reversed
}

func needsItsMirror(topics []mirror.Topic) bool {
	readOnly, reversed := unfinished(topics)
	return readOnly+reversed > 0
}

// admitBesideMirrors checks a new connector, or the dry run of a mirror. A mirror is rejected until all nodes know its kind.
func (a requester) admitBesideMirrors(name, plugin string) error {
	isMirror := mirror.IsPlugin(plugin)
	for _, m := range a.w.knownMirrors() {
		if m.name != name {
			continue
		}
		// A mirror gets the topics of an earlier one of its name, and any connector gets its source offsets.
		revealsTopics := isMirror && !a.sees(m.defined) && len(a.hiddenTopics(m)) > 0
		takesOffsets := plugin != m.Plugin && needsItsMirror(m.topics)
		if revealsTopics || takesOffsets {
			return fault.New(fault.TopicAlreadyExists, "the topics of a mirror named %s exist", name).WithHint("choose another name")
		}
	}
	if isMirror {
		return cmp.Or(knowMirror(a.w.ports.Port.Table(), plugin), a.w.refuseStaleOffsets(name))
	}
	return nil
}

// knowMirror returns nil for a plugin that is no mirror.
func knowMirror(t *placement.Table, plugin string) error {
	switch plugin {
	case mirror.Plugin:
		return meta.KnowMirrors(t)
	case mirror.NATSPlugin:
		return meta.KnowStreamCopies(t)
	}
	return nil
}

// pluginOf returns the plugin that has created a mirror's topics.
func pluginOf(topics []mirror.Topic) string {
	if slices.ContainsFunc(topics, func(t mirror.Topic) bool { return t.Mirrored() && t.Origin.Cluster == mirror.FromJetStream }) {
		return mirror.NATSPlugin
	}
	return mirror.Plugin
}

// refuseStaleOffsets keeps a new mirror from source offsets that have no copy left to continue. They would make it count as finished, count
// losses from another source's log starts, and remove the ACLs and quotas that the earlier mirror has created.
func (w *Worker) refuseStaleOffsets(name string) error {
	t, offsets := w.ports.Port.Table(), runner.PositionsTopic(name)
	if _, left := t.Topic(offsets); !left || w.catalog().byName[name] != nil || needsItsMirror(topicsByMirror(t)[name]) {
		return nil
	}
	return fault.New(fault.TopicAlreadyExists, "an earlier connector named %s has left its offsets, and no copy to continue", name).
		WithHint("run `millstream topic delete %s`, or choose another name", offsets)
}

// leftByMirror says what the deletion of a mirror leaves behind, and whether its offsets must stay.
func (w *Worker) leftByMirror(ctx context.Context, d *defined) (warnings []string, keepOffsets bool) {
	topics := topicsByMirror(w.ports.Port.Table())[d.name]
	readOnly, reversed := unfinished(topics)
	if readOnly > 0 {
		warnings = append(warnings, fmt.Sprintf("its topics (%d) and the schemas that it has copied stay read-only: `millstream mirror promote "+
			"%s --force` makes them writable, and adding the mirror again under its name continues the copy", readOnly, d.name))
	} else if w.locksRegistry(ctx, d) {
		warnings = append(warnings, fmt.Sprintf("the schema registry stays read-only until `millstream schema adopt`, "+
			"or until a mirror named %s is promoted", d.name))
	}
	if reversed > 0 {
		warnings = append(warnings, fmt.Sprintf("its reversed topics (%d) are no longer copied back to the source, "+
			"until the mirror is added again under its name", reversed))
	}
	if readOnly+reversed > 0 {
		return warnings, true
	}
	return append(warnings, w.lastLosses(ctx, d, topics)...), false
}

// locksRegistry is false if the registry cannot be read. It rejects a change with the same remedy anyway.
func (w *Worker) locksRegistry(ctx context.Context, d *defined) bool {
	ctx, cancel := context.WithTimeout(ctx, storedTimeout)
	defer cancel()
	attempt := w.bare(d)
	attempt.Schemas = w.schemaAccess(d.owner, d.ID)
	state, err := runner.MirrorCluster(attempt).(mirror.Provider).MirrorTarget().Schemas.State(ctx)
	return err == nil && state.Mirror != "" && !state.Released
}

// hideTopicsOf takes the topics of a mirror that the caller may not describe out of texts.
func (a requester) hideTopicsOf(d *defined, texts []string) {
	hidden := a.hiddenTopics(knownMirror{defined: d, topics: topicsByMirror(a.w.ports.Port.Table())[d.name]})
	for i, text := range texts {
		texts[i] = mirrorstatus.Hide(text, hidden)
	}
}

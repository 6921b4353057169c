package worker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

func (d *defined) isMirror() bool { return d != nil && d.Plugin == mirror.Plugin }

// ofRecords reports whether a common setting is about the way of records through the runner, which those of a mirror do not take.
func ofRecords(key string) bool {
	return key == keyTolerance || key == keyDeadLetters ||
		hasAnyPrefix(key, keyKeyConverter, keyValueConverter, "transforms", "predicates", "topic.creation.")
}

// offered leaves out the settings that a plugin cannot have.
func offered(p *connect.Plugin, keys []connect.Key) []connect.Key {
	return slices.DeleteFunc(keys, func(k connect.Key) bool { return p.Name == mirror.Plugin && ofRecords(k.Name) })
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
		if m := topic.Mirror; m != nil {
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

// admitBesideMirrors checks a new connector, or the dry run of a mirror. A mirror waits until all nodes know mirrors. It gets the topics
// of an earlier one of its name, so the caller must know them already. No other connector may get the offsets that they still need.
func (a requester) admitBesideMirrors(name string, isMirror bool) error {
	for _, m := range a.w.knownMirrors() {
		unknownTopics := !a.sees(m.defined) && len(a.hiddenTopics(m)) > 0
		if m.name == name && (isMirror && unknownTopics || !isMirror && needsItsMirror(m.topics)) {
			return fault.New(fault.TopicAlreadyExists, "the topics of a mirror named %s exist", name).WithHint("choose another name")
		}
	}
	if isMirror {
		return meta.KnowMirrors(a.w.ports.Port.Table())
	}
	return nil
}

// leftByMirror says what the deletion of a mirror leaves behind. If it says anything, the offsets must stay.
func leftByMirror(t *placement.Table, d *defined) (warnings []string) {
	if !d.isMirror() {
		return nil
	}
	readOnly, reversed := unfinished(topicsByMirror(t)[d.name])
	if readOnly > 0 {
		warnings = append(warnings, fmt.Sprintf("its topics (%d) and the schemas that it has copied stay read-only: `millstream mirror promote "+
			"%s --force` makes them writable, and adding the mirror again under its name continues the copy", readOnly, d.name))
	}
	if reversed > 0 {
		warnings = append(warnings, fmt.Sprintf("its reversed topics (%d) are no longer copied back to the source, "+
			"until the mirror is added again under its name", reversed))
	}
	return warnings
}

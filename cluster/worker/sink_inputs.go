package worker

// A deleted topic takes its unread records and the sink's offsets with it. So the sink's definition remembers which topic it has read
// under each name, and the status warns of another one until an hour after the sink has begun to read that.

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
)

const (
	recreationWarningTime = time.Hour
	// maxInputBytes leaves most of a definition to stored.Copied. An input takes its name and up to inputOverhead.
	maxInputBytes = 16 << 10
	inputOverhead = 48
)

// input is a topic that a sink has opened.
type input struct {
	Digest    uint32 `json:"digest"`              // see topicDigest
	Recreated int64  `json:"recreated,omitempty"` // when the sink found it in place of an earlier one, in Unix seconds
}

// inputRecorder returns runner.Attempt.Reading.
func (w *Worker) inputRecorder(d *defined, slot *slot) func(context.Context, []*placement.Topic) bool {
	return w.topicRecorder(d, slot, func(c *catalog, topics []*placement.Topic) *defined {
		was := c.byName[d.name]
		if was == nil || was.ID != d.ID || was.Deleting {
			return nil
		}
		names := slices.Collect(maps.Keys(was.Inputs))
		for _, t := range topics {
			names = append(names, t.Name)
		}
		next := was.withInputs(w.ports.Port.Table(), w.subscribed(was, names), topics, w.ports.Now())
		if maps.Equal(next.Inputs, was.Inputs) {
			return nil
		}
		return next
	})
}

// withInputs returns a copy with more topics, and only with the subscribed ones, whose names are sorted. It forgets deleted topics if new
// ones need their room, unless the status has to name them.
func (d *defined) withInputs(metadata *placement.Table, subscribed []string, topics []*placement.Topic, now time.Time) *defined {
	next := *d
	next.Inputs = map[string]input{}
	for _, name := range subscribed {
		if in, known := d.Inputs[name]; known {
			next.Inputs[name] = in
		}
	}
	var added []*placement.Topic
	needed := 0
	for _, t := range topics {
		_, selected := slices.BinarySearch(subscribed, t.Name)
		switch was, known := next.Inputs[t.Name]; {
		case !selected || metadata.ByID[t.ID] == nil || was.Digest == topicDigest(t):
		case d.lostInput(metadata, t.Name):
			next.Inputs[t.Name] = input{topicDigest(t), now.Unix()}
		case known:
			next.Inputs[t.Name] = input{Digest: topicDigest(t)}
		case d.Copied[t.Name] == 0:
			added, needed = append(added, t), needed+len(t.Name)+inputOverhead
		}
	}
	if needed > max(next.inputRoom(), 0) && !d.warnsOfDeletedInputs() {
		maps.DeleteFunc(next.Inputs, func(name string, _ input) bool { return metadata.Topics[name] == nil })
	}
	for room := next.inputRoom(); room > 0 && len(added) > 0; added = added[1:] {
		next.Inputs[added[0].Name] = input{Digest: topicDigest(added[0])}
		room -= len(added[0].Name) + inputOverhead
	}
	return &next
}

// inputRoom returns the bytes that are left for inputs. The last one may exceed them.
func (s stored) inputRoom() int {
	size := 0
	for name := range s.Inputs {
		size += len(name) + inputOverhead
	}
	s.Inputs = nil
	body, _ := json.Marshal(s) // it was read from JSON
	return min(maxInputBytes, maxRoutedBytes-len(body)) - size
}

// warnOfUntracked does not degrade the sink, since nothing has happened to its records.
func (w *Worker) warnOfUntracked(metadata *placement.Table, d *defined, s *report.Status) {
	untracked := func(name string) bool {
		return metadata.Topics[name] != nil && d.Inputs[name].Digest == 0 && d.Copied[name] == 0
	}
	if d.Way == waySink && d.inputRoom() <= 0 && slices.ContainsFunc(w.sinkTopics(d), untracked) {
		s.Warnings = append(s.Warnings, "it reads too many topics to track them all, so one may be deleted or created again without a "+
			"warning, which loses its unread records: divide them among several connectors")
	}
}

// lostInput reports whether another topic has the name of an input. Copied and restored topics have their own warnings.
func (d *defined) lostInput(metadata *placement.Table, name string) bool {
	t, was := metadata.Topics[name], d.Inputs[name].Digest
	if t == nil || was == 0 || was == topicDigest(t) || t.Restoring || d.recreated(metadata, name) {
		return false
	}
	return !slices.ContainsFunc(meta.LossesOf(metadata, t.ID), func(l meta.Loss) bool { return l.Cause == meta.LostByRestore })
}

// inputWarning returns "" if no input was created again.
func (w *Worker) inputWarning(metadata *placement.Table, d *defined) string {
	var topics []string
	for name, in := range d.Inputs {
		if d.lostInput(metadata, name) || in.Recreated != 0 && w.ports.Now().Sub(time.Unix(in.Recreated, 0)) < recreationWarningTime {
			topics = append(topics, name)
		}
	}
	if topics = w.subscribed(d, topics); len(topics) == 0 {
		return ""
	}
	return fmt.Sprintf("topic %s was deleted and created again, so any records that the sink had not read by then are lost: if the target "+
		"lacks some, write them again. This warning ends an hour after the sink has begun to read the new topic", strings.Join(topics, ", "))
}

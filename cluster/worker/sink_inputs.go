package worker

// A deleted topic takes its unread records and the sink's offsets with it. So the sink's definition remembers which topic it has read
// under each name, and the status warns of another one until an hour after the sink has begun to read that.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
		return was.withInputs(w.ports.Port.Table(), topics, w.ports.Now())
	})
}

// withInputs returns nil if nothing changes. Deleted topics are forgotten when there is no room for a new one.
func (d *defined) withInputs(metadata *placement.Table, topics []*placement.Topic, now time.Time) *defined {
	next := *d
	next.Inputs = map[string]input{}
	maps.Copy(next.Inputs, d.Inputs)
	for _, t := range topics {
		was, known := next.Inputs[t.Name]
		if metadata.ByID[t.ID] == nil || was.Digest == topicDigest(t) {
			continue
		}
		if !known && !next.hasRoomForInputs() {
			maps.DeleteFunc(next.Inputs, func(name string, _ input) bool { return metadata.Topics[name] == nil })
		}
		if d.lostInput(metadata, t.Name) {
			next.Inputs[t.Name] = input{topicDigest(t), now.Unix()}
		} else if known || next.hasRoomForInputs() {
			next.Inputs[t.Name] = input{Digest: topicDigest(t)}
		}
	}
	if maps.Equal(next.Inputs, d.Inputs) {
		return nil
	}
	return &next
}

func (s stored) hasRoomForInputs() bool {
	size := 0
	for name := range s.Inputs {
		size += len(name) + inputOverhead
	}
	return size < maxInputBytes && s.hasRoomForRoutes()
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

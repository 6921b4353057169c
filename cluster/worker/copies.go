package worker

// Deleting a topic writes no tombstones. If a sink has copied the keys 1 and 2, and a new topic with the same name has only 2, the target
// keeps 1 for good. The sink's offsets go with the topic, so its definition remembers which topic it has copied under each name.

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
)

// appendingSinks delete nothing in their targets. Any other sink may keep a copy by key.
var appendingSinks = []string{"file-sink", "s3-sink", "influxdb-sink", "graphite-sink"}

// topicDigest is never 0.
func topicDigest(t *placement.Topic) uint32 { return crc32.ChecksumIEEE([]byte(t.ID.String())) | 1 }

// copyRecorder returns runner.Attempt.Copied.
func (w *Worker) copyRecorder(d *defined, slot *slot) func(context.Context, []*placement.Topic) bool {
	if slices.Contains(appendingSinks, d.Plugin) {
		return nil
	}
	return func(ctx context.Context, topics []*placement.Topic) bool {
		if w.ports.Now().UnixMilli() < slot.routeRetryMs.Load() {
			return false
		}
		if w.catalog().withCopies(d, topics) == nil {
			return true
		}
		ctx, cancel := w.request(ctx, briefTimeout)
		defer cancel()
		err := w.store(ctx, func(c *catalog) (*defined, error) { return c.withCopies(d, topics), nil })
		if err != nil {
			w.ports.Logger.Warn("topics of a sink are not stored; it tries again", "connector", d.name, "err", err)
			slot.routeRetryMs.Store(w.ports.Now().Add(routeBackoff).UnixMilli())
		}
		return err == nil
	}
}

// withCopies returns the definition of a sink with more topics, or nil if none is added.
func (c *catalog) withCopies(of *defined, topics []*placement.Topic) *defined {
	was := c.byName[of.name]
	if was == nil || was.ID != of.ID || was.Deleting {
		return nil
	}
	next := *was
	next.Copied = map[string]uint32{}
	maps.Copy(next.Copied, was.Copied)
	for _, t := range topics {
		if next.Copied[t.Name] == 0 && next.hasRoomForRoutes() {
			next.Copied[t.Name] = topicDigest(t)
		}
	}
	if len(next.Copied) == len(was.Copied) {
		return nil
	}
	return &next
}

// forgetCopies ends the warnings about the topics that pass a test.
func (w *Worker) forgetCopies(ctx context.Context, of *defined, test func(topic string) bool) error {
	if len(of.Copied) == 0 {
		return nil
	}
	return w.store(ctx, func(c *catalog) (*defined, error) {
		was := c.byName[of.name]
		if was == nil || was.ID != of.ID {
			return nil, nil
		}
		next := *was
		next.Copied = maps.Clone(was.Copied)
		maps.DeleteFunc(next.Copied, func(topic string, _ uint32) bool { return test(topic) })
		return &next, nil
	})
}

// recreated reports whether a sink has copied an earlier topic with a name.
func (d *defined) recreated(metadata *placement.Table, topic string) bool {
	t := metadata.Topics[topic]
	return t != nil && d.Copied[topic] != 0 && d.Copied[topic] != topicDigest(t)
}

func (w *Worker) warnOfCopies(metadata *placement.Table, d *defined, s *report.Status) {
	warn := func(text string) { s.Warnings, s.Degraded.Warnings = append(s.Warnings, text), s.Degraded.Warnings+1 }
	if len(d.Copied) > 0 && !d.hasRoomForRoutes() {
		warn("it has copied too many topics to notice if further ones are created again: divide them among new connectors")
	}
	intact := func(topic string) bool { return !d.recreated(metadata, topic) }
	if len(slices.DeleteFunc(slices.Collect(maps.Keys(d.Copied)), intact)) == 0 { // sinkTopics parses the settings
		return
	}
	if topics := slices.DeleteFunc(w.sinkTopics(d), intact); len(topics) > 0 {
		warn(fmt.Sprintf("topic %s was created again or restored, so the target may keep rows that nothing will delete: run `millstream "+
			"connect stop %s`, empty that copy, and run `millstream connect offsets %[2]s --reset --yes` and `millstream connect resume %[2]s`. "+
			"The sink then delivers all its topics again. A reset without emptying, or setting an offset of that topic, accepts those rows",
			strings.Join(topics, ", "), d.name))
	}
}

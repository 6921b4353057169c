package worker

// Deleting a topic writes no tombstones. If a sink has copied the keys 1 and 2, and a new topic with the same name has only 2, the target
// keeps 1 for good. The sink's offsets go with the topic, so its definition remembers which topic it has copied under each name.

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// appendingSinks delete nothing in their targets. Any other sink may keep a copy by key.
var appendingSinks = []string{"file-sink", "s3-sink", "influxdb-sink", "graphite-sink"}

// onlyAppends reports whether a sink deletes nothing with its settings. An Iceberg table that was upserted stops at mode=append.
func (s *setup) onlyAppends() bool {
	return slices.Contains(appendingSinks, s.plugin.Name) || s.plugin.Name == iceberg.SinkName && s.config["mode"] == "append"
}

// topicDigest is never 0.
func topicDigest(t *placement.Topic) uint32 { return crc32.ChecksumIEEE([]byte(t.ID.String())) | 1 }

// copyRecorder returns runner.Attempt.Copied.
func (w *Worker) copyRecorder(d *defined, s *setup, slot *slot) func(context.Context, []*placement.Topic) bool {
	if s.onlyAppends() {
		return nil
	}
	return w.topicRecorder(d, slot, func(c *catalog, topics []*placement.Topic) *defined { return c.withCopies(d, topics) })
}

// topicRecorder returns a function that stores the result of with, unless that is nil, and reports whether it has succeeded.
func (w *Worker) topicRecorder(d *defined, slot *slot, with func(*catalog, []*placement.Topic) *defined,
) func(context.Context, []*placement.Topic) bool {
	return func(ctx context.Context, topics []*placement.Topic) bool {
		if w.ports.Now().UnixMilli() < slot.routeRetryMs.Load() {
			return false
		}
		if with(w.catalog(), topics) == nil {
			return true
		}
		ctx, cancel := w.request(ctx, briefTimeout)
		defer cancel()
		err := w.store(ctx, func(c *catalog) (*defined, error) { return with(c, topics), nil })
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
	next.Copied, next.Inputs = map[string]uint32{}, maps.Clone(was.Inputs)
	maps.Copy(next.Copied, was.Copied)
	for _, t := range topics {
		if next.Copied[t.Name] == 0 && next.hasRoomForRoutes() {
			next.Copied[t.Name] = topicDigest(t)
			if next.Inputs[t.Name] == (input{Digest: topicDigest(t)}) { // it would only take room
				delete(next.Inputs, t.Name)
			}
		}
	}
	if len(next.Copied) == len(was.Copied) {
		return nil
	}
	return &next
}

// subscribed returns, sorted, those of some topics that a sink's settings select. They need not exist. It changes topics.
func (w *Worker) subscribed(d *defined, topics []string) []string {
	plugin, linked := w.plugin(d.Plugin)
	if len(topics) == 0 || !linked {
		return nil
	}
	s := w.prepare(plugin, d.Config, w.formats)
	slices.Sort(topics)
	return slices.DeleteFunc(topics, func(t string) bool {
		return !slices.Contains(s.topics, t) && (s.pattern == nil || !s.pattern.MatchString(t))
	})
}

// adoptSinks runs in Worker.follow. Release 0.3.0 has not noted what its sinks have copied, so mayHaveDeletes decides.
func (w *Worker) adoptSinks() {
	var sinks []*defined
	for _, d := range w.catalog().byName {
		if d.Way != waySink || d.Tracked || d.changeable() != nil || slices.Contains(appendingSinks, d.Plugin) {
			continue
		}
		if _, linked := w.plugin(d.Plugin); linked {
			sinks = append(sinks, d)
		}
	}
	if len(sinks) == 0 || w.adopting.Swap(true) {
		return
	}
	metadata := w.ports.Port.Table()
	w.follower.Go(func() {
		defer w.adopting.Store(false)
		for _, d := range sinks {
			if err := w.adoptSink(metadata, d); err != nil && w.ctx.Err() == nil {
				w.ports.Logger.Warn("topics of a sink are not stored; it tries again", "connector", d.name, "err", err)
				select { // a rejected change may itself bring a new table
				case <-time.After(routeBackoff):
				case <-w.ctx.Done():
				}
			}
		}
	})
}

func (w *Worker) adoptSink(metadata *placement.Table, d *defined) error {
	var topics []*placement.Topic
	deadLetters := cmp.Or(d.Config[keyDeadLetters], runner.DeadLetterTopic(d.name))
	for _, name := range w.subscribed(d, slices.Collect(maps.Keys(metadata.Topics))) {
		t := metadata.Topics[name]
		if !t.Internal && name != deadLetters && w.mayHaveDeletes(t) && w.ports.Allows(d.owner, access.Read, topicNamed(name)) == nil {
			topics = append(topics, t)
		}
	}
	return w.store(w.ctx, func(c *catalog) (*defined, error) {
		was := c.byName[d.name]
		if was == nil || was.ID != d.ID || was.Tracked || was.Deleting {
			return nil, nil
		}
		next := *cmp.Or(c.withCopies(d, topics), was)
		next.Tracked = true
		return &next, nil
	})
}

// mayHaveDeletes reports whether a topic is compacted, or may get a connector's change events.
func (w *Worker) mayHaveDeletes(t *placement.Topic) bool {
	return w.mayBeCaptured(t.Name) || t.Config.Compact || debeziumTopic.MatchString(t.Name)
}

// mayBeCaptured goes by the settings of the cluster's connectors. Transforms may choose any topic.
func (w *Worker) mayBeCaptured(topic string) bool {
	for _, d := range w.catalog().byName {
		captures := w.capturesChanges(d) || capturestate.Flushes(d.Plugin) && d.Plugin != "sql-source" // this node may lack the plugin
		if captures && (d.Config["transforms"] != "" || d.namesTopic(topic)) {
			return true
		}
	}
	return false
}

// debeziumTopic matches PREFIX.SCHEMA.TABLE, but not logs.2026.12.
var debeziumTopic = regexp.MustCompile(`.(\.[A-Za-z_][^.]*){2}$`)

// namesTopic reports whether the settings of change data capture allow for a topic, before any transforms.
func (d *defined) namesTopic(topic string) bool {
	prefix := cmp.Or(d.Config["topic.prefix"], d.Config["database.server.name"], d.Config["database"])
	if prefix == "" || strings.Contains(prefix, "${") {
		return capturestate.MayWrite(d.Plugin, d.Config, topic)
	}
	return strings.HasPrefix(topic, change.Topic(prefix)+".")
}

// forgetTopics ends the warnings about a sink's deleted topics, and about the routes that a source had no room for.
func (w *Worker) forgetTopics(ctx context.Context, of *defined) error {
	if len(of.Unrouted) == 0 {
		return w.forgetCopies(ctx, of, func(topic string) bool { return w.ports.Port.Table().Topics[topic] == nil })
	}
	return w.store(ctx, func(c *catalog) (*defined, error) {
		was := c.byName[of.name]
		if was == nil || was.ID != of.ID {
			return nil, nil
		}
		next := *was
		next.Unrouted = nil
		return &next, nil
	})
}

// forgetCopies ends the warnings about the topics that pass a test.
func (w *Worker) forgetCopies(ctx context.Context, of *defined, test func(topic string) bool) error {
	if len(of.Copied) == 0 && len(of.Inputs) == 0 {
		return nil
	}
	return w.store(ctx, func(c *catalog) (*defined, error) {
		was := c.byName[of.name]
		if was == nil || was.ID != of.ID {
			return nil, nil
		}
		next := *was
		next.Copied, next.Inputs = maps.Clone(was.Copied), maps.Clone(was.Inputs)
		maps.DeleteFunc(next.Inputs, func(topic string, _ input) bool { return test(topic) })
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
	if text := w.inputWarning(metadata, d); text != "" {
		warn(text)
	}
	var topics, deleted []string
	for topic := range d.Copied {
		if metadata.Topics[topic] == nil {
			deleted = append(deleted, topic)
		} else if d.recreated(metadata, topic) {
			topics = append(topics, topic)
		}
	}
	if deleted = w.subscribed(d, deleted); len(deleted) > 0 {
		warn(fmt.Sprintf("topic %s was deleted, and the target keeps its rows: empty that copy or accept them, and then remove the topic from "+
			"the sink's settings, or send PUT /connectors/%s/topics/reset", strings.Join(deleted, ", "), d.name))
	}
	if topics = w.subscribed(d, topics); len(topics) > 0 {
		warn(fmt.Sprintf("topic %s was created again or restored, so the target may keep rows that nothing will delete: %s. "+
			"A reset without emptying, or setting an offset of that topic, accepts those rows",
			strings.Join(topics, ", "), runner.RebuildAdvice(d.Plugin, d.name, topics...)))
	}
}

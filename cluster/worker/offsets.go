package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The JSON fields of offsets. Those of a sink are Kafka Connect's.
const (
	fieldTopic     = "kafka_topic"
	fieldPartition = "kafka_partition"
	fieldOffset    = "kafka_offset"
	fieldWhere     = "where"
	fieldAt        = "at"
	fieldNote      = "note"
)

// bare returns what the offset calls need. It uses neither the plugin nor its secrets.
func (w *Worker) bare(d *defined) runner.Attempt {
	p, linked := w.plugin(d.Plugin)
	if !linked {
		p.Name = d.Plugin
		if d.Way == waySink {
			p.Sink = func(connect.Task) connect.Sink { return nil }
		}
	}
	t := connect.Task{Connector: d.name, Count: d.Tasks, Logger: w.logger(&setup{name: d.name}), Now: w.ports.Now}
	return runner.Attempt{Port: w.ports.Port, Plugin: p, Task: t}
}

// Offsets implements API.
func (w *Worker) Offsets(ctx context.Context, who caller.Who, name string) (report.Offsets, error) {
	all := report.Offsets{Offsets: []report.Offset{}}
	_, d, err := w.look(ctx, who, name)
	if err != nil || d.Way == wayWebhook {
		return all, err
	}
	ctx, cancel := w.request(ctx, requestTime)
	defer cancel()
	at, err := runner.ReadPositions(ctx, w.bare(d))
	for _, p := range at.Sink {
		all.Offsets = append(all.Offsets, report.Offset{
			Partition: map[string]any{fieldTopic: p.Topic, fieldPartition: int64(p.Number)}, Offset: map[string]any{fieldOffset: int64(p.Offset)},
		})
	}
	for _, p := range at.Source {
		offset := map[string]any{fieldAt: fmt.Sprintf("%d.%d.%d", p.At[0], p.At[1], p.At[2])}
		if p.Note != "" {
			offset[fieldNote] = p.Note
		}
		all.Offsets = append(all.Offsets, report.Offset{Partition: map[string]any{fieldWhere: p.Where}, Offset: offset})
	}
	return all, w.clientError(err)
}

// AlterOffsets implements API.
func (w *Worker) AlterOffsets(ctx context.Context, who caller.Who, name string, o report.Offsets) (string, error) {
	return w.whileStopped(ctx, who, name, "alter connector offsets", func(ctx context.Context, d *defined) (string, error) {
		to, err := readOffsets(o.Offsets, d.Way)
		if err != nil {
			return "", fault.New(fault.InvalidRequest, "%w", err).WithHint("write them as they are shown")
		}
		remark, err := w.checkEdits(ctx, d, to.Source)
		if err != nil {
			return "", err
		}
		remark += w.keptRowsRemark(ctx, d, func(p connect.Partition) bool {
			return slices.ContainsFunc(to.Sink, func(to connect.Place) bool { return to.Partition == p && to.Offset <= 0 })
		})
		message := w.alteredMessage(ctx, d, to.Sink)
		if err := runner.AlterPositions(ctx, w.bare(d), to); err != nil {
			return "", err
		}
		return message + remark, w.forgetCopies(ctx, d, func(topic string) bool {
			metadata := w.ports.Port.Table()
			isGone := metadata.Topics[topic] == nil || d.recreated(metadata, topic)
			return isGone && slices.ContainsFunc(to.Sink, func(p connect.Place) bool { return p.Topic == topic })
		})
	})
}

// alteredMessage precedes a change of offsets. It names a deletion in a partition that a sink neither reads nor has an offset in. That is
// no error: 0.3.0 has accepted it, and it ends the warning about a deleted topic.
func (w *Worker) alteredMessage(ctx context.Context, d *defined, to []connect.Place) string {
	message := "The offsets for this connector have been altered successfully"
	var topics []string
	for _, p := range to {
		if p.Offset < 0 {
			topics = append(topics, p.Topic)
		}
	}
	if len(topics) == 0 {
		return message
	}
	at, err := runner.ReadPositions(ctx, w.bare(d))
	if err != nil { // the change meets the same error
		return message
	}
	stored := map[connect.Partition]bool{}
	for _, p := range at.Sink {
		stored[p.Partition] = true
	}
	subscribed, metadata := w.subscribed(d, topics), w.ports.Port.Table()
	unknown := slices.DeleteFunc(slices.Clone(to), func(p connect.Place) bool {
		_, isSubscribed := slices.BinarySearch(subscribed, p.Topic)
		t := metadata.Topics[p.Topic]
		return p.Offset >= 0 || stored[p.Partition] || isSubscribed && t != nil && int(p.Number) < len(t.Partitions) ||
			t == nil && (d.Copied[p.Topic] != 0 || d.Inputs[p.Topic].Digest != 0)
	})
	if len(unknown) == 0 {
		return message
	}
	if len(unknown) == len(to) {
		message = "No offset was changed"
	}
	message += fmt.Sprintf("; the sink has no offset in partition %d of topic %.250q", unknown[0].Number, unknown[0].Topic)
	if len(unknown) > 1 {
		message += fmt.Sprintf(", nor in %d more", len(unknown)-1)
	}
	return message + ": check the topic's name and the partition"
}

// ResetOffsets implements API. The state in the external system is deleted first, because it would make the connector resume
// instead of start over.
func (w *Worker) ResetOffsets(ctx context.Context, who caller.Who, name string) (string, error) {
	return w.whileStopped(ctx, who, name, "reset connector offsets", func(ctx context.Context, d *defined) (string, error) {
		if err := w.recordReset(ctx, d); err != nil {
			return "", err
		}
		message := "The offsets for this connector have been reset successfully"
		if err := w.forget(ctx, d); err != nil {
			message = "The offsets for this connector have been reset, but " + err.Error()
		}
		message += w.keptRowsRemark(ctx, d, func(connect.Partition) bool { return true })
		if err := w.deletePositions(ctx, d); err != nil {
			return "", err
		}
		return message, w.forgetCopies(ctx, d, func(string) bool { return true })
	})
}

// keptRowsRemark precedes the reset of some partitions. The tasks of a sink then take its target for empty, so they cannot warn.
func (w *Worker) keptRowsRemark(ctx context.Context, d *defined, isReset func(connect.Partition) bool) string {
	if d.Way != waySink || w.prepare(w.bare(d).Plugin, d.Config, w.formats).onlyAppends() {
		return ""
	}
	at, _ := runner.ReadPositions(ctx, w.bare(d)) // the reset meets the same error
	for _, p := range at.Sink {
		if t, ok := w.ports.Port.Table().Topic(p.Topic); ok && t.Config.Compact && p.Offset > 0 && isReset(p.Partition) {
			return "; unless you empty the target, it may keep deleted rows of compacted topics such as " + p.Topic +
				", whose expired tombstones are not delivered"
		}
	}
	return ""
}

func (w *Worker) whileStopped(
	ctx context.Context, who caller.Who, name, operation string, do func(context.Context, *defined) (string, error),
) (message string, err error) {
	a, d, err := w.look(ctx, who, name)
	if err != nil {
		return "", err
	}
	if err := refuseMirrorOffsets(d); err != nil {
		return "", err
	}
	if d.Target != report.Stopped {
		return "", fault.New(fault.InvalidRequest, "connector %s has to be STOPPED before its offsets can be changed", name).
			WithHint("stop it, change them, and resume it")
	}
	ctx, cancel := w.request(ctx, 3*requestTime)
	defer cancel()
	if err = d.changeable(); err == nil {
		err = w.awaitTasksStopped(ctx, name)
	}
	if err == nil {
		message, err = do(ctx, d)
	}
	if err == nil {
		err = w.forgetSkips(ctx, d)
	}
	err = w.clientError(err)
	if a.note(operation, name, "", err); err != nil {
		return "", err
	}
	return message, nil
}

func (w *Worker) deletePositions(ctx context.Context, d *defined) error {
	if d.Way == wayWebhook {
		return nil
	}
	return runner.DeletePositions(ctx, w.bare(d))
}

// forget has the plugin delete its state in the external system. The error is worded for users.
func (w *Worker) forget(ctx context.Context, d *defined) error {
	p, linked := w.plugin(d.Plugin)
	switch {
	case !linked && d.Way == waySource:
		return fmt.Errorf("what it may have left on the other side stays there: this node does not have the plugin %s", d.Plugin)
	case p.Forget == nil:
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, trialTime)
	defer cancel()
	s := w.prepare(p, d.Config, w.formats)
	err := invalid(s.problems)
	if err == nil {
		err = guarded(func() error { return p.Forget(ctx, w.task(s, 0, d.Tasks)) })
	}
	if err != nil {
		return fmt.Errorf("what it has left on the other side stays there: %s", s.scrub.told(err))
	}
	return nil
}

func readOffsets(given []report.Offset, way string) (to runner.Positions, err error) {
	if len(given) == 0 || way == wayWebhook {
		return to, errors.New("no offsets of this connector are given")
	}
	for i, o := range given {
		if way == waySink {
			var p connect.Place
			p, err = readPlace(o)
			to.Sink = append(to.Sink, p)
		} else {
			var p connect.Position
			p, err = readPosition(o)
			to.Source = append(to.Source, p)
		}
		if err != nil {
			return to, fmt.Errorf("entry %d of the offsets: %w", i, err)
		}
	}
	return to, nil
}

func readPlace(o report.Offset) (p connect.Place, err error) {
	number, ok := whole(o.Partition[fieldPartition])
	p.Topic, _ = o.Partition[fieldTopic].(string)
	if p.Topic == "" || !ok || number > math.MaxInt32 {
		return p, fmt.Errorf("its partition needs %s and %s", fieldTopic, fieldPartition)
	}
	p.Number, p.Offset = record.Partition(number), -1
	if o.Offset == nil {
		return p, nil
	}
	offset, ok := whole(o.Offset[fieldOffset])
	p.Offset = record.Offset(offset)
	if !ok {
		return p, fmt.Errorf("its offset needs %s, a whole number from 0 on", fieldOffset)
	}
	return p, nil
}

func readPosition(o report.Offset) (p connect.Position, err error) {
	p.Where, _ = o.Partition[fieldWhere].(string)
	if p.Where == "" {
		return p, fmt.Errorf("its partition needs %s", fieldWhere)
	}
	p.Gone = o.Offset == nil
	if p.Gone {
		return p, nil
	}
	var isText bool
	p.Note, isText = o.Offset[fieldNote].(string)
	if !isText && o.Offset[fieldNote] != nil {
		return p, fmt.Errorf("its %s is no text", fieldNote)
	}
	at, _ := o.Offset[fieldAt].(string)
	if n, ok := whole(o.Offset[fieldAt]); ok {
		at = strconv.FormatInt(n, 10)
	}
	for i, part := range strings.SplitN(at, ".", len(p.At)) {
		if p.At[i], err = strconv.ParseUint(part, 10, 64); err != nil {
			return p, fmt.Errorf(`its offset needs %s, up to three numbers such as "1.2.3"`, fieldAt)
		}
	}
	return p, nil
}

// whole reads a non-negative integer, however the JSON was decoded.
func whole(v any) (int64, bool) {
	if f, ok := v.(float64); ok {
		return int64(f), f >= 0 && f <= 1<<53 && f == math.Trunc(f)
	}
	switch v.(type) {
	case string, json.Number, int, int32, int64, uint64:
		n, err := strconv.ParseInt(fmt.Sprint(v), 10, 64)
		return n, err == nil && n >= 0
	}
	return 0, false
}

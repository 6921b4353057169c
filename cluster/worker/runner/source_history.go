package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// A restore or a recovery can separate a source's offsets from its records in two ways.
//
// A topic goes back, and the offsets do not. So each task stores, before its offsets, how far it has written in each partition. If it has
// written up to 200 and the partition forks at 100, the source would never read the lost records again, and the task fails.
// A partition without a leader is compared later, at the latest before the next write to it.
//
// The offsets go back, and the external system does not. The offsets topic then has a fork after its last row. The first task to see that
// stores the time, and the source warns or waits.
//
// Deleting the offsets removes both kinds of rows. Setting them accepts the gaps; see source_losses.go.
const (
	outputPrefix = "output/" // followed by TASK/TOPIC
	rewoundKey   = "rewound"
	acceptedKey  = "accepted"
	// goneOutputTime is how long the output to a deleted topic is kept, in case the topic is restored.
	goneOutputTime = 30 * 24 * time.Hour
)

type outputKey struct {
	task  int
	topic string
}

func (k outputKey) bytes() []byte { return fmt.Appendf(nil, "%s%d/%s", outputPrefix, k.task, k.topic) }

// output is what one task has written to one topic.
type output struct {
	Ends map[uint]outputEnd `json:"ends"`           // by partition
	Gone int64              `json:"gone,omitempty"` // since when the topic has been missing, in Unix seconds

	TopicID string `json:"topic_id,omitempty"` // of the topic that has all its records; see source_topics.go

	Loss       uint64   `json:"loss,omitempty"`       // the last meta.Loss of the topic that is dealt with
	Incomplete bool     `json:"incomplete,omitempty"` // 0.3.0 may have written to partitions that Ends lacks
	Gaps       []string `json:"gaps,omitempty"`       // that were recently accepted
	GapsAt     int64    `json:"gaps_at,omitempty"`    // in Unix seconds

	checked *placement.Topic // the version of the topic that due is for
	due     map[uint]bool    // the Ends that are still to be compared with it
	changed bool             // since its row was written
	used    bool             // since the last check
}

type outputEnd struct {
	TopicID string        `json:"id"`
	Epoch   record.Epoch  `json:"epoch"` // of the leader at the last check
	Next    record.Offset `json:"next"`

	Confirmed record.Offset `json:"confirmed,omitempty"` // no earlier record has a leader epoch after Epoch
	Accepted  bool          `json:"accepted,omitempty"`  // the offsets were set since the last check
}

// sourceHistory is the state of those rows.
type sourceHistory struct {
	outputs      map[outputKey]*output
	rewoundAt    int64        // in Unix seconds; 0: never
	lastEpoch    record.Epoch // of the last row of any kind
	acceptedLoss uint64       // the last meta.Loss when the offsets were set
}

// apply ignores the rows of other kinds.
func (h *sourceHistory) apply(row origin.Row) error {
	if string(row.Key) == rewoundKey {
		if h.rewoundAt = 0; row.Value == nil {
			return nil
		}
		return json.Unmarshal(row.Value, &h.rewoundAt)
	}
	if string(row.Key) == acceptedKey {
		if h.acceptedLoss = 0; row.Value == nil {
			return nil
		}
		return json.Unmarshal(row.Value, &h.acceptedLoss)
	}
	rest, ok := strings.CutPrefix(string(row.Key), outputPrefix)
	if !ok {
		return nil
	}
	number, topic, _ := strings.Cut(rest, "/")
	task, err := strconv.ParseUint(number, 10, 31)
	key, o := outputKey{int(task), topic}, &output{}
	switch {
	case row.Value == nil:
		delete(h.outputs, key)
	case err != nil || json.Unmarshal(row.Value, o) != nil || o.Ends == nil:
		return errors.New("it does not say how far a task has written")
	default:
		h.outputs[key] = o
	}
	return nil
}

// changedRows returns the rows that are due. A task that cannot write them must end.
func (h *sourceHistory) changedRows() (rows []origin.Row) {
	for key, o := range h.outputs {
		if o.changed {
			value, _ := json.Marshal(o) // numbers and text cannot fail
			o.changed, rows = false, append(rows, origin.Row{Key: key.bytes(), Value: value})
		}
	}
	return rows
}

// beginHistory must precede the attempt's first row. A task also checks the outputs of tasks that the connector no longer has.
func (w *writer) beginHistory(ctx context.Context) error {
	maps.DeleteFunc(w.outputs, func(key outputKey, _ *output) bool { return !w.replays || key.task%w.Task.Count != w.Task.Number })
	w.publishGaps()
	rows, err := w.findRewind(ctx, w.positions, &w.sourceHistory)
	if len(rows) > 0 {
		err = w.sendRows(ctx, w.positions, rows)
	}
	if err != nil {
		return err
	}
	return w.checkAvailable(ctx)
}

// findRewind returns the row to write if the offsets topic has a fork after its last row.
func (s *taskEnv) findRewind(ctx context.Context, positions *placement.Topic, h *sourceHistory) ([]origin.Row, error) {
	l, err := s.logOf(ctx, positions, 0)
	if err != nil {
		return nil, err
	}
	if _, forked, err := l.FirstFork(h.lastEpoch, 0); !forked {
		return nil, err
	}
	s.log.Warn("source offsets were restored or recovered")
	h.rewoundAt = s.Task.Now().Unix()
	return []origin.Row{{Key: []byte(rewoundKey), Value: strconv.AppendInt(nil, h.rewoundAt, 10)}}, nil
}

// markDue notes which outputs have topics that were replaced or recovered since their last check, and checks their losses.
func (w *writer) markDue() error {
	table := w.Port.Table()
	if table == w.checked {
		return nil
	}
	w.checked = table
	for key, o := range w.outputs {
		if t, ok := table.Topic(key.topic); !ok || t.Restoring {
			o.checked, o.due = nil, nil
		} else if err := w.checkLosses(o, meta.LossesOf(table, t.ID)); err != nil {
			return err
		} else if !sameLogs(o.checked, t) {
			o.checked, o.due, o.used, w.probed = t, map[uint]bool{}, false, time.Time{}
			for p := range o.Ends {
				o.due[p] = true
			}
		}
	}
	return nil
}

func sameLogs(was, is *placement.Topic) bool {
	if was == nil || was.ID != is.ID {
		return false
	}
	for p := range is.Partitions {
		if now := recoveredIn(is, p); now > 0 && (p >= len(was.Partitions) || now > recoveredIn(was, p)) {
			return false
		}
	}
	return true
}

// outputPart is one partition of an output.
type outputPart struct {
	*output
	topic  *placement.Topic
	number uint
}

// asked returns the partition whose leader a check needs. A replaced topic may have fewer partitions.
func (p outputPart) asked() int { return int(min(p.number, uint(len(p.topic.Partitions)-1))) }

// checkAvailable checks the partitions that are due and have a leader.
func (w *writer) checkAvailable(ctx context.Context) error {
	if err := w.markDue(); err != nil || time.Since(w.probed) < probeInterval {
		return err
	}
	w.probed = time.Now()
	var (
		due, available []outputPart
		queries        []broker.OffsetQuery
	)
	for _, o := range w.outputs {
		for number := range o.due {
			p := outputPart{o, o.checked, number}
			due, queries = append(due, p), append(queries, latestOf(p.topic, p.asked()))
		}
	}
	for i, epoch := range w.probeLeaders(ctx, queries, probeTimeout) {
		if epoch >= max(1, recoveredIn(due[i].topic, due[i].asked())) {
			available = append(available, due[i])
		}
	}
	if err := w.checkParts(ctx, available); errors.Is(err, connect.ErrFatal) || !retriable(err) {
		return err
	}
	return nil // they stay due
}

// checkWritten checks the partitions of a batchSet that are due or new, and waits for their leaders.
func (w *writer) checkWritten(ctx context.Context, l *batchSet) error {
	if !w.replays {
		w.noteTopics(l)
		return nil
	}
	if err := w.markDue(); err != nil {
		return err
	}
	var parts []outputPart
	for _, n := range l.byPartition {
		key, number := outputKey{w.Task.Number, n.topic.Name}, uint(n.partition)
		o := w.outputOf(key, w.checked)
		if o.checked == nil && len(o.Ends) == 0 {
			o.checked, o.due = n.topic, map[uint]bool{}
		}
		if o.due[number] {
			parts = append(parts, outputPart{o, o.checked, number})
		} else if o.Ends[number].Epoch == 0 {
			parts = append(parts, outputPart{o, n.topic, number})
		}
	}
	return w.checkParts(ctx, parts)
}

// checkParts fails if a partition has lost records of the source, and otherwise notes the current leader epochs.
func (w *writer) checkParts(ctx context.Context, parts []outputPart) error {
	if len(parts) == 0 {
		return nil
	}
	ends, gaps := make([]outputEnd, len(parts)), make([]string, len(parts))
	if err := each(len(parts), func(i int) (err error) {
		p, check := parts[i], w.checkNewLog
		was := p.Ends[p.number]
		if was.TopicID == p.topic.ID.String() && p.number < uint(len(p.topic.Partitions)) {
			check = w.checkEnd
		}
		ends[i], gaps[i], err = check(ctx, p, was)
		return err
	}); err != nil {
		return err
	}
	for i, p := range parts {
		if err := w.foundGap(p.output, gaps[i], p.Ends[p.number].Accepted); err != nil {
			return err
		}
		if restored := ends[i].Next > 0; restored && p.TopicID != "" && p.TopicID == p.Ends[p.number].TopicID {
			p.TopicID = ends[i].TopicID
		}
		p.changed = p.changed || p.Ends[p.number] != ends[i]
		if p.Ends[p.number] = ends[i]; p.number >= uint(len(p.topic.Partitions)) {
			delete(p.Ends, p.number)
		}
		delete(p.due, p.number)
	}
	return nil
}

// checkEnd returns what is left of an end, and describes the gap if that is not all.
func (w *writer) checkEnd(ctx context.Context, p outputPart, was outputEnd) (is outputEnd, gap string, _ error) {
	l, err := w.logSince(ctx, p.topic, int(p.number), was.Epoch, was.Next)
	if err != nil {
		return was, "", err
	}
	fork, forked, err := l.ForkSince(was.Epoch, was.Next)
	if err == nil && !forked {
		fork, forked, err = l.Truncation(was.Epoch, was.Confirmed)
	}
	is = outputEnd{TopicID: was.TopicID, Epoch: l.Epoch, Next: was.Next}
	if forked {
		is.Next = min(fork, was.Next)
	}
	if p.topic.Config.FlushMs > 0 {
		is.Confirmed = is.Next
	}
	return is, p.gap(is.Next, was.Next), err
}

// checkNewLog counts from 0 at the first write, and in a topic that a user has recreated, and thus emptied on purpose. A restored one must
// end where the source has stopped.
func (w *writer) checkNewLog(ctx context.Context, p outputPart, was outputEnd) (is outputEnd, gap string, _ error) {
	l, err := w.logOf(ctx, p.topic, p.asked())
	is = outputEnd{TopicID: p.topic.ID.String(), Epoch: l.Epoch}
	if err != nil || was.Epoch == 0 {
		return is, "", err
	}
	fork, restored, err := l.FirstFork(min(was.Epoch, l.Epoch-history.Gap), 0)
	if !restored {
		return is, "", err
	}
	if p.number < uint(len(p.topic.Partitions)) {
		is.Next = fork
	}
	return is, p.gap(is.Next, was.Next), nil
}

func (p outputPart) gap(kept, written record.Offset) string {
	if kept == written {
		return ""
	}
	return fmt.Sprintf("%s/%d was restored or recovered up to offset %d, but the source had written up to %d",
		p.topic.Name, p.number, kept, written)
}

func (s *taskEnv) offsetsAdvice() string {
	return fmt.Sprintf("run `millstream connect stop %[1]s`, then `millstream connect offsets %[1]s` with --reset to start over, or with "+
		"--set FILE to continue from the offsets in FILE (--output json prints them), then `millstream connect resume %[1]s`", s.name)
}

// noteOutput records the end offset of a durable batch.
func (w *writer) noteOutput(topic string, p record.Partition, next record.Offset) {
	if o := w.outputs[outputKey{w.Task.Number, topic}]; o != nil && o.Ends[uint(p)].Epoch != 0 {
		was := o.Ends[uint(p)]
		was.Next = max(was.Next, next)
		o.Ends[uint(p)], o.changed, o.used = was, true, true
	}
}

// expireChecks has the outputs in use checked again, so that their leader epochs never fall far behind.
func (w *writer) expireChecks() {
	for _, o := range w.outputs {
		if o.used {
			o.checked, w.checked = nil, nil
		}
	}
}

// expireOutputs drops the outputs to topics that are long gone, and returns their tombstones. One with a TopicID stays, since its
// table may change at any time, unless it is routed: transforms may choose any number of topics.
func (h *sourceHistory) expireOutputs(table *placement.Table, now time.Time, routed bool) (rows []origin.Row) {
	for key, o := range h.outputs {
		switch {
		case table.Topics[key.topic] != nil:
			o.Gone, o.changed = 0, o.changed || o.Gone != 0
		case o.Gone == 0:
			o.Gone, o.changed = now.Unix(), true
		case now.Sub(time.Unix(o.Gone, 0)) > goneOutputTime && (o.TopicID == "" || routed):
			delete(h.outputs, key)
			rows = append(rows, origin.Row{Key: key.bytes()})
		}
	}
	return rows
}

// awaitRewind returns an error if the operator must act in the external system first.
func (r *source) awaitRewind() error {
	if plugin, ok := r.plugin.(history.Rewinder); ok && r.rewoundAt != 0 {
		return connect.Fatal(fmt.Errorf("the source's offsets were restored or recovered, and what it has acknowledged since would be "+
			"skipped: %s; %s", plugin.RewindAdvice(), r.offsetsAdvice()))
	}
	return nil
}

// rewindWarnings has none for the capture of tables, which fails if the database's log does not continue at its offset. It has none for
// a mirror, which continues at the end of each partition and counts what it has missed.
func (r *source) rewindWarnings() []string {
	_, tables := r.plugin.(connect.Describer)
	if r.rewoundAt == 0 || tables || mirror.IsPlugin(r.Plugin.Name) || r.Task.Now().Sub(time.Unix(r.rewoundAt, 0)) >= forkWarningTime {
		return nil
	}
	if r.Plugin.Changes {
		return []string{"the source's offsets were restored or recovered: it reads the later changes again, so check targets without " +
			"keys for duplicates"}
	}
	return []string{"the source's offsets were restored or recovered: the topics lack what it had read after them, unless the external " +
		"system still offers that; send acknowledged messages again, and put back deleted or rotated files, objects and rows"}
}

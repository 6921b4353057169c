package statements

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// startView gives a materialized view that starts from the oldest records a topic without other rows.
func (b *binder) startView(n *candidate, c *syntax.Create) error {
	p, named := written(c, "KAFKA_TOPIC")
	base := n.Sink.Topic
	for number := b.draft.given + 1; ; number++ {
		if err := b.need(access.Write, topicNamed(n.Sink.Topic)); err != nil {
			return err
		}
		if fresh, err := b.fresh(n.Sink.Topic); err != nil {
			return err
		} else if fresh {
			break
		} else if named {
			return b.refuse(p.ValuePos, fault.New(fault.TopicAlreadyExists, "a materialized view needs a new topic, or a compacted one that "+
				"was never used, and topic %s is neither", n.Sink.Topic).WithHint("delete it, or name another"))
		}
		n.writeTo(topicBeside(base, number))
	}
	if n.Sink.Topic != base {
		b.remark("topic %s exists, so the view gets topic %s", base, n.Sink.Topic)
		if m := b.copies()[base]; m != nil && m.Promotion != nil {
			b.remark(warningPrefix+"the view does not go on in topic %s, which a mirror has copied: move its consumers to topic %s",
				base, n.Sink.Topic)
		}
	}
	for _, s := range n.Inputs {
		if !s.Table || s.WindowMs > 0 || b.before != nil {
			continue
		}
		if lost, _ := b.truncated(s, true); lost { // an unavailable topic shows in the query's status
			b.remark("warning: topic %s has lost its oldest records, so %s lacks the rows that no change or snapshot has written since",
				s.Topic, called(s))
		}
	}
	if zone := b.request.Session.Zone; zone != nil && zone.String() != "UTC" && zone.String() != "Etc/UTC" {
		b.remark("a materialized view computes in UTC, not in %s; write AT TIME ZONE where that matters", zone)
	}
	return nil
}

// acceptAnyRow lifts the limits of a view's topic, because a rejected row stops the view.
func acceptAnyRow(t broker.NewTopic) {
	t.Configs[config.KeyMaxMessageBytes] = new(strconv.Itoa(config.MaxMaxMessageBytes))
	t.Configs[config.KeyTimestampAfter] = new(strconv.FormatInt(math.MaxInt64, 10))
}

// fresh reports whether a view may take a topic. An unused one may be left from an attempt that lost a race for the catalog.
func (b *binder) fresh(topic string) (bool, error) {
	if b.draft.over(topic) != nil || b.before != nil && b.before.over(topic) != nil ||
		len(b.draft.live(func(q *query) bool { return q.Sink.Topic == topic })) > 0 {
		return false, nil
	}
	if b.partitions(topic) == 0 {
		return true, nil
	}
	t, ends, err := b.offsets(topic, client.TimestampLatest)
	return t.Config != nil && !t.Config.Deletes() && !slices.ContainsFunc(ends, func(end record.Offset) bool { return end > 0 }), err
}

// offsets lists an offset for each partition of a topic, and none if an earlier step is still to create it.
func (b *binder) offsets(topic string, atMs int64) (broker.Topic, []record.Offset, error) {
	ctx, cancel := context.WithTimeout(b.sampler.ctx, requestTime)
	defer cancel()
	return b.offsetsBy(ctx, topic, atMs)
}

func (b *binder) offsetsBy(ctx context.Context, topic string, atMs int64) (t broker.Topic, all []record.Offset, _ error) {
	t, _ = b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	var ask []client.OffsetQuery
	for p := range record.Partition(len(t.Partitions)) {
		ask = append(ask, client.OffsetQuery{Topic: topic, Partition: p, TimestampMs: atMs})
	}
	if len(ask) == 0 {
		return t, nil, nil
	}
	answers, err := b.ports.Client.Offsets(ctx, ask...)
	for _, a := range answers {
		all, err = append(all, a.Offset), cmp.Or(err, a.Err)
	}
	return t, all, err
}

// needHistory rejects a replacement that starts anew and cannot read all that its predecessor may have read. The dialect ksql
// only warns, because 0.2.0 accepts it.
func (b *binder) needHistory(n *candidate, why string) error {
	if n.Latest || b.properties[partialReplace] == "true" {
		return nil
	}
	onlyTables := n.Sink.Table // a stream needs a table's former rows too
	for _, s := range n.Inputs {
		onlyTables = onlyTables && s.Table
	}
	for _, topic := range n.topics() {
		input := n.Inputs[slices.IndexFunc(n.Inputs, func(s sql.Source) bool { return s.Topic == topic })]
		if b.keepsAllRows(input) { // what TRUNCATE has deleted is no loss
			continue
		}
		if lost, err := b.truncated(input, onlyTables); err != nil {
			return err
		} else if lost && b.dialect == syntax.KSQL {
			b.remark("warning: topic %s has lost its oldest records, and the new query's results will lack them", topic)
		} else if lost {
			return fault.New(fault.PolicyViolation, "the new query %s, so it has to begin anew, and topic %s %w", why, topic, errLostHistory).
				WithHint("to accept results without them, or after a new snapshot, first SET '%s' = 'true'", partialReplace)
		}
	}
	return nil
}

// repairSearch bounds the search for a truncation that a statement waits for.
const repairSearch = 2 * time.Second

// truncated reports whether a source has lost records; with currentRows, only those that its table still needs.
func (b *binder) truncated(s sql.Source, currentRows bool) (bool, error) {
	t, starts, err := b.offsets(s.Topic, client.TimestampEarliest)
	lost := slices.ContainsFunc(starts, func(start record.Offset) bool { return scan.Truncated(t, start) })
	if !lost || !currentRows {
		return lost, err
	}
	ctx := b.sampler.ctx
	if b.rebuilds == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, repairSearch)
		defer cancel()
	}
	repaired, _ := b.repaired(ctx, s, t, starts) // after an error, the records count as lost
	return !repaired, err
}

// repaired reports whether a truncation covers the records of a table before some offsets.
func (b *binder) repaired(ctx context.Context, table sql.Source, t broker.Topic, starts []record.Offset) (bool, error) {
	if !isCaptured(table) {
		return false, nil
	}
	s := &scan.Scanner{Port: b.sampler.port, Who: engineCaller, Formats: b.formats, Topics: map[string]broker.Topic{t.Name: t}}
	return s.Repaired(ctx, table, starts)
}

// writable rejects writing to the topic of a materialized view, other than the named one, and to the changelog of an actor type.
func (b *binder) writable(topic, except string) error {
	for _, s := range b.draft.sources {
		if s.materialized() && s.Topic == topic && s.Name != except {
			return withState(wrongKind, fmt.Errorf("%s is the result of its SELECT, and cannot be written", b.shown(s)))
		}
	}
	return b.keptByActors(topic, "written")
}

package runner

// A sink's copy of a captured table is wrong if retention or a trim has deleted records before the sink read them. So each partition
// commits, with its offset, the end of the records that the sink has missed. A gap is a warning until one of these ends it:
//
//   - the topic turns out to have other records than a table's changes;
//   - partition 0 has a truncation that covers the gap, and the sink applies truncations. Every task looks there, since another task may
//     be the one that delivers it;
//   - the user sets the partition's offset; see lineageNote.
//
// If a new sink finds partition 1 starting at 40, a truncation with the ends "70,55" covers that. One with "30,25" does not.
//
// A history.ReceiptKeeper's target must have every record of any topic. So it warns of any that are deleted once it has begun. All these
// warnings end with the offsets, so a history.GapKeeper stores a copy in its target.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	// A check of the gaps holds up the sink for at most gapCheckTime, and the next one goes on where it has stopped. The pause between
	// them is gapCheckPause times as long as the last one took, and at least gapCheckInterval.
	gapCheckTime     = 2 * time.Second
	gapCheckPause    = 10
	gapCheckInterval = time.Second
	// sampledOffsets is how many of a partition's last offsets show whether it has change events.
	sampledOffsets = 10
)

// Refill is what the cluster's connectors tell about a topic in which a sink has missed records.
type Refill struct {
	Captured   bool   // one of them captures a table into it
	Polled     bool   // that is sql-source, which takes no snapshots
	Events     bool   // that table is an outbox, so the records are events, and no rows
	KeepsRows  bool   // the sink may leave its target as it is at a truncation
	HasHistory bool   // the target may have earlier rows that no snapshot brings back, so it must not be emptied
	Command    string // takes a snapshot, which begins with a truncation unless KeepsRows; "" if it is unknown
}

// gappedTopic is what a sink has learned of such a topic.
type gappedTopic struct {
	Refill
	searched record.Offset   // in partition 0
	covered  []record.Offset // by partition: the truncations before searched cover all earlier records
}

// miss notes that the records before start are gone. The start of a compacted NATS stream only follows its oldest message.
func (p *part) miss(start record.Offset) {
	if c := &p.topic.Config; !c.Compact || c.Stream == nil {
		p.missed = start
	}
}

// overtake is miss for records that the sink was going to read. A receipt shows that a history.ReceiptKeeper has begun.
func (p *part) overtake(start record.Offset) {
	p.miss(start)
	p.overtaken = p.overtaken || p.receipt != "" && p.missed == start
}

// missBeforeCopy is for a sink that has waited at offset 0 for a mirror's first copy. Like a sink that begins later, it lacks what the
// other cluster had deleted by then, but has dropped nothing.
func (p *part) missBeforeCopy(table *placement.Table) {
	if t, ok := table.TopicByID(p.topic.ID); ok && t.FirstCopied(record.Partition(p.number)) > 0 {
		p.miss(t.FirstCopied(record.Partition(p.number)))
	}
}

// checkGaps ends the gaps that do no harm. An error leaves a gap for the next check.
func (k *sink) checkGaps() {
	began := time.Now()
	if began.Before(k.gapsDue) {
		return
	}
	ctx, cancel := context.WithTimeout(k.attemptCtx, gapCheckTime)
	defer cancel()
	byTopic := map[*placement.Topic][]*part{}
	for _, p := range k.parts {
		if p.missed > 0 {
			byTopic[p.topic] = append(byTopic[p.topic], p)
		}
	}
	for t, parts := range byTopic {
		if k.gaps[t.Name] == nil {
			k.gaps[t.Name] = &gappedTopic{}
		}
		if err := k.checkGap(ctx, k.gaps[t.Name], t, parts); err != nil {
			k.log.Debug("missed records of a sink are not checked", "topic", t.Name, "err", err)
		}
	}
	k.gapsDue = time.Now().Add(max(gapCheckInterval, gapCheckPause*time.Since(began)))
}

func (k *sink) checkGap(ctx context.Context, g *gappedTopic, t *placement.Topic, parts []*part) error {
	if k.Refill != nil {
		was := g.Refill // a connector that does not respond tells less
		g.Refill = k.Refill(ctx, t)
		if was.Captured && !g.Captured {
			g.Refill = was
		}
	}
	if !g.Captured {
		changes, others, err := k.sample(ctx, parts)
		if g.Captured = changes; !changes && (!others || err != nil) {
			return err
		}
	}
	if harmless := g.Events || !g.Captured; harmless {
		for _, p := range parts {
			p.missed = 0
		}
		return nil
	}
	if g.KeepsRows {
		return nil
	}
	err := k.searchTruncations(ctx, g, t)
	for _, p := range parts {
		if p.number < len(g.covered) && p.missed <= g.covered[p.number] {
			p.missed, p.overtaken = 0, false
		}
	}
	return err
}

// sample reports what the last records of some partitions are, for a topic that another cluster's or an external connector may write.
func (k *sink) sample(ctx context.Context, parts []*part) (changes, others bool, err error) {
	see := func(f *fetched, damage error) error {
		if damage != nil || f.Value == nil { // both kinds have tombstones
			return nil
		}
		_, captured := origin.Captured(f.Headers)
		operation, decoded := k.operationOf(f)
		isChange := lastRefuser(f.Headers) == "" && (captured || operation != "")
		changes, others = changes || isChange, others || !isChange && decoded // with a wrong converter, a change looks like anything
		return nil
	}
	for _, p := range parts {
		if _, err = k.visit(ctx, p.topic, p.number, max(p.missed, p.end-sampledOffsets), p.end, see); err != nil || changes {
			break
		}
	}
	return changes, others, cmp.Or(err, ctx.Err())
}

// searchTruncations reads what partition 0 has got since the last call.
func (k *sink) searchTruncations(ctx context.Context, g *gappedTopic, t *placement.Topic) error {
	first, err := k.look(ctx, t, 0)
	if err != nil {
		return err
	}
	_, err = k.visit(ctx, t, 0, g.searched, first.End, func(f *fetched, damage error) error {
		if damage != nil {
			return nil
		}
		if g.searched = f.Offset + 1; len(f.Key) > 0 {
			return ctx.Err()
		}
		if operation, _ := k.operationOf(f); operation == change.OpTruncate {
			ends := capturestate.Ends(f.Headers)
			g.covered = append(g.covered, make([]record.Offset, len(t.Partitions)-len(g.covered))...)
			for p := range g.covered {
				g.covered[p] = max(g.covered[p], capturestate.CoveredEnd(p, 0, f.Offset, ends))
			}
		}
		return ctx.Err()
	})
	return err
}

// operationOf returns "" for a record that is no envelope.
func (k *sink) operationOf(f *fetched) (_ string, decoded bool) {
	var r connect.Record
	if k.decode(f, &r).err != nil {
		return "", false
	}
	c, _ := change.Of(r.Value)
	return c.Op, true
}

// gapRemedies has an entry for each topic whose gap is a warning.
func (k *sink) gapRemedies() map[string]string {
	remedies := map[string]string{}
	for _, p := range k.parts {
		topic := p.topic.Name
		if g := k.gaps[topic]; p.missed > 0 && g != nil && g.Captured {
			remedies[topic] = "set retention.ms=-1 there, " + g.remedy(k.emptySteps(topic))
		} else if p.overtaken && remedies[topic] == "" {
			remedies[topic] = "raise the topic's retention, and send those records again if you have them. Then " + acceptSteps
		}
	}
	return remedies
}

func (k *sink) gapWarnings(remedies map[string]string) (all []string) {
	for topic, remedy := range remedies {
		verb := "has"
		if slices.ContainsFunc(k.parts, func(p *part) bool { return p.topic.Name == topic && p.overtaken && p.forkedAt != 0 }) {
			verb = "may have" // see locate
		}
		all = append(all, fmt.Sprintf("retention or a trim %s deleted records of topic %s before the sink read them, so the target may "+
			"lack rows or keep deleted ones: %s", verb, topic, remedy))
	}
	slices.Sort(all)
	return all
}

// gapCauses is for a history.GapKeeper. It also covers the lasting warnings of tombstoneWarnings and staleRowWarnings.
func (k *sink) gapCauses(remedies map[string]string) map[string]string {
	causes := map[string]string{}
	for _, p := range k.parts {
		name := p.topic.Name
		addIf := func(isDue bool, format string) {
			if isDue && !strings.Contains(causes[name], fmt.Sprintf(format, name)) {
				causes[name] = strings.TrimPrefix(causes[name]+"; "+fmt.Sprintf(format, name), "; ")
			}
		}
		addIf(remedies[name] != "", "retention or a trim may have deleted records of topic %s before the sink read them")
		addIf(p.lacksDeletes || p.hasReturned, "tombstones of topic %s may have expired before the sink read them")
		addIf(k.mayKeepFiltered(p), filteredCause)
		addIf(k.mayKeepRekeyed(p), rekeyedCause)
	}
	return causes
}

// emptySteps spells it out for Iceberg, which fails or warns if a table is dropped without a reset.
func (k *sink) emptySteps(topic string) string {
	if k.Plugin.Name == iceberg.SinkName {
		return "empty the target unless it is appended to (" + RebuildAdvice(k.Plugin.Name, k.name, topic) + ")"
	}
	return "empty the target"
}

const acceptSteps = "stop the sink, and set its offsets of the topic unchanged, which accepts the target as it is"

func (g *gappedTopic) remedy(empty string) string {
	snapshot := "have its source take a snapshot of each table in the topic"
	switch {
	case g.Polled:
		snapshot = "reset the offsets of the topic's source"
	case g.Command != "":
		snapshot = "run `" + g.Command + "`"
	case !g.KeepsRows:
		snapshot += ", the first one with a truncation"
	}
	if g.HasHistory {
		return "and if the target should get every present row again, also those that it has, " + snapshot +
			", which deletes none. Then " + acceptSteps
	}
	if g.KeepsRows {
		return empty + ", and " + snapshot + ". Then " + acceptSteps
	}
	return "and " + snapshot + "; the truncation ends this warning. If the source writes none, " + empty + " before the snapshot, " +
		acceptSteps
}

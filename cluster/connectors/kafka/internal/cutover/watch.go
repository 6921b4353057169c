package cutover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	beyondTheCut = "docs/mirrors.md#records-beyond-the-cut"
	// searchBytes is what one look fetches of a partition that has grown, in search of a record.
	searchBytes = 64 << 10
	// reversalInterval is shorter than any way back that copies a record.
	reversalInterval = 250 * time.Millisecond
)

// oldPartition is what is known about a partition of the other cluster after the cut.
type oldPartition struct {
	from     record.Offset // the first offset that nobody should have written
	searched record.Offset // it has no committed record between the cut and here
	written  bool          // it has one, or had offsets that retention has deleted unseen
	open     bool          // a transaction is open
	end      record.Offset
	grew     time.Time // when end was last seen to change; zero if it never was

	leader   site.Leadership
	compared bool // the last offset before the cut, with this leader
	differs  bool // it is not the one that was copied
	short    bool // it ends before the cut
}

// oldTopic is what is known about the original of a promoted topic.
type oldTopic struct {
	id         record.TopicID
	partitions []oldPartition
	checked    time.Time
	err        error              // of the last look
	leftovers  []reverse.Leftover // after its way back has ended
}

// watched is the immutable result of a look.
type watched struct {
	topics      map[record.TopicID]oldTopic
	unreachable error
}

type watch struct {
	env  *site.Env
	last atomic.Pointer[watched]
	// returned has the topics that have had a way back. Their originals are expected to grow when it has ended. It belongs to Run.
	returned  map[record.TopicID]bool
	leftovers reverse.Leftovers // belongs to Run
}

// NewWatch returns the part that reports the promoted topics, and warns if their originals grow, or if they do themselves after their way
// back has ended. One task of a mirror runs it.
func NewWatch(env *site.Env) site.Part {
	w := &watch{env: env, returned: map[record.TopicID]bool{}}
	w.last.Store(new(watched))
	return w
}

// Run implements site.Part.
func (w *watch) Run(ctx context.Context) error {
	for _, t := range matching(w.env.Target.Logs.Topics(), isPromoted) {
		w.returned[t.ID] = reverse.HasBegun(w.env, t)
	}
	refresh := w.env.Task.Config.Duration(site.KeyRefresh)
	for looked := (time.Time{}); ; {
		topics := matching(w.env.Target.Logs.Topics(), isPromoted)
		for _, t := range matching(topics, isReversed) {
			w.returned[t.ID] = true
		}
		if w.env.Task.Now().Sub(looked) >= refresh {
			if next := w.look(ctx, topics); ctx.Err() == nil {
				w.last.Store(next)
			}
			looked = w.env.Task.Now()
		}
		if err := backoff.Sleep(ctx, min(refresh, reversalInterval)); err != nil {
			return err
		}
	}
}

func (w *watch) look(ctx context.Context, topics []mirror.Topic) *watched {
	last := w.last.Load()
	if len(topics) == 0 {
		return new(watched)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	next, now := &watched{topics: map[record.TopicID]oldTopic{}}, w.env.Task.Now()
	listing, err := site.ListTopics(ctx, w.env.Source, namesOf(topics))
	if err != nil {
		return &watched{last.topics, err}
	}
	var parts []mirror.Partition
	var ended []mirror.Topic
	byID := map[record.TopicID]mirror.Topic{}
	for _, t := range topics {
		old, source := last.topics[t.ID], listing.Topics[t.Name]
		if hasEnded := w.returned[t.ID] && !isReversed(t); hasEnded || source.Missing() {
			if next.topics[t.ID] = (oldTopic{checked: now}); !source.Missing() {
				ended = append(ended, t)
			}
			continue
		}
		if source.Err == nil && source.ID != old.id {
			old = oldTopic{id: source.ID}
		}
		old.err, old.checked, old.partitions = source.Err, now, slices.Clone(old.partitions)
		for n := range source.Partitions {
			if n == len(old.partitions) {
				from := watchedFrom(listing, t, n)
				old.partitions = append(old.partitions, oldPartition{from: from, searched: from})
			}
			// After an election or an outage, the log may have lost its end and grown again.
			p := &old.partitions[n]
			p.leader, p.compared = source.Partitions[n], p.compared && p.leader == source.Partitions[n] && last.unreachable == nil
			if !isReversed(t) || n >= t.Partitions { // the way back watches the others
				parts = append(parts, t.Partition(n))
			}
		}
		next.topics[t.ID], byID[t.ID] = old, t
	}
	for _, l := range w.leftovers.Look(ctx, w.env, listing, ended) {
		old := next.topics[l.ID]
		old.leftovers, old.err = append(old.leftovers, l), cmp.Or(old.err, l.Err)
		next.topics[l.ID] = old
	}
	offsets := listing.Offsets(ctx, w.env.Source, parts)
	site.Each(len(parts), parallelPartitions, func(i int) {
		if p := parts[i]; offsets[i].Err == nil {
			old := &next.topics[p.ID].partitions[p.Number]
			offsets[i].Err = cmp.Or(old.follow(ctx, w.env, p, offsets[i]), old.compare(ctx, w.env, byID[p.ID], p.Number, offsets[i]))
		}
	})
	for i, p := range parts {
		if old := next.topics[p.ID]; offsets[i].Err != nil {
			old.err, old.checked = offsets[i].Err, last.topics[p.ID].checked
			next.topics[p.ID] = old
		}
	}
	return next
}

// watchedFrom returns the first offset that nobody should have written. A producer may have had a deleted topic created again.
func watchedFrom(listing site.Listing, t mirror.Topic, n int) record.Offset {
	if notOriginal(listing, t) != "" {
		return 0
	}
	return cutOf(t, n)
}

func (o *oldPartition) follow(ctx context.Context, env *site.Env, p mirror.Partition, offsets site.Offsets) error {
	if o.end != 0 && o.end != offsets.End {
		o.grew = env.Task.Now()
	}
	if hasShrunk := offsets.End < o.searched; hasShrunk {
		o.searched, o.written, o.compared = o.from, false, false
	}
	o.end, o.open, o.written = offsets.End, offsets.Stable < offsets.End, o.written || offsets.Start > o.searched
	for reader := site.NewReader(env.Source, p.Topic); !o.written && o.searched < offsets.Stable; {
		read := reader.Read(ctx, p.Number, o.searched, searchBytes)
		if read.Err != nil || read.Next <= o.searched {
			return read.Err
		}
		if o.written = slices.ContainsFunc(read.Batches, func(b record.Batch) bool { return b.Count() > 0 }); !o.written {
			o.searched = read.Next
		}
	}
	return nil
}

// compare finds out whether the log still has the copied records up to the cut. If not, producers can write there without passing it.
func (o *oldPartition) compare(ctx context.Context, env *site.Env, t mirror.Topic, n record.Partition, offsets site.Offsets) error {
	if o.short = offsets.End < o.from; o.compared || o.from == 0 || offsets.Stable < o.from {
		return nil
	}
	same, err := reverse.SameAtCut(ctx, env, t, n, offsets)
	if err == nil {
		o.compared, o.differs = true, !same
	}
	return err
}

// replaced returns a text for each partition that is no longer the original of its copy.
func (o oldTopic) replaced(t mirror.Topic) (places []string) {
	for n, p := range o.partitions {
		switch {
		case isReversed(t): // the way back reports it
		case p.short:
			places = append(places, fmt.Sprintf("partition %d ends at offset %d, before the cut at %d", n, p.end, p.from))
		case p.differs:
			places = append(places, fmt.Sprintf("partition %d differs at offset %d", n, p.from-1))
		}
	}
	return places
}

// beyond returns the offsets from the first record after the cut on, with a text for each partition that has some.
func (o oldTopic) beyond(t mirror.Topic) (total int64, places []string, grew time.Time) {
	for n, p := range o.partitions {
		if byWayBack := isReversed(t) && n < t.Partitions; byWayBack || !p.written && !p.open || p.end <= p.searched {
			continue
		}
		total, places = total+int64(p.end-p.searched), append(places, fmt.Sprintf("partition %d from offset %d", n, p.searched))
		if p.grew.After(grew) {
			grew = p.grew
		}
	}
	return total, places, grew
}

// Report implements site.Part.
func (w *watch) Report(progress *mirror.Progress) {
	last := w.last.Load()
	for _, t := range matching(w.env.Target.Logs.Topics(), isPromoted) {
		row := mirror.TopicProgress{Name: t.Name, Partitions: t.Partitions, State: mirror.StatePromoted, Checked: last.topics[t.ID].checked}
		if row.BeyondCut, _, _ = last.topics[t.ID].beyond(t); isReversed(t) {
			row.Partitions = 0
		}
		if !isReversed(t) || row.BeyondCut > 0 {
			progress.Topics = append(progress.Topics, row)
		}
	}
}

// Warnings implements site.Part.
func (w *watch) Warnings() []string {
	last, topics := w.last.Load(), w.env.Target.Logs.Topics()
	var written, others []string
	for _, t := range matching(topics, isPromoted) {
		old := last.topics[t.ID]
		if total, places, grew := old.beyond(t); total > 0 {
			written = append(written, w.writtenWarning(t, total, places, grew))
		} else if len(old.partitions) > t.Partitions {
			others = append(others, fmt.Sprintf("topic %s has got %d partitions in the other cluster, and has %d here: somebody still uses it "+
				"there. Move them here, and add the partitions here", t.Name, len(old.partitions), t.Partitions))
		}
		if places := old.replaced(t); len(places) > 0 {
			written = append(written, fmt.Sprintf("topic %s has lost records since they were copied, or has been recreated in the other "+
				"cluster (%s). So records before the cut there may be new ones, which are not here: `millstream mirror verify %s %[1]s` names "+
				"the first. %[4]s", t.Name, joined(places, ", "), w.env.Task.Connector, w.howItEnds()))
		}
		written = append(written, w.leftoverWarning(t, old.leftovers)...)
		if old.err != nil && last.unreachable == nil {
			others = append(others, fmt.Sprintf("topic %s cannot be watched in the other cluster, so a forgotten producer would go unnoticed: "+
				"%v. If it is no longer needed, delete it there", t.Name, old.err))
		}
	}
	if advice := Advice(w.env); last.unreachable != nil && advice != "" {
		others = append(others, fmt.Sprintf("the other cluster does not respond (%v); %s", last.unreachable, advice))
	}
	return slices.Concat(firstOf(written, maxNamed), firstOf(others, maxNamed))
}

func (w *watch) writtenWarning(t mirror.Topic, total int64, places []string, grew time.Time) string {
	cause := "a producer was forgotten"
	if t.Promotion.Forced {
		cause = "the forced promotion has left them behind, or a producer still writes there"
	}
	if !grew.IsZero() {
		cause += ", last at " + grew.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("topic %s has %d offsets beyond the cut in the other cluster, which are not here (%s): %s. Move a forgotten "+
		"producer here, and save those records (%s). %s", t.Name, total, joined(places, ", "), cause, beyondTheCut, w.howItEnds())
}

// leftoverWarning returns at most one.
func (w *watch) leftoverWarning(t mirror.Topic, all []reverse.Leftover) []string {
	var total record.Offset
	var places []string
	for _, l := range all {
		if l.End > l.From {
			total, places = total+l.End-l.From, append(places, fmt.Sprintf("partition %d from offset %d", l.Number, l.From))
		}
	}
	if total == 0 || isReversed(t) {
		return nil
	}
	return []string{fmt.Sprintf("topic %s has %d offsets here that are not copied back, because its way back has ended (%s). If its clients "+
		"have moved back, a producer was forgotten: move it too, and save those records (%s). If they stay here, nothing is wrong. %s",
		t.Name, total, joined(places, ", "), beyondTheCut, w.howItEnds())}
}

func (w *watch) howItEnds() string {
	return fmt.Sprintf("This warning ends when the topic is deleted there, or with `millstream mirror rm %s`", w.env.Task.Connector)
}

// Advice says what to do about an unreachable cluster when all topics are promoted. It is "" while one is mirrored.
func Advice(env *site.Env) string {
	topics := env.Target.Logs.Topics()
	if len(topics) == 0 || slices.ContainsFunc(topics, mirror.Topic.Mirrored) {
		return ""
	}
	return fmt.Sprintf("all topics are promoted, so if that cluster is gone for good, run `millstream mirror rm %s`", env.Task.Connector)
}

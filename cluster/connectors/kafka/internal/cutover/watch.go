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
	beyondTheCut = "docs/operate/mirrors.md#records-beyond-the-cut"
	// searchBytes is what one look fetches of a partition that has grown, in search of a record.
	searchBytes = 64 << 10
	// reversalInterval is shorter than any way back that copies a record.
	reversalInterval = 250 * time.Millisecond
	// lookInterval bounds the time between two looks, because `mirror status --wait` waits for the next one.
	lookInterval = 5 * time.Second
	// retryInterval follows a look that has not reached the other cluster.
	retryInterval = time.Second
	// compareInterval is how long a comparison holds if it has proven nothing, or if no topic ID would show a recreation.
	compareInterval = time.Minute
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
	compared time.Time // when the last record before the cut was, with this leader; zero if it is due
	likeness reverse.Likeness
	short    bool // it ends before from
}

// oldTopic is what is known about the original of a promoted topic.
type oldTopic struct {
	id         record.TopicID
	recreated  bool // it is not the topic that was copied
	partitions []oldPartition
	checked    time.Time
	err        error              // of the last look
	leftovers  []reverse.Leftover // by partition, if its way back has ended
}

// watched is the immutable result of a look.
type watched struct {
	topics      map[record.TopicID]oldTopic
	unreachable error
	began       time.Time // set by Run
}

type watch struct {
	env  *site.Env
	last atomic.Pointer[watched]
	// returned has the topics that have had a way back. When it has ended, their originals are watched from its end. It belongs to Run.
	returned  map[record.TopicID]bool
	leftovers reverse.Leftovers // belongs to Run
	seals     reverse.Seals     // so does this
}

// NewWatch returns the part that reports the promoted topics, and warns if their originals grow, or if they do themselves after their way
// back has ended. One task of a mirror runs it.
func NewWatch(env *site.Env) site.Part { return newWatch(env) }

func newWatch(env *site.Env) *watch {
	w := &watch{env: env, returned: map[record.TopicID]bool{}}
	w.last.Store(new(watched))
	return w
}

// recall finds the topics whose way back had begun when env was made.
func (w *watch) recall() {
	for _, t := range matching(w.env.Target.Logs.Topics(), isPromoted) {
		w.returned[t.ID] = reverse.HasBegun(w.env, t)
	}
}

// Run implements site.Part.
func (w *watch) Run(ctx context.Context) error {
	w.recall()
	refresh := w.env.Task.Config.Duration(site.KeyRefresh)
	for looked := (time.Time{}); ; {
		now, interval := w.env.Task.Now(), min(refresh, lookInterval)
		if w.last.Load().unreachable != nil {
			interval = min(refresh, retryInterval)
		}
		topics := matching(w.env.Target.Logs.Topics(), isPromoted)
		for _, t := range matching(topics, isReversed) {
			w.returned[t.ID] = true
		}
		if err := w.seals.Store(ctx, w.env, topics); err != nil {
			return err
		}
		if now.Sub(looked) >= interval {
			if next := w.look(ctx, topics, requestTimeout); ctx.Err() == nil {
				next.began = now
				w.last.Store(next)
			}
			looked = w.env.Task.Now()
		}
		if err := backoff.Sleep(ctx, min(refresh, reversalInterval)); err != nil {
			return err
		}
	}
}

func (w *watch) look(ctx context.Context, topics []mirror.Topic, limit time.Duration) *watched {
	last := w.last.Load()
	if len(topics) == 0 {
		return new(watched)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	next, now := &watched{topics: map[record.TopicID]oldTopic{}}, w.env.Task.Now()
	listing, err := site.ListTopics(ctx, w.env.Source, namesOf(topics))
	if err != nil {
		return &watched{topics: last.topics, unreachable: err}
	}
	hasEnded := func(t mirror.Topic) bool {
		return w.returned[t.ID] && !isReversed(t) && !listing.Topics[t.Name].Missing()
	}
	leftovers := map[record.TopicID][]reverse.Leftover{}
	for _, l := range w.leftovers.Look(ctx, w.env, listing, matching(topics, hasEnded)) {
		leftovers[l.ID] = append(leftovers[l.ID], l)
	}
	var parts []mirror.Partition
	byID := map[record.TopicID]mirror.Topic{}
	for _, t := range topics {
		old := last.topics[t.ID].listed(listing, t, leftovers[t.ID], last.unreachable != nil)
		for n := range listing.Topics[t.Name].Partitions {
			if startUnknown := n < len(old.leftovers) && old.leftovers[n].Err != nil; !startUnknown {
				parts = append(parts, t.Partition(n))
			}
		}
		old.checked = now
		next.topics[t.ID], byID[t.ID] = old, t
	}
	offsets := listing.Offsets(ctx, w.env.Source, parts)
	site.Each(len(parts), parallelPartitions, func(i int) {
		if p := parts[i]; offsets[i].Err == nil {
			offsets[i].Err = next.topics[p.ID].examine(ctx, w.env, byID[p.ID], int(p.Number), offsets[i])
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

// listed returns what still holds of o after a listing, with partitions of its own.
func (o oldTopic) listed(listing site.Listing, t mirror.Topic, leftovers []reverse.Leftover, afterOutage bool) oldTopic {
	source := listing.Topics[t.Name]
	if source.Missing() {
		return oldTopic{}
	}
	if source.Err == nil && source.ID != o.id {
		o = oldTopic{id: source.ID}
	}
	if source.Err == nil {
		o.recreated = notOriginal(listing, t) != ""
	}
	o.err, o.partitions, o.leftovers = source.Err, slices.Clone(o.partitions), leftovers
	for _, l := range leftovers {
		o.err = cmp.Or(o.err, l.Err)
	}
	for n, leader := range source.Partitions {
		if n == len(o.partitions) {
			o.partitions = append(o.partitions, oldPartition{})
		}
		p := &o.partitions[n]
		if from := o.watchedFrom(t, n); from != p.from {
			*p = oldPartition{from: from, searched: from}
		}
		if p.leader != leader || afterOutage { // the log may have lost its end and grown again
			p.leader, p.compared = leader, time.Time{}
		}
	}
	return o
}

// watchedFrom returns the first offset that nobody should have written. A producer may have had a deleted topic created again.
func (o oldTopic) watchedFrom(t mirror.Topic, n int) record.Offset {
	switch {
	case o.recreated:
		return 0
	case n < len(o.leftovers):
		return o.leftovers[n].There
	}
	return cutOf(t, n)
}

// byWayBack reports whether the way back writes a partition, and so knows which of its records are those of others.
func (o oldTopic) byWayBack(t mirror.Topic, n int) bool {
	return isReversed(t) && n < t.Partitions && !o.recreated
}

// examine changes only the partition n.
func (o oldTopic) examine(ctx context.Context, env *site.Env, t mirror.Topic, n int, offsets site.Offsets) (err error) {
	p := &o.partitions[n]
	if o.byWayBack(t, n) {
		p.end = offsets.End
	} else {
		err = p.follow(ctx, env, t.Partition(n), offsets)
	}
	return cmp.Or(err, o.compare(ctx, env, t, n, offsets))
}

func (o *oldPartition) follow(ctx context.Context, env *site.Env, p mirror.Partition, offsets site.Offsets) error {
	if o.end != 0 && o.end != offsets.End {
		o.grew = env.Task.Now()
	}
	if hasShrunk := offsets.End < o.searched; hasShrunk {
		o.searched, o.written, o.compared = o.from, false, time.Time{}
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
func (o oldTopic) compare(ctx context.Context, env *site.Env, t mirror.Topic, n int, offsets site.Offsets) (err error) {
	p, now := &o.partitions[n], env.Task.Now()
	lasts := !o.id.IsZero() && !p.likeness.Unproven || now.Sub(p.compared) < compareInterval
	if p.short = offsets.End < p.from; p.short {
		p.compared = time.Time{}
	}
	if !p.compared.IsZero() && lasts || p.from == 0 || offsets.Stable < p.from {
		return nil
	}
	var l reverse.Likeness
	if n < len(o.leftovers) {
		l, err = o.leftovers[n].Compare(ctx, env, t, offsets)
	} else {
		l, err = reverse.CompareAtCut(ctx, env, t, record.Partition(n), offsets)
	}
	if err == nil {
		p.compared, p.likeness = now, l
	}
	return err
}

func (o oldTopic) hasReturned() bool { return len(o.leftovers) > 0 }

// replaced returns a text for each partition that is no longer the original of its copy.
func (o oldTopic) replaced() (places []string) {
	for n, p := range o.partitions {
		switch {
		case p.short && o.hasReturned():
			places = append(places, fmt.Sprintf("partition %d ends at offset %d, before the end of the way back at %d", n, p.end, p.from))
		case p.short:
			places = append(places, fmt.Sprintf("partition %d ends at offset %d, before the cut at %d", n, p.end, p.from))
		case p.likeness.Differs:
			places = append(places, fmt.Sprintf("partition %d differs at offset %d", n, p.likeness.At))
		}
	}
	return places
}

// unproven returns a text for each partition of which that cannot be told.
func (o oldTopic) unproven() (places []string) {
	for n, p := range o.partitions {
		if p.likeness.Unproven && !p.short {
			places = append(places, fmt.Sprintf("partition %d at offset %d", n, p.likeness.At))
		}
	}
	return places
}

// beyond returns the offsets from the first record after the cut on, with a text for each partition that has some.
func (o oldTopic) beyond(t mirror.Topic) (total int64, places []string, grew time.Time) {
	for n, p := range o.partitions {
		if o.byWayBack(t, n) || !p.written && !p.open || p.end <= p.searched {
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
	last, promoted := w.last.Load(), matching(w.env.Target.Logs.Topics(), isPromoted)
	// A look that has failed is a warning. But a way back needs the other cluster, and that warning is outdated when it has caught up.
	if len(promoted) > 0 && (last.unreachable == nil || !slices.ContainsFunc(promoted, isReversed)) {
		progress.Looked = last.began
	}
	for _, t := range promoted {
		progress.FirstRefresh = progress.FirstRefresh || last.began.IsZero()
		row := mirror.TopicProgress{Name: t.Name, Partitions: t.Partitions, State: mirror.StatePromoted, Checked: last.topics[t.ID].checked}
		if row.BeyondCut, _, _ = last.topics[t.ID].beyond(t); isReversed(t) {
			row.Partitions = 0
		} else if last.topics[t.ID].hasReturned() { // its producers belong there now, so it gets a warning with another remedy
			row.BeyondCut = 0
		}
		if !isReversed(t) || row.BeyondCut > 0 {
			progress.Topics = append(progress.Topics, row)
		}
		if what := last.topics[t.ID].lacks(t, nil); what != "" {
			progress.AddDoubts(map[string]string{t.Name: "topic " + t.Name + " " + what})
		}
	}
}

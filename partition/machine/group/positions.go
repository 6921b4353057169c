package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (g *Coordinator) onCommit(in CommitOffsets) {
	err := g.mayCommit(in)
	if g.deleting {
		err = g.beingDeleted()
	}
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	at := g.wall().UnixMilli()
	c := Commit{Group: g.name, Generation: NoGeneration, TimeMs: at, ExpiresMs: in.ExpiresMs, Positions: in.Positions, Within: in.Within}
	if g.heir() {
		c.fences = g.fences
	}
	frame, err := Frame(c)
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	if in.Within != nil {
		g.commitWithin(in, frame, at)
		return
	}
	g.keep(in, at)
	g.append(frame, func(err error) { g.committed(in.Req, err) })
}

// heir reports whether the group takes over from tasks that have committed under its name: it has or had members.
func (g *Coordinator) heir() bool { return g.stored || len(g.members) > 0 }

// keep notes the positions of a commit.
func (g *Coordinator) keep(in CommitOffsets, atMs int64) {
	for i := range in.Positions {
		p := in.Positions[i].TopicPartition
		g.rows[p] = kept{
			timeMs: atMs, fenced: g.rows[p].fenced, copied: in.Positions[i].LeaderEpoch == CopiedEpoch,
			bytes: offsetBytes(in.Positions[i].Metadata), expiresMs: in.ExpiresMs,
		}
		g.authors.note(in.Generation, g.rows[p])
	}
}

// offsetBytes estimates the memory of one committed offset. Metadata counts in whole steps, because clients put member ids and
// timestamps there, whose lengths vary from commit to commit.
func offsetBytes(metadata string) int32 {
	const fixed, step = 256, 128
	return int32(fixed + len(metadata)/step*step)
}

// GrowsBeyond reports whether a commit adds offsets or enlarges their metadata, and the group's offsets would then take more than
// limitBytes of memory.
func (g *Coordinator) GrowsBeyond(limitBytes int, in CommitOffsets) bool {
	total := 0
	for _, p := range in.Positions {
		total += int(max(offsetBytes(p.Metadata)-g.rows[p.TopicPartition].bytes, 0))
	}
	if total == 0 {
		return false
	}
	for _, k := range g.rows {
		if total += int(k.bytes); total > limitBytes {
			break
		}
	}
	return total > limitBytes
}

// committed answers a commit with the end of its append.
func (g *Coordinator) committed(req ReqID, err error) {
	switch {
	case err == nil:
		g.reply(req, nil)
	case fault.CodeOf(err) == fault.DiskFull: // clients know what to do without a coordinator
		g.refuse(req, g.notStored(err))
	case fault.CodeOf(err) == fault.IllegalGeneration && g.heir(): // the next coordinator reads the fences anew
		g.eff.Stop = fault.New(fault.NotCoordinator, "group %q: tasks have committed since its coordinator began", g.name).
			WithHint("find the coordinator again")
	default:
		g.refuse(req, err)
	}
}

// mayCommit checks who commits. A commit is a sign of life. Without a generation it comes from a tool, or from
// a client that manages its partitions alone; such a one may say who it is all the same, and librdkafka does.
func (g *Coordinator) mayCommit(in CommitOffsets) error {
	if g.kind() == KindShare {
		return g.otherKind(fault.GroupIDNotFound, KindConsumer)
	}
	if in.Generation < 0 && g.memberCount() == 0 {
		return g.checkCopied(in.Positions)
	}
	if in.Generation < 0 && in.Who == (Identity{}) {
		if in.Within != nil { // a producer from before KIP-447, which only its transactional id fences
			return nil
		}
		return fault.New(fault.UnknownMember, "group %q has %d members: only they may commit", g.name, g.memberCount()).
			WithHint("stop its members first")
	}
	if g.managed != nil {
		return g.checkManagedCommit(in)
	}
	m, err := g.of(in.Who, in.Generation)
	if err != nil && len(g.members) == 0 && in.Generation >= 0 {
		return fault.New(fault.IllegalGeneration, "group %q has no members, none of generation %d either",
			g.name, in.Generation).WithHint("join the group again")
	}
	if err != nil {
		return err
	}
	if g.state == Completing && in.Within == nil {
		return g.rebalancing()
	}
	g.touch(m)
	return nil
}

func (g *Coordinator) onDeleteOffsets(in DeleteOffsets) {
	if !g.exists() {
		g.refuse(in.Req, g.notFound())
		return
	}
	read, err := g.subscribed()
	if err != nil {
		g.refuse(in.Req, err)
		return
	}
	answer := OffsetsDeleted{Errs: make([]error, len(in.Partitions))}
	var gone []TopicPartition
	for i, p := range in.Partitions {
		switch _, there := g.rows[p]; {
		case read[p.Topic]:
			answer.Errs[i] = fault.New(fault.GroupSubscribedToTopic, "members of group %q read topic %q", g.name, p.Topic).
				WithHint("stop them, or let them read something else, first")
		case there:
			gone = append(gone, p)
		}
	}
	if len(gone) == 0 {
		g.reply(in.Req, answer)
		return
	}
	g.forget(gone, false, func(err error) {
		if err != nil {
			g.refuse(in.Req, err)
			return
		}
		g.reply(in.Req, answer)
	})
}

func (g *Coordinator) onDelete(in Delete) {
	for _, p := range in.Fenced {
		if _, known := g.rows[p]; !known && !g.deleting {
			g.rows[p] = kept{timeMs: g.wall().UnixMilli(), fenced: true}
		}
	}
	switch {
	case !g.exists():
		g.refuse(in.Req, g.notFound())
		return
	case g.memberCount()+len(g.pending) > 0:
		g.refuse(in.Req, g.notEmpty())
		return
	case g.deleting:
		g.refuse(in.Req, g.beingDeleted())
		return
	case g.deferDelete(in):
		return
	}
	g.forget(slices.SortedFunc(maps.Keys(g.rows), compare), g.stored, func(err error) {
		if err != nil {
			g.refuse(in.Req, err)
			return
		}
		g.reply(in.Req, nil)
	})
}

func (g *Coordinator) notEmpty() error {
	return fault.New(fault.NonEmptyGroup, "group %q has %d members", g.name, g.memberCount()).
		WithHint("stop them first")
}

func (g *Coordinator) beingDeleted() error {
	return fault.New(fault.CoordinatorLoadInProgress, "group %q is being deleted", g.name).WithHint("try again in a moment")
}

// age says what of a group without members is old.
type age struct {
	nowMs    int64
	beforeMs int64 // the retention ago
	lately   bool  // the group had members since then
}

// over reports whether a position may be forgotten.
func (a age) over(k kept) bool {
	switch {
	case k.fenced:
		return false
	case k.expiresMs > 0:
		return k.expiresMs <= a.nowMs
	default:
		return !a.lately && k.timeMs < a.beforeMs
	}
}

// onExpire forgets positions that are older than the retention, counted from when the group became empty
// where that is later, or than their client wants them to be, and the group with its last one.
func (g *Coordinator) onExpire() {
	if !g.idle() || g.kind() == KindShare { // the progress of a share group is in its queues, which do not expire
		return
	}
	before := g.wall().Add(-g.set.Retention)
	a := age{g.wall().UnixMilli(), before.UnixMilli(), g.stored && !g.since.Before(before)}
	var old []TopicPartition
	for _, p := range slices.SortedFunc(maps.Keys(g.rows), compare) {
		if a.over(g.rows[p]) {
			old = append(old, p)
		}
	}
	all := g.stored && len(old) == len(g.rows) && (len(old) > 0 || !a.lately)
	if len(old) > 0 || all {
		g.note("", "%d positions have expired", len(old))
		g.forget(old, all, func(error) {})
	}
}

// onForgetTopics forgets positions in topics that are gone, whoever is in the group.
func (g *Coordinator) onForgetTopics(in ForgetTopics) {
	var gone []TopicPartition
	for _, p := range slices.SortedFunc(maps.Keys(g.rows), compare) {
		if r := g.rows[p]; !r.fenced && r.timeMs <= in.BeforeMs && slices.Contains(in.Topics, p.Topic) {
			gone = append(gone, p)
		}
	}
	if len(gone) > 0 {
		g.note("", "%d positions went with their topics", len(gone))
		g.forget(gone, false, func(error) {})
	}
}

// forgetBytes bounds one batch of deletions.
const forgetBytes = 1 << 20

// forget deletes positions from the log, and the group's metadata too where all is set. Nobody may join
// before that has ended: what follows must not be taken for what was there before.
func (g *Coordinator) forget(gone []TopicPartition, all bool, then func(error)) {
	was := make([]kept, len(gone))
	for i, p := range gone {
		was[i] = g.rows[p]
		delete(g.rows, p) // a commit that comes from here on stands behind the deletion in the log
	}
	g.deleting = g.deleting || all
	g.forgetting++
	frames := g.deletions(gone, all)
	left, failed := len(frames), error(nil)
	for _, frame := range frames {
		g.append(frame, func(err error) {
			if failed == nil {
				failed = err
			}
			if left--; left > 0 {
				return
			}
			g.forgotten(gone, was, all, failed)
			then(failed)
		})
	}
}

// forgotten takes the end of a deletion in. Where it failed, what was there may still be.
func (g *Coordinator) forgotten(gone []TopicPartition, was []kept, all bool, err error) {
	g.forgetting--
	if all {
		g.deleting = false
	}
	if err == nil {
		if all {
			g.stored, g.generation, g.protocolType, g.managed = false, 0, "", nil
		}
		if len(g.rows) == 0 {
			g.authors = authors{}
		}
		return
	}
	if all && g.managed != nil { // the deletion may be in the log all the same
		g.markAll()
	}
	for i, p := range gone {
		if _, again := g.rows[p]; !again {
			g.rows[p] = was[i]
		}
	}
}

// deletions are the batches that delete positions and, where all is set, behind them the metadata.
func (g *Coordinator) deletions(gone []TopicPartition, all bool) (frames [][]byte) {
	var b record.Builder
	flush := func() {
		if b.Count() > 0 {
			frames = append(frames, build(&b))
			b.Reset()
		}
	}
	for _, p := range gone {
		add(&b, record.Record{TimestampMs: g.wall().UnixMilli(), Key: appendKey(nil, g.name, p)})
		if b.Size() >= forgetBytes {
			flush()
		}
	}
	if all && g.managed != nil {
		g.addTombstones(&b)
	} else if all {
		add(&b, record.Record{TimestampMs: g.wall().UnixMilli(), Key: appendMetadataKey(nil, g.name)})
	}
	flush()
	return frames
}

// subscribed returns the topics that members read. A group whose members can't be asked that way must be
// empty.
func (g *Coordinator) subscribed() (map[string]bool, error) {
	if g.kind() == KindShare {
		return nil, g.otherKind(fault.GroupIDNotFound, KindConsumer)
	}
	if g.managed != nil {
		return g.managed.subscribedTopics(), nil
	}
	read := map[string]bool{}
	for _, m := range g.members {
		topics, ok := Subscribed(g.protocolType, m.metadata(g.protocol))
		if !ok {
			return nil, g.notEmpty()
		}
		for _, t := range topics {
			read[t] = true
		}
	}
	return read, nil
}

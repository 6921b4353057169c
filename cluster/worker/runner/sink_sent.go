package runner

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// An older volume snapshot starts like a restart: a new leader epoch begins at the log's end. Only a sink's target shows the difference.
// So a sink commits a bound of what it has sent, before it sends the first record of a leader epoch. The bound covers that whole epoch.
//
// Say the bound is 10, in an epoch that ends at 100. A target that remembers 90 has this log's records, whoever sent them. One that
// remembers 130 has another history, and the sink makes a branch at 100.
//
// Where transforms spread a partition over files or folders, the one that is ahead may be met long after the epoch has begun. There the
// bound is exact, and is committed before each Write.
//
// A task of 0.3.0 sends without raising the bound, and a reset deletes it. A second bound covers what may have been sent like that: the log
// as it is then, and everything during an upgrade. Records between the two bounds are skipped without proof, so the sink warns.
//
// A history.Rewriter compares records with its target by itself, and only gets the higher of the two bounds.
//
// Invariant: the bound passes a record only after a connect.Skipper has been asked about it. So no failed attempt erases the evidence.

// sentBound limits what this history of a partition may have sent to the target.
type sentBound struct {
	sent     record.Offset
	scope    boundScope
	exceeded int64 // when the target last had more, in Unix seconds

	sentEpoch record.Epoch  // of the last record that has raised sent; the log no longer tells once that is deleted
	assumed   record.Offset // the second bound
	doubted   int64         // when the target last had offsets that may be of either history, in Unix seconds
}

// boundScope is stored.
type boundScope uint8

const (
	boundUnknown boundScope = iota
	boundEpoch              // up to history.Log.Boundary of sent
	boundExact
)

// assumedAll is sentBound.assumed until an upgrade is finished.
const assumedAll record.Offset = math.MaxInt64

func (k *sink) boundScope() boundScope {
	switch plugin := k.plugin.(type) {
	case history.Rewriter:
		return boundEpoch
	case connect.Skipper:
		if spreader, ok := plugin.(history.Spreader); ok && spreader.Spreads() || k.Transform != nil && plugin.Routes() {
			return boundExact
		}
		return boundEpoch
	}
	return boundUnknown
}

// boundsOutdated reports whether an upgrade has begun or ended since beginBounds.
func (k *sink) boundsOutdated() bool {
	p := k.parts[0]
	return p.scope != boundUnknown && (p.assumed == assumedAll) != (meta.KnowLosses(k.table) != nil)
}

// beginBounds converts the stored bounds to this attempt's scope.
func (k *sink) beginBounds() error {
	scope, upgrading := k.boundScope(), meta.KnowLosses(k.table) != nil
	err := each(len(k.parts), func(i int) (err error) {
		p := k.parts[i]
		if p.assume(scope, upgrading, k.Upgraded); scope == boundExact {
			p.sent, err = k.limitOf(p, p.sentBound, 0)
		}
		p.scope = scope
		return err
	})
	if plugin, ok := k.plugin.(history.Rewriter); ok && err == nil {
		return k.publishBounds(plugin)
	}
	return err
}

func (k *sink) publishBounds(plugin history.Rewriter) error {
	limits, ends := make([]record.Offset, len(k.parts)), history.Ends{}
	err := each(len(k.parts), func(i int) (err error) {
		if p := k.parts[i]; p.done < p.end {
			limits[i], err = k.limitOf(p, p.sentBound, 0)
		}
		return err
	})
	for i, p := range k.parts {
		ends[p.name()] = max(limits[i], p.assumed)
	}
	plugin.SentBefore(ends)
	return err
}

// assume notes what may have been sent without a bound. upgraded is Attempt.Upgraded: 0.3.0 may then have written without any commit.
func (p *part) assume(scope boundScope, upgrading, upgraded bool) {
	n, ours := noteOf(p.stored)
	first := p.scope == boundUnknown
	if first && ours && n.topic == p.topic.ID.String() { // 0.3.0 has committed it
		p.sent = max(p.sent, p.done)
	}
	switch {
	case scope == boundUnknown:
		p.sentBound = sentBound{}
	case upgrading:
		p.assumed = assumedAll
	case p.assumed == assumedAll, first, upgraded:
		p.assumed = p.end
	}
}

// inherit adds the bound that an earlier attempt has committed while this one ran.
func (p *part) inherit(n note) {
	if n.topic == p.topic.ID.String() && n.branch == p.branch && p.scope != boundUnknown {
		p.sent, p.sentEpoch = max(p.sent, n.sent, n.offset), max(p.sentEpoch, n.sentEpoch)
	}
}

// limitOf returns the end of the offsets that a bound covers. claimed is how far the target says that the log has reached.
func (k *sink) limitOf(p *part, bound sentBound, claimed record.Offset) (record.Offset, error) {
	if p.scope == boundExact {
		return bound.sent, nil
	}
	l, err := k.logSince(k.calls, p.topic, p.number, p.leaderEpoch, claimed)
	if err != nil {
		return 0, err
	}
	return bound.endIn(l)
}

// endIn returns the end of the leader epoch that the bound covers.
func (b sentBound) endIn(l history.Log) (record.Offset, error) {
	end, err := l.Boundary(b.sent)
	if err != nil || end > l.Start || b.sentEpoch == 0 || b.sentEpoch > l.Epoch {
		return end, err
	}
	_, later, err := l.EpochEnd(b.sentEpoch) // the start of a log looks like that of an epoch
	return max(end, later), err
}

// send is the plugin's Write, after the checks of its target.
func (k *sink) send(records []connect.Record, raw []fetched) error {
	_, skips := k.plugin.(connect.Skipper)
	if _, books := k.plugin.(connect.Bookkeeper); books && !skips {
		for i := range records {
			records[i].Digest = history.Digest(&raw[i].Record)
		}
	}
	if k.parts[0].scope == boundUnknown {
		return k.writePlugin(records, raw)
	}
	if err := k.checkRemembered(records); err != nil {
		return err
	}
	if err := k.raiseBounds(raw); err != nil {
		return err
	}
	return k.writePlugin(records, raw)
}

// raiseBounds commits unless the committed bounds cover the records.
func (k *sink) raiseBounds(raw []fetched) error {
	due := false
	for i := range raw {
		if f, p := &raw[i], raw[i].part; f.Offset >= p.sent {
			due = due || p.scope == boundExact || f.epoch != p.sentEpoch
			p.sent, p.sentEpoch = f.Offset+1, f.epoch
		}
	}
	if !due {
		return nil
	}
	err := k.commitPaced(slices.ContainsFunc(k.parts, func(p *part) bool { return max(p.sent, p.done) < p.end }))
	if err == nil && k.attemptCtx.Err() != nil {
		return errReopen // the next attempt may have read the old bound, and overwrite this one
	}
	return err
}

// checkRemembered returns errReopen if the target has offsets of another history.
func (k *sink) checkRemembered(records []connect.Record) error {
	plugin, ok := k.plugin.(connect.Skipper)
	if !ok {
		return nil
	}
	ends, err := plugin.Remembered(k.calls, records)
	ahead := func(p *part) bool { return ends[p.name()] > p.sent }
	if err != nil || !slices.ContainsFunc(k.parts, ahead) {
		return err
	}
	if err := k.commit(k.calls, false); err != nil { // it inherits the bounds of an attempt that is being replaced
		return err
	}
	return k.judge(ahead, func(p *part) (forked bool, _ error) {
		end := ends[p.name()]
		limit, err := k.limitOf(p, p.sentBound, end)
		if err != nil {
			return false, err
		}
		possible := max(limit, p.assumed)
		if end > possible { // a replaced attempt may have written more of that epoch
			if possible, err = k.limitOf(p, sentBound{sent: possible}, end); err != nil {
				return false, err
			}
		}
		switch from := max(limit, p.done); {
		case end > possible:
			k.noteExceeded(p, limit)
			p.forkAt(limit, k.Task.Now())
			return true, nil
		case end > from:
			k.noteDoubted(p, from)
		}
		if p.scope != boundExact { // one file or folder says nothing of the others
			p.sent = max(p.sent, end)
		}
		return false, nil
	})
}

// judge checks the suspect partitions concurrently. It returns errReopen if one has forked; closing the sink commits the branch.
func (k *sink) judge(suspect func(*part) bool, check func(*part) (forked bool, _ error)) error {
	parts := slices.DeleteFunc(slices.Clone(k.parts), func(p *part) bool { return !suspect(p) })
	forked := make([]bool, len(parts))
	err := each(len(parts), func(i int) (err error) {
		forked[i], err = check(parts[i])
		return err
	})
	if err == nil && slices.Contains(forked, true) {
		return errReopen
	}
	return err
}

func (k *sink) noteExceeded(p *part, limit record.Offset) {
	if !k.isRecent(p.exceeded) {
		k.log.Warn("target has offsets that the sink has never sent", "topic", p.topic.Name, "partition", p.number, "offset", limit)
	}
	p.exceeded = k.Task.Now().Unix()
}

func (k *sink) noteDoubted(p *part, from record.Offset) {
	if !k.isRecent(p.doubted) {
		k.log.Warn("target has offsets that the sink has no note of sending", "topic", p.topic.Name, "partition", p.number, "offset", from)
	}
	p.doubted = k.Task.Now().Unix()
}

func (s *taskEnv) isRecent(seconds int64) bool {
	return seconds != 0 && s.Task.Now().Sub(time.Unix(seconds, 0)) < forkWarningTime
}

// forkAt begins a branch. Its id is random, since nothing in the cluster distinguishes two restores of one backup or snapshot.
func (p *part) forkAt(at record.Offset, now time.Time) {
	p.branch, p.forkedAt, p.inferred = p.branch.Fork(at, fmt.Sprint(rand.Uint64())), now.Unix(), false
	p.fetched, p.sent, p.sentEpoch, p.assumed = min(p.fetched, at), at, 0, min(p.assumed, at)
}

func (p *part) doubtedWarning() string {
	return fmt.Sprintf("the target has offsets of topic %s that this sink has no note of sending, and it takes them for the same records. "+
		"That is right after a reset of its offsets or a task of 0.3.0. After a start from an older snapshot or a recreated topic, "+
		"new records are skipped: deliver them to a new target, from the offsets in the node's log", p.topic.Name)
}

func (p *part) exceededWarning() string {
	return fmt.Sprintf("the target has offsets of topic %s that this sink has never sent, as after a start from an older snapshot or a "+
		"recreated topic: no new record is skipped, but check the target for repeated ones. The node's log has the offsets. After a "+
		"snapshot, check all other connectors too", p.topic.Name)
}

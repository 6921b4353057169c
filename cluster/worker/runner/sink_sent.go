package runner

import (
	"cmp"
	"fmt"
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
// A task of 0.3.0 sends without raising the bound. So until an upgrade is finished, a target that is ahead only causes a warning.
// After a return to that release, a stored bound may be older than its writes, so the next upgrade discards the bound.
//
// Invariant: the bound passes a record only after a connect.Skipper has been asked about it. So no failed attempt erases the evidence.

// sentBound limits what this history of a partition may have sent to the target.
type sentBound struct {
	sent     record.Offset
	scope    boundScope
	exceeded int64 // when the target last had more, in Unix seconds

	sentEpoch record.Epoch // of the last record that has raised sent; the log no longer tells once that is deleted
	assumed   bool         // the sink began without a note, and has not written since
	doubted   int64        // when the target last had offsets that may be of either history, in Unix seconds
}

// boundScope is stored.
type boundScope uint8

const (
	boundUnknown boundScope = iota
	boundEpoch              // up to history.Log.Boundary of sent
	boundExact
	boundAdvisory // like boundEpoch, but a task of 0.3.0 may have sent more
)

func (k *sink) boundScope() boundScope {
	skipper, skips := k.plugin.(connect.Skipper)
	switch _, collides := k.plugin.(history.Collider); {
	case !skips && !collides:
		return boundUnknown
	case meta.KnowLosses(k.table) != nil:
		return boundAdvisory
	case skips && k.Transform != nil && skipper.Routes():
		return boundExact
	}
	return boundEpoch
}

// beginBounds converts the stored bounds to this attempt's scope. Without one, the whole log may have been sent.
func (k *sink) beginBounds() error {
	scope := k.boundScope()
	return each(len(k.parts), func(i int) (err error) {
		p := k.parts[i]
		switch {
		case scope == boundUnknown:
			p.sentBound = sentBound{}
		case p.scope == boundUnknown:
			_, ours := noteOf(p.stored)
			p.sent, p.assumed = p.end, !ours
		case p.scope == boundAdvisory && scope != boundAdvisory, k.Upgraded:
			p.sent = p.end
		case scope == boundExact:
			p.sent, err = k.limitOf(p, p.sentBound, 0)
		}
		p.scope, p.inherited = scope, p.sentBound
		return err
	})
}

// inherit adds the bound that an earlier attempt has committed while this one ran.
func (p *part) inherit(n note) {
	if n.topic == p.topic.ID.String() && n.branch == p.branch && p.scope != boundUnknown {
		for _, b := range []*sentBound{&p.sentBound, &p.inherited} {
			b.sent, b.sentEpoch, b.assumed = max(b.sent, n.sent, n.offset), max(b.sentEpoch, n.sentEpoch), b.assumed && n.assumed
		}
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

// send is the plugin's Write, between the checks of its target.
func (k *sink) send(records []connect.Record, raw []fetched) error {
	if k.parts[0].scope == boundUnknown {
		return k.plugin.Write(k.calls, records)
	}
	if err := k.checkRemembered(records); err != nil {
		return err
	}
	if err := k.raiseBounds(raw); err != nil {
		return err
	}
	err := k.plugin.Write(k.calls, records)
	return cmp.Or(k.checkCollisions(), err)
}

// raiseBounds commits unless the committed bounds cover the records.
func (k *sink) raiseBounds(raw []fetched) error {
	due := false
	for i := range raw {
		p := raw[i].part
		due = due || p.assumed
		p.sentBefore, p.assumed = p.sent, false
	}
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
	ahead := func(p *part) bool { return ends[p.name()] > p.sent || p.assumed && ends[p.name()] > p.done }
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
		switch {
		case end > limit && p.scope != boundAdvisory:
			k.noteExceeded(p, limit)
			p.forkAt(limit, k.Task.Now())
			return true, nil
		case p.assumed:
			k.noteDoubted(p, p.done)
		case end > limit:
			k.noteDoubted(p, limit)
		}
		p.sent = max(p.sent, end)
		return false, nil
	})
}

// checkCollisions warns if the target had the id of a record that was never sent. If the target has dropped the record, it returns
// errReopen, and the record is sent again with the id of a new branch.
func (k *sink) checkCollisions() error {
	plugin, ok := k.plugin.(history.Collider)
	if !ok {
		return nil
	}
	ends, dropped := plugin.Collided()
	if len(ends) == 0 {
		return nil
	}
	unsent := func(p *part) bool { return ends[p.name()] > max(p.sentBefore, p.inherited.sent) }
	return k.judge(unsent, func(p *part) (forked bool, _ error) {
		limit, err := k.limitOf(p, p.inherited, ends[p.name()])
		if err != nil || ends[p.name()] <= limit {
			return false, err
		}
		if p.scope == boundAdvisory {
			k.noteDoubted(p, limit)
			return false, nil
		}
		if k.noteExceeded(p, limit); dropped {
			p.forkAt(max(limit, p.sentBefore), k.Task.Now())
		}
		return dropped, nil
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

func (k *sink) isRecent(seconds int64) bool {
	return seconds != 0 && k.Task.Now().Sub(time.Unix(seconds, 0)) < forkWarningTime
}

// forkAt begins a branch. Its id is random, since nothing in the cluster distinguishes two restores of one backup or snapshot.
func (p *part) forkAt(at record.Offset, now time.Time) {
	p.branch, p.forkedAt, p.inferred = p.branch.Fork(at, fmt.Sprint(rand.Uint64())), now.Unix(), false
	p.fetched, p.sent, p.sentEpoch = min(p.fetched, at), at, 0
}

func (p *part) doubtedWarning() string {
	return fmt.Sprintf("the target has offsets of topic %s that this sink has no note of sending, and it takes them for the same records. "+
		"That is right after a reset of its offsets or a task of 0.3.0. After a start from an older snapshot, new records are skipped or "+
		"replace others: deliver them to a new target, from the offsets in the node's log", p.topic.Name)
}

func (p *part) exceededWarning() string {
	result := "new records may have replaced the documents with those ids; restore those from a backup of the target if you need them"
	if p.forkedAt >= p.exceeded {
		result = "no new record is skipped, but check the target for repeated ones"
	}
	return fmt.Sprintf("the target has offsets of topic %s that this sink has never sent, as after a start from an older snapshot or a "+
		"recreated topic: %s. The node's log has the offsets. After a snapshot, check all other connectors too", p.topic.Name, result)
}

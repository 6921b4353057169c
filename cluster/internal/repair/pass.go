package repair

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// A pass reads a log once. At each gap, a range of damaged entries, it asks the peers for every index. What none can supply is lost:
// it stays as it is, or is given up, which leaves its offsets without records. With * for damage:
//
//	local    4  5* 6* 7
//	peer     4* 5  6* 7
//	result   4  5  6* 7     one entry is repaired, and the offsets of entry 6 are lost

// flushBytes is how many bytes of replacements a pass holds before it has their buckets rewritten.
const flushBytes = 16 << 20

// Pass verifies a log, and repairs what it can.
type Pass struct {
	Log
	// Peers returns the copies of the replicas that respond, and why others do not. Nil for none.
	Peers func(ctx context.Context, index uint64) ([]Copy, error)
	// GiveUpTo, if it is set, makes the pass give up what is lost, after saving it in this folder. No replica may run on the log.
	GiveUpTo string
	// BeforeLoss gets all that is lost so far, before the log forgets it. An error ends the pass. May be nil.
	BeforeLoss func(Losses) error
	// DryRun changes nothing.
	DryRun bool
}

// Result is the outcome of a Pass.
type Result struct {
	Tail      state.Tail    // as the pass found it; zero without a log
	End       record.Offset // after the last entry
	Repaired  int           // entries
	Lost      Losses
	FirstLost uint64 // the index of the first lost entry
	Unasked   error  // why a peer that may have a lost entry has not responded
}

// Loss is the offsets [From, To) of damaged entries, one of which has Index. Open means that more may follow, up to the end of the log.
type Loss struct {
	Index    uint64
	From, To record.Offset
	Open     bool
}

// Losses are ascending.
type Losses []Loss

// String is like "offsets 10 to 19, offsets from 70 on".
func (all Losses) String() string {
	parts := make([]string, len(all))
	for i, l := range all {
		switch {
		case l.Open && l.To > l.From: // no new record gets the first offsets, so to readers they are a hole
			parts[i] = fmt.Sprintf("offsets %d to %d, offsets from %d on", l.From, l.To-1, l.To)
		case l.Open:
			parts[i] = fmt.Sprintf("offsets from %d on", l.From)
		case l.From == l.To:
			parts[i] = fmt.Sprintf("an entry without records before offset %d", l.From)
		default:
			parts[i] = fmt.Sprintf("offsets %d to %d", l.From, l.To-1)
		}
	}
	return strings.Join(parts, ", ")
}

// pass is a Pass in progress.
type pass struct {
	Pass
	Result
	stored  partition.StoredLog
	prev    state.Entry // the previous entry; without a frame at the start of the log
	guessed bool        // prev stands for a lost entry that is not given up, so nothing may be built from it

	pending      []state.Entry
	pendingBytes int
}

// gap is the damaged entries [first, last]. Their offsets lie before end if exact is set; otherwise end is a lower bound.
type gap struct {
	first, last uint64
	end         record.Offset
	exact       bool
	timeMs      int64 // the append time of the entry after them; 0 without one
}

// Run blocks until the whole log is read. Errors: those of ctx and of the store; fault.CorruptRecord if the log's rows are damaged.
func (c Pass) Run(ctx context.Context) (_ Result, err error) {
	p := &pass{Pass: c}
	if p.Tail, p.stored, err = p.open(); err != nil || p.Tail.First == 0 {
		return Result{}, err
	}
	p.prev = state.Entry{Last: p.Tail.LogStart - 1, MaxTimestampMs: -1}
	for next := p.Tail.First; next <= p.Tail.Last; {
		if next, err = p.step(ctx, next); err != nil {
			return p.Result, fmt.Errorf("repair replica %d: %w", p.ID, err)
		}
	}
	p.End, err = max(p.prev.Next(), p.Tail.LogStart), p.flush()
	return p.Result, err
}

// step handles some intact entries or one gap, and returns the next index.
func (p *pass) step(ctx context.Context, from uint64) (uint64, error) {
	got, err := p.read(from, p.Tail.Last+1)
	if fault.CodeOf(err) == fault.OffsetOutOfRange {
		if now, _, _ := p.open(); now.First > from { // retention has overtaken the pass
			p.prev = state.Entry{Last: now.LogStart - 1, MaxTimestampMs: -1}
			return now.First, nil
		}
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return 0, err
	}
	if len(got) == 0 {
		g, err := p.measure(from)
		if err != nil {
			return 0, err
		}
		return g.last + 1, p.fill(ctx, g)
	}
	for _, e := range got {
		if aligned, changed := p.align(e); !changed {
			p.prev, p.guessed = e, p.guessed && raftlog.Follows(e)
		} else if err := p.replace(aligned); err != nil {
			return 0, err
		}
	}
	return p.prev.Through() + 1, nil
}

// align corrects an entry without records that a witness has built from a placeholder; see partition/witness.go.
func (p *pass) align(e state.Entry) (_ state.Entry, changed bool) {
	if !raftlog.Follows(e) || p.prev.Frame == nil || p.guessed || e.Base >= p.prev.Next() {
		return e, false
	}
	built, err := raftlog.FromRaft(raftlog.ToRaft(e), p.prev)
	return built, err == nil
}

// measure finds the end of a gap. Only an entry with a payload has an offset that can be trusted; see align.
func (p *pass) measure(first uint64) (gap, error) {
	g := gap{first: first, last: first}
	for i := first + 1; i <= p.Tail.Last && !g.exact; i++ {
		switch e, err := p.entry(i); {
		case err != nil:
			return g, err
		case e.Frame != nil:
			g.end, g.exact, g.timeMs = max(g.end, e.Base), !raftlog.Follows(e), cmp.Or(g.timeMs, e.AppendTimeMs)
		case i > g.last+1:
			return g, nil // another gap
		default:
			g.last = i
		}
	}
	if !g.exact {
		g.end = max(g.end, p.stored.RemoteEnd, p.Tail.LogStart)
	} else if p.prev.Frame == nil {
		p.prev.Last = min(p.prev.Last, g.end-1) // entries may lie before the log start
	}
	return g, nil
}

// fill replaces the entries of a gap.
func (p *pass) fill(ctx context.Context, g gap) error {
	for i := g.first; i <= g.last && p.Peers != nil; i++ {
		own, err := p.Copy(i)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return err
		}
		peers, unasked := p.Peers(ctx, i)
		e, ok := replacement(i, p.stored.TermAt(i), own, peers)
		if !ok || !p.fits(e, g) {
			p.Unasked = cmp.Or(p.Unasked, unasked)
			continue
		}
		if err := p.lose(gap{first: g.first, last: i - 1, end: e.Base, exact: !raftlog.Follows(e), timeMs: e.AppendTimeMs}); err != nil {
			return err
		}
		if e.Type == state.EntryCompacted {
			e = p.cutRun(e, i, g)
		}
		e, _ = p.align(e)
		if err := p.replace(e); err != nil {
			return err
		}
		i, g.first = e.Through(), e.Through()+1
	}
	return p.lose(g)
}

// fits rejects records for whose offsets the gap has no room. It takes a membership change only in a recovery, which resets the
// membership: a witness may have passed over the change, and its tail does not show that. The balancer renews such a replica.
func (p *pass) fits(e state.Entry, g gap) bool {
	if e.Type == state.EntryConf {
		return p.GiveUpTo != ""
	}
	return e.Type != state.EntryRecords || !g.exact || e.Last < g.end
}

// cutRun returns the part of a peer's run that lies in a gap, from an index on.
func (p *pass) cutRun(run state.Entry, from uint64, g gap) state.Entry {
	end := run.Next()
	if run.Through() > g.last || g.exact {
		end = min(end, g.end)
	}
	prev := p.prev
	prev.AppendTimeMs = max(prev.AppendTimeMs, min(run.AppendTimeMs, g.timeMs))
	return emptyRun(prev, from, min(run.Through(), g.last), run.Term, end)
}

func (p *pass) replace(e state.Entry) error {
	p.Repaired++
	return p.write(e)
}

func (p *pass) write(e state.Entry) error {
	p.prev, p.guessed = e, false
	p.pending, p.pendingBytes = append(p.pending, e), p.pendingBytes+len(e.Frame)
	if p.pendingBytes < flushBytes {
		return nil
	}
	return p.flush()
}

// flush stores the pending replacements, and reads them back.
func (p *pass) flush() error {
	if p.BeforeLoss != nil && len(p.Lost) > 0 {
		if err := p.BeforeLoss(p.Lost); err != nil {
			return err
		}
	}
	pending := p.pending
	p.pending, p.pendingBytes = nil, 0
	if p.DryRun || len(pending) == 0 {
		return nil
	}
	if err := p.Store.Repair(p.ID, pending); err != nil {
		return fmt.Errorf("store the repairs of replica %d: %w", p.ID, err)
	}
	for _, e := range pending {
		if got, err := p.entry(e.Index); err == nil && got.Frame == nil {
			return fault.New(fault.CorruptRecord, "entry %d of replica %d cannot be read after its repair", e.Index, p.ID)
		}
	}
	return nil
}

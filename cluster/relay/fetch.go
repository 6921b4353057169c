package relay

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// maxFetchBytes bounds what one member answers with to one question, but for a batch that is larger. A reader that takes
// more asks again.
const maxFetchBytes = 4 << 20

// fetch is broker.Fetch for another member.
type fetch struct {
	call
	f broker.Fetch
}

func (q fetch) name() call { return q.call }

func (q fetch) put(p broker.Inner, answer func(any)) func() {
	return p.Fetch(q.f, func(a broker.Fetched) { answer(a) })
}

// Fetch implements broker.Port. What a replica of this member has is read here, whoever leads; the leaders are asked for the
// rest, and wait for what is not there yet, unless the reader is Near. MinBytes is meant for each of them.
func (r *Relay) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	g := &fetching{r: r, f: f, done: done}
	g.begin()
	if len(g.far) == 0 {
		return r.Inner.Fetch(f, done)
	}
	g.attempt()
	return g.abandon
}

// fetching is a Fetch for which other members are asked. One goroutine at a time works on it.
type fetching struct {
	r       *Relay
	f       broker.Fetch
	done    func(broker.Fetched)
	retries int
	gone    atomic.Bool // nobody waits any more
	round   atomic.Pointer[round]

	routes []route
	near   []int // partitions that are led elsewhere and have a replica here
	far    []int // partitions that are led elsewhere
	out    []broker.FetchedPartition
	frees  []func()
}

// begin finds who answers.
func (g *fetching) begin() {
	g.near, g.far, g.frees = nil, nil, nil
	g.routes = make([]route, len(g.f.Partitions))
	for i, p := range g.f.Partitions {
		at := place{broker.TopicRef{Name: p.Topic, ID: p.TopicID}, p.Partition}
		g.routes[i] = g.r.lead(at)
		if g.routes[i].member == g.r.o.Self {
			continue
		}
		g.far = append(g.far, i)
		if t, err := g.r.Topic(broker.Who{}, at.topic); err == nil && has(t, p.Partition, g.r.o.Self) {
			g.near = append(g.near, i)
		}
	}
}

// attempt reads first what is here already of partitions that others lead.
func (g *fetching) attempt() {
	g.out = make([]broker.FetchedPartition, len(g.f.Partitions))
	if len(g.near) == 0 {
		g.askLeaders(nil)
		return
	}
	now := g.part(g.near, g.f.MaxBytes)
	if !now.Near {
		now.Deadline, now.MinBytes = time.Time{}, 0
	}
	g.r.Inner.Fetch(now, func(a broker.Fetched) {
		g.frees = append(g.frees, a.Release)
		found := map[int]bool{}
		for n, i := range g.near {
			// A replica that is behind its leader may refuse what that one has: the leader is asked then.
			if p := a.Partitions[n]; p.Err == nil && len(p.Batches) > 0 {
				g.out[i], found[i] = p, true
			}
		}
		g.askLeaders(found)
	})
}

// part is the question for some of the partitions.
func (g *fetching) part(which []int, most int) broker.Fetch {
	f := g.f
	f.MaxBytes = most
	f.Partitions = make([]broker.FetchPartition, len(which))
	for n, i := range which {
		f.Partitions[n] = g.f.Partitions[i]
	}
	return f
}

// round is one question to each of several members.
type round struct {
	g       *fetching
	shares  []share
	cancels []func()
	frees   []func() // of their answers
	left    atomic.Int64
	hurried atomic.Bool // somebody has answered, or nobody waits: the others say what they have
	asked   atomic.Bool // all have been asked: cancels is complete
	ended   atomic.Bool // cancels have run
}

// askLeaders asks for everything that is not there yet. What has been found waits for nobody.
func (g *fetching) askLeaders(found map[int]bool) {
	var rest []int
	for i := range g.f.Partitions {
		if !found[i] {
			rest = append(rest, i)
		}
	}
	w := &round{g: g, shares: shareOut(rest, func(i int) record.MemberID { return g.routes[i].member })}
	w.frees = make([]func(), len(w.shares))
	if len(w.shares) == 0 {
		g.finish()
		return
	}
	most := max(1, (g.f.MaxBytes-sizeOf(g.out))/len(w.shares))
	w.left.Store(int64(len(w.shares)))
	w.cancels = make([]func(), len(w.shares))
	g.round.Store(w)
	for n, s := range w.shares {
		f := g.part(s.places, most)
		if len(found) > 0 || g.gone.Load() {
			f.Deadline = time.Time{}
		}
		w.cancels[n] = g.askOne(w, n, f)
	}
	w.asked.Store(true)
	if w.hurried.Load() || g.gone.Load() {
		w.hurry()
	}
}

// askOne asks a member for its share.
func (g *fetching) askOne(w *round, n int, f broker.Fetch) (cancel func()) {
	r, s := g.r, w.shares[n]
	if s.member != r.o.Self {
		f.MaxBytes, f.Borrow = min(f.MaxBytes, maxFetchBytes), false
	}
	q := fetch{r.newCall(), f}
	deadline := r.o.Now()
	if f.Deadline.After(deadline) {
		deadline = f.Deadline
	}
	return askAbout(r, g.routes[s.places[0]], deadline.Add(patience), q.call, q, func(a broker.Fetched, err error) {
		w.answered(n, a, err)
	})
}

// answered takes what a member has said.
func (w *round) answered(n int, a broker.Fetched, err error) {
	g, s := w.g, w.shares[n]
	whole, news := len(a.Partitions) == len(s.places), false
	for k, i := range s.places {
		if whole {
			g.out[i] = a.Partitions[k]
		} else {
			g.out[i] = broker.FetchedPartition{Err: orShort(err), HighWatermark: -1, LastStable: -1, LogStart: -1}
		}
		g.out[i].Err = g.r.heard(s.member, g.out[i].Err)
		news = news || g.out[i].Err != nil || len(g.out[i].Batches) > 0
	}
	w.frees[n] = a.Release
	if news {
		w.hurry()
	}
	if w.left.Add(-1) == 0 {
		g.frees = append(g.frees, w.frees...)
		g.finish()
	}
}

// hurry has all members answer with what they have.
func (w *round) hurry() {
	w.hurried.Store(true)
	if w.asked.Load() && w.ended.CompareAndSwap(false, true) {
		for _, cancel := range w.cancels {
			cancel()
		}
	}
}

// abandon ends the wait early.
func (g *fetching) abandon() {
	g.gone.Store(true)
	if w := g.round.Load(); w != nil {
		w.hurry()
	}
}

// finish answers, or asks again where nothing was found because a leader has moved.
func (g *fetching) finish() {
	moved := false
	for i := range g.out {
		moved = moved || movable(g.out[i].Err)
	}
	delay := leaderBackoff.Delay(g.retries)
	if moved && sizeOf(g.out) == 0 && !g.gone.Load() && g.r.canRetry(delay, g.f.Deadline) {
		g.free()
		g.retries++
		time.AfterFunc(delay, func() {
			g.begin()
			g.attempt()
		})
		return
	}
	g.cut()
	g.done(broker.Fetched{Partitions: g.out, Release: g.free})
}

func (g *fetching) free() {
	for _, free := range g.frees {
		if free != nil {
			free()
		}
	}
	g.frees = nil
}

// cut holds the answer to its limit, as one member does: what does not fit is left out, but for the first.
func (g *fetching) cut() {
	got := 0
	for i := range g.out {
		n := sizeOf(g.out[i : i+1])
		if got > 0 && got+n > g.f.MaxBytes {
			g.out[i].Batches, g.out[i].Aborted = nil, nil
			continue
		}
		got += n
	}
}

func sizeOf(parts []broker.FetchedPartition) (n int) {
	for i := range parts {
		for _, b := range parts[i].Batches {
			n += len(b)
		}
	}
	return n
}

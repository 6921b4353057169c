package txn

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// walk gives a coordinator requests of version 2 in any order, of the last few epochs, while writes and markers fail and terms
// end. It returns what is broken first. With lie, some writes that are lost are said to have succeeded.
func walk(t *testing.T, seed uint64, lie bool) error {
	rng := rand.New(rand.NewPCG(seed, 0))
	b := newBench(t, []record.ProducerEpoch{0, 32760}[seed%2], Empty)
	j := judge{b: b, asked: map[ReqID]Request{}, given: []Producer{b.stored().Producer}, ends: map[Producer]bool{}, owed: map[debt]bool{}}
	slow := fault.New(fault.RequestTimedOut, "slow")
	for range 400 {
		switch n := rng.IntN(100); {
		case n < 30:
			p := j.given[max(0, len(j.given)-1-rng.IntN(8)/5)]
			verb := []string{"add2", "add2", "add2", "add2", "add2", "commit2", "commit2", "abort2", "init", "hand"}[rng.IntN(10)]
			if verb == "init" && rng.IntN(2) == 0 {
				p = noProducer
			}
			in := parse(fmt.Sprintf("%s %d/%d %c", verb, p.ID, p.Epoch, 'a'+rng.IntN(3)))
			j.asked[b.send(in)] = in
		case n < 60 && len(b.appends) > 0:
			b.write(!lie || rng.IntN(4) > 0, nil)
		case n < 64 && len(b.appends) > 0:
			b.write(rng.IntN(2) == 0, slow)
		case n < 85 && len(b.marks) > 0:
			j.mark([]error{nil, nil, nil, slow}[rng.IntN(4)])
		case n < 88 && b.wantsID:
			b.wantsID, b.ids = false, b.ids+1
			b.step(Allocated{ID: b.ids})
		case n >= 98:
			clear(j.asked)
			b.takeOver()
		case n >= 88:
			b.pass(time.Duration(rng.IntN(400)) * time.Millisecond)
		}
		j.look()
	}
	for range 100 {
		for len(b.marks) > 0 {
			j.mark(nil)
		}
		if len(b.appends) > 0 {
			b.write(true, nil)
		} else if b.wantsID {
			b.settle()
		}
		j.look()
		b.pass(200 * time.Millisecond)
	}
	if j.err == nil && (len(j.asked)+len(j.owed) > 0 || !b.last.Idle) {
		return fmt.Errorf("in the end %v are not answered and %v have no marker; idle %v", j.asked, j.owed, b.last.Idle)
	}
	return j.err
}

// debt is a partition that a transaction was allowed to write to, and that has no marker of it yet.
type debt struct {
	Producer
	topic string
}

type judge struct {
	b     *bench
	asked map[ReqID]Request
	given []Producer
	ends  map[Producer]bool // whether the transaction of an epoch is committed, as somebody was told
	owed  map[debt]bool
	err   error
}

func (j *judge) ended(p Producer, commit bool) {
	if was, ok := j.ends[p]; ok && was != commit && j.err == nil {
		j.err = fmt.Errorf("the transaction of %v ends both ways", p)
	}
	j.ends[p] = commit
}

func (j *judge) mark(err error) {
	m := j.b.marks[0]
	p := Producer{m.Marker.Producer, m.Marker.Epoch - 1}
	if j.ended(p, m.Marker.Commit); err == nil {
		delete(j.owed, debt{p, m.Topic})
	}
	j.b.mark(err)
}

// look judges the replies of the last steps.
func (j *judge) look() {
	fresh := j.b.fresh
	j.b.fresh = nil
	for _, r := range fresh {
		in := j.asked[r.Req]
		if delete(j.asked, r.Req); r.Err != nil {
			continue
		}
		switch in := in.(type) {
		case Add:
			for d := range j.owed {
				if d.Producer != in.Producer && j.err == nil {
					j.err = fmt.Errorf("%v begins while %v has no marker", in.Producer, d)
				}
			}
			j.owed[debt{in.Producer, in.Partitions[0].Topic}] = true
		case End:
			j.ended(in.Producer, in.Commit)
		}
		if p, ok := r.Answer.(Producer); ok {
			last := j.given[len(j.given)-1]
			if (p.ID < last.ID || p.ID == last.ID && p.Epoch < last.Epoch || p.Epoch < 0 || p.Epoch == lastEpoch) && j.err == nil {
				j.err = fmt.Errorf("%v is given behind %v", p, last)
			}
			if p != last {
				j.given = append(j.given, p)
			}
		}
	}
}

// Goal: a transaction ends one way, every partition that it was allowed gets its marker before the next begins, epochs only
// grow, and all is answered. Method: random walks. The control has a log that lies.
func TestRandomWalks(t *testing.T) {
	seen := false
	for seed := range uint64(500) {
		if err := walk(t, seed, false); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		seen = seen || walk(t, seed, true) != nil
	}
	if !seen {
		t.Error("the control passes")
	}
}

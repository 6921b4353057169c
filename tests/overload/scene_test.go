//go:build integration && linux

package overload

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// roundsUnderLoad is how often the healthy clients must progress after every crowd has proved that it misbehaves.
const roundsUnderLoad = 5

// crowdsStarted makes the names of crowds unique, and with them those of their consumers and applications.
var crowdsStarted atomic.Int64

// scene is one scenario in a world.
type scene struct {
	*world
	ctx     context.Context // ends when the visitors are to leave
	running sync.WaitGroup
	crowds  []*crowd
	logFrom []int // the length of each node's log at the start

	// together gives each flood an address of its own, so that they fill whole shares. One may then find no room at all.
	together bool
}

// play runs a scenario, sends its visitors away, and checks the nodes and the healthy clients.
func (w *world) play(t *testing.T, scenario func(*scene)) {
	w.TB = t
	w.healthy.progress()
	ctx, dismiss := context.WithCancel(t.Context())
	s := &scene{world: w, ctx: ctx}
	for _, server := range w.servers {
		s.logFrom = append(s.logFrom, len(server.Log()))
	}
	defer s.watchMemory()()
	leave := sync.OnceFunc(func() {
		for _, c := range s.crowds {
			t.Log(c)
		}
		if t.Failed() {
			s.saveState()
		}
		dismiss()
		s.running.Wait()
	})
	defer leave()
	scenario(s)
	leave()
	defer func() {
		if t.Failed() {
			s.saveState()
		}
	}()

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s.removeWorkerApps(ctx)
	w.healthy.progress()
	w.healthy.verify(ctx)
}

func (s *scene) saveState() {
	for i, server := range s.servers {
		s.saveFile(fmt.Sprintf("node%d.log", i+1), []byte(server.Log()))
		s.saveProfile(server, "goroutine?debug=1", fmt.Sprintf("node%d.goroutines", i+1))
	}
}

// startCrowd starts count visitors that each make one request.
func (s *scene) startCrowd(name string, count int, source string, h habit, r request, p proof) []*crowd {
	c := &crowd{name: name, proof: p}
	if s.together && source == floodSource {
		source = fmt.Sprint("127.0.0.", firstOwnSource+len(s.crowds))
		// Beside thousands of other visitors in this process, one can be too slow to read, and is cut off.
		c.proof = func(t tally) bool { return p(t) || allEndedSomeRefused(t) || t[disconnected] == count }
	}
	unique := fmt.Sprint(name, crowdsStarted.Add(1))
	for i := range count {
		v := &visitor{
			habit: h, ctx: s.ctx, node: s.target, name: fmt.Sprint(unique, "-", i), crowd: unique, number: i, source: source,
			thawed: make(chan struct{}), outcome: waiting,
		}
		c.visitors = append(c.visitors, v)
		s.running.Go(func() {
			err := r(v)
			v.mu.Lock()
			defer v.mu.Unlock()
			v.outcome, v.err = outcomeOf(err), err
		})
	}
	s.crowds = append(s.crowds, c)
	return []*crowd{c}
}

func (s *scene) startOnEveryProtocol(ways []way, f force) (crowds []*crowd) {
	s.together = true
	for _, way := range ways {
		for _, p := range protocols {
			crowds = append(crowds, way.start(s, p, f)...)
		}
	}
	return crowds
}

// until demands progress of the healthy clients while it waits for a fact. pending returns what is still missing. The
// patience begins anew whenever the node has dealt with a visitor.
func (s *scene) until(what string, pending func() []string) {
	s.Helper()
	waitedBefore := 0
	for deadline := time.Now().Add(patience); ; s.healthy.progress() {
		waitNow := 0
		for _, c := range s.crowds {
			counts, examples := c.tally()
			if waitNow += counts[waiting]; examples[failed] != nil {
				s.Fatalf("%s: an error that no limit explains: %v", c.name, examples[failed])
			}
		}
		if waitNow != waitedBefore {
			waitedBefore, deadline = waitNow, time.Now().Add(patience)
		}
		missing := pending()
		if len(missing) == 0 {
			return
		}
		if time.Now().After(deadline) {
			s.Fatalf("waited %s for %s: %s", patience, what, strings.Join(missing, ", "))
		}
	}
}

// unless returns the names of the crowds of which a fact does not hold.
func unless(crowds []*crowd, fact func(*crowd) bool) (names []string) {
	for _, c := range crowds {
		if !fact(c) {
			names = append(names, c.name)
		}
	}
	return names
}

// endure lets the crowds misbehave, and checks that everybody else is served meanwhile.
func (s *scene) endure(untilCutOff bool, crowds []*crowd) {
	s.awaitProof(crowds)
	s.admitNewcomers()
	for range roundsUnderLoad {
		s.healthy.progress()
	}
	if untilCutOff {
		s.awaitCutOff(crowds)
	}
	s.awaitProof(crowds) // it finds the errors that have come since
}

func (s *scene) awaitProof(crowds []*crowd) {
	s.until("the node to serve or refuse", func() []string {
		return unless(crowds, func(c *crowd) bool {
			counts, _ := c.tally()
			proved := c.proof(counts)
			if !proved && counts[waiting] == 0 {
				s.Fatalf("%s has ended without misbehaving as it should", c.name)
			}
			return proved
		})
	})
}

// admitNewcomers checks that a new client of each protocol is served at its first attempt.
func (s *scene) admitNewcomers() {
	for _, p := range protocols {
		ctx, cancel := context.WithTimeout(s.ctx, clientTimeout)
		name := fmt.Sprint("newcomer", crowdsStarted.Add(1))
		err := p.greet(&visitor{ctx: ctx, node: s.target, name: name, crowd: name, source: bystanderSource})
		late := ctx.Err() != nil
		cancel()
		if late {
			s.Fatalf("a new %s client is not served within %s", p.name, clientTimeout)
		} else if err != nil {
			s.Fatalf("a new %s client is not served: %v", p.name, err)
		}
	}
}

// warnedOf returns the addresses that the nodes have warned of during this scenario.
func (s *scene) warnedOf() map[string]bool {
	var logs []string
	for i, server := range s.servers {
		logs = append(logs, server.Log()[s.logFrom[i]:])
	}
	return warnedOf(strings.Join(logs, "\n"))
}

// awaitCutOff waits until the log names clients of each crowd, and checks that those find themselves cut off when they read again. Of a
// large crowd the log names only some.
func (s *scene) awaitCutOff(crowds []*crowd) {
	named := map[*crowd]*crowd{}
	s.until("the log to name the clients that are cut off", func() []string {
		addresses := s.warnedOf()
		return unless(crowds, func(c *crowd) bool {
			named[c] = &crowd{visitors: c.namedIn(addresses)}
			counts, _ := c.tally()
			return len(named[c].visitors) >= min(counts[stalled], allLogged.readers)
		})
	})
	for _, c := range crowds {
		s.Logf("%s: the log names %d of %d clients", c.name, len(named[c].visitors), len(c.visitors))
		for _, v := range named[c].visitors {
			close(v.thawed)
		}
	}
	s.until("the clients that the log names to get an error", func() []string {
		return unless(crowds, func(c *crowd) bool {
			counts, _ := named[c].tally()
			return counts[disconnected]+counts[refused] == len(named[c].visitors)
		})
	})
}

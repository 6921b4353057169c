package listener

import (
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: a request waits for only a few turns of each flow, also if that flow is its own client's. Method: the order in which a queue
// gives out the turns of one client's queries, large reads and small reads, and of another client's late request.
func TestTurnQueue(t *testing.T) {
	var q turnQueue
	letterOf := map[chan struct{}]string{}
	for _, load := range []struct {
		letter string
		flow   flow
		count  int
	}{
		{"q", flow{"busy", computing}, 3}, {"L", readFlow("busy", smallReadBytes+1), 2},
		{"s", readFlow("busy", smallReadBytes), smallReadsInARow + 2}, {"o", readFlow("other", 1), 1},
	} {
		for range load.count {
			letterOf[q.push(load.flow)] = load.letter
		}
	}
	got := ""
	for q.length > 0 {
		got += letterOf[q.pop()]
	}
	if want := "qL" + strings.Repeat("s", smallReadsInARow) + "o" + "qLss" + "q"; got != want || len(q.waiters)+len(q.flows) > 0 {
		t.Errorf("got %s, want %s; %+v is left", got, want, q)
	}
}

// scheduler makes each yield of a Turns take a given time.
type scheduler struct {
	mu     sync.Mutex
	round  time.Duration
	yields int
}

func (s *scheduler) yield() {
	s.mu.Lock()
	round := s.round
	s.yields++
	s.mu.Unlock()
	<-time.After(round)
}

// talker is a listener whose connections always have bytes to read.
type talker struct{ dialer }

type talking struct{ net.Conn }

func (talking) Read(p []byte) (int, error) { return len(p), nil }

func (l *talker) Accept() (net.Conn, error) {
	c, err := l.dialer.Accept()
	return talking{c}, err
}

// Goal: reads and computations wait for the scheduler's round only on a congested node, all of them go on afterwards, and the
// congestion ends. Method: a scheduler in fake time that is quick, then slow, and quick again.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scheduler{round: time.Millisecond}
		room := &Room{Turns: Turns{yield: s.yield}}
		l := Limit(&talker{}, Limits{Security: Security{Room: room}, Connections: 1000})
		var work []func()
		for range 100 {
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			work = append(work, func() { _, _ = c.Read(make([]byte, 1)) }, room.Turns.Pacer("analyst", nil)) // the read cannot fail
		}
		// delayed starts all at once, and counts those that wait for a round.
		delayed := func() int {
			var all sync.WaitGroup
			waits := make(chan time.Duration, len(work))
			for _, do := range work {
				all.Go(func() {
					began := time.Now()
					if do(); time.Since(began) > 0 {
						waits <- time.Since(began)
					}
				})
			}
			all.Wait()
			return len(waits)
		}

		if n := delayed(); n != 1 || s.yields != 1 {
			t.Errorf("a quick scheduler delays %d, with %d yields; only the probe should wait", n, s.yields)
		}
		s.round = slowRound
		<-time.After(probeInterval)
		if n := delayed(); n != 1 {
			t.Errorf("%d are delayed before a slow round has ended", n)
		}
		s.yields = 0
		if n := delayed(); n != len(work) || s.yields != 1 {
			t.Errorf("a congested node delays %d of %d, with %d yields", n, len(work), s.yields)
		}
		s.round = time.Millisecond
		<-time.After(congestedFor / 2)
		if n := delayed(); n != len(work) {
			t.Errorf("soon after a slow round, only %d take turns", n)
		}
		<-time.After(congestedFor / 2)
		if n := delayed(); n != 1 {
			t.Errorf("%d are delayed: those who have waited for a quick yield keep the node congested", n)
		}
	})
}

// Goal: clients take turns as soon as a probe is overdue. Method: a read while another one's probe takes a minute.
func TestOverdueProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := &Turns{yield: (&scheduler{round: time.Minute}).yield}
		var probing sync.WaitGroup
		probing.Go(func() { turns.isCongested() })
		defer probing.Wait()
		<-time.After(slowRound / 2)
		if turns.isCongested() {
			t.Error("congested before the probe is overdue")
		}
		<-time.After(slowRound / 2)
		if !turns.isCongested() {
			t.Error("not congested although the probe is overdue")
		}
	})
}

// Goal: a read that waits for its turn does not count as the client's delay, and Close ends it without costing another its turn.
// Method: three reads on a congested node, of which the first yields for a minute.
func TestClosedWhileAwaitingTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room := &Room{Turns: Turns{yield: (&scheduler{round: time.Minute}).yield}}
		room.Turns.noteCongestion()
		l := Limit(&talker{}, Limits{Security: Security{Room: room}, Connections: 3})
		read := func() (net.Conn, chan error) {
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error, 1)
			go func() {
				_, err := c.Read(make([]byte, 1))
				result <- err
			}()
			synctest.Wait()
			return c, result
		}
		began := time.Now()
		read()
		closing, closed := read()
		staying, served := read()
		_ = closing.Close() // it cannot fail
		if err := <-closed; !errors.Is(err, net.ErrClosed) || time.Since(began) > 0 {
			t.Errorf("the closed connection returns %v after %s", err, time.Since(began))
		}
		socket := NewSocket(staying)
		if !socket.AwaitsTurn() {
			t.Error("a waiting read does not excuse its client")
		}
		if err := <-served; err != nil || socket.AwaitsTurn() || room.Turns.waiting.length+len(room.Turns.waiting.flows) > 0 {
			t.Errorf("the other connection returns %v; %+v is left", err, room.Turns.waiting)
		}
	})
}

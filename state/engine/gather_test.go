package engine_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/enginetest"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: who reads a log that lies in many buckets comes on, however often buckets are taken away meanwhile. Method: read it
// whole while one seems to go every few milliseconds, less than the whole takes.
func TestReaderComesOn(t *testing.T) {
	integration.Slow(t)
	s := openDisk(t, engine.Options{Dir: t.TempDir(), BucketBytes: 32 << 10})
	l := enginetest.NewLog(1, state.ClassLong)
	const buckets = 40
	for range buckets {
		put(t, s, l.Class, l.Append(1, entries(4, 10<<10)...))
	}
	s.Append(l.Class, l.Commit(4*buckets), func(error) {}) // it waits for the next one
	put(t, s, l.Class, l.Append(1, entries(1, 100)...))
	if err := enginetest.Check(s, l); err != nil { // all buckets have been opened once
		t.Fatal(err)
	}
	begin := time.Now()
	if _, err := s.Entries(l.ID, 1, 4*buckets+1, 1<<30, nil); err != nil {
		t.Fatal(err)
	}
	whole := time.Since(begin)
	t.Logf("a read takes %s", whole)
	quit, over := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(over)
		for next := time.Now(); ; runtime.Gosched() {
			select {
			case <-quit:
				return
			default:
			}
			if now := time.Now(); now.After(next) { // a timer would be late where it is to be quick
				s.TakeAway()
				next = now.Add(whole / 10)
			}
		}
	}()
	got := make(chan int, 2)
	go func() {
		es, err := s.Entries(l.ID, 1, 4*buckets+1, 1<<30, nil)
		if err != nil {
			t.Error(err)
		}
		got <- len(es)
		var loan state.Loan
		es, err = s.Lend(l.ID, 1, 4*buckets+1, 1<<30, nil, &loan)
		if err != nil {
			t.Error(err)
		}
		got <- len(es)
		loan.Release()
	}()
	for range 2 {
		select {
		case n := <-got:
			if n != 4*buckets {
				t.Errorf("%d entries, want %d", n, 4*buckets)
			}
		case <-time.After(time.Minute):
			t.Fatal("the reader begins again and again")
		}
	}
	close(quit)
	<-over
}

package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/supervise"
)

// Goal: the census tells how many messages wait, how often an actor has crashed, and since when it is here. Method: an actor
// crashes once, and then is held in Receive while it is told and asked.
func TestCensus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold, began := make(chan struct{}), time.Now()
		s, ref := start(t, Options{}, kindOf("k", supervise.Task(), func(_ Context, m any) {
			switch m {
			case "crash":
				panic(errors.New("asked for"))
			case "hold":
				<-hold
			}
		}))
		ref.Tell("crash")
		advance(time.Second)
		ref.Tell("hold")
		ref.Tell("told")
		ref.Ask(time.Now().Add(limit), "asked", func(any, error) {})
		synctest.Wait()
		if all := s.Census(); len(all) != 1 || all[0].Name != "one" || all[0].Mailbox != 2 || all[0].Restarts != 1 || !all[0].Since.Equal(began) {
			t.Errorf("held: %#v", all)
		}
		close(hold)
		synctest.Wait()
		if all := s.Census(); all[0].Mailbox != 0 {
			t.Errorf("let go: %#v", all)
		}
	})
}

package shelf

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// slowClose is a database that takes a second to close.
type slowClose struct{ state.StateDB }

func (s slowClose) Close() error {
	<-time.After(time.Second)
	return s.StateDB.Close()
}

// Goal: a database on the shelf is its next user's, is closed if none comes, and stands in nobody's way, not while it is being
// closed either. Method: real databases, which refuse to be opened or wiped while they are open, in fake time.
func TestShelf(t *testing.T) {
	const task = "shop/0_0"
	open := func(s *Shelf) error { _, err := s.Open(task); return err }
	wipe := func(s *Shelf) error { return s.Wipe(task) }
	for name, c := range map[string]struct {
		after  time.Duration
		do     func(*Shelf) error
		closed bool
	}{
		"taken":                     {0, func(s *Shelf) error { err := open(s); <-time.After(2 * keepTime); return err }, false},
		"left":                      {2 * keepTime, func(*Shelf) error { return nil }, true},
		"opened while it is closed": {keepTime + 1, open, true},
		"wiped":                     {0, wipe, true},
		"wiped while it is closed":  {keepTime + 1, wipe, true},
		"its application ends":      {0, func(s *Shelf) error { s.Clear("shop/"); return nil }, true},
		"another one ends":          {0, func(s *Shelf) error { s.Clear("bank/"); return nil }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			states, err := statedb.OpenStates(statedb.Options{Dir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			defer states.Close()
			s := New(states, 2, slog.New(slog.DiscardHandler))
			db, err := s.Open(task)
			if err != nil {
				t.Fatal(err)
			}
			s.Put(task, slowClose{db})
			<-time.After(c.after)
			err = c.do(s)
			if _, _, read := db.Get(nil, []byte("key")); err != nil || (read != nil) != c.closed {
				t.Errorf("%s: %v, and reading gives %v", name, err, read)
			}
		})
	}
}

package shelf

import (
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/state"
)

// keepTime is how long a database waits for its next user: longer than a move takes.
const keepTime = 2 * time.Second

// Shelf is state.States with a cache of open databases. It is safe for concurrent use.
type Shelf struct {
	state.States
	log     *slog.Logger
	closers chan struct{} // bounds how many are closed at a time
	held    sync.Map      // *shelved, by the name of the task
}

// cachedDB is a database that belongs to the first caller that claims it.
type cachedDB struct {
	name  string
	timer *time.Timer
	db    atomic.Pointer[state.StateDB]
	gone  chan struct{} // closed when it is in use again, or closed
}

// New returns a Shelf that closes at most the given number of databases concurrently.
func New(states state.States, closers int, log *slog.Logger) *Shelf {
	return &Shelf{States: states, log: log, closers: make(chan struct{}, max(1, closers))}
}

// Put takes an open database, and closes it unless it is opened again soon.
func (s *Shelf) Put(name string, db state.StateDB) {
	k := &cachedDB{name: name, gone: make(chan struct{})}
	k.db.Store(&db)
	k.timer = time.AfterFunc(keepTime, func() { s.close(k) })
	s.held.Store(name, k)
}

// claim calls use with the database, or waits until an earlier claim has finished.
func (s *Shelf) claim(k *cachedDB, use func(state.StateDB)) {
	if db := k.db.Swap(nil); db != nil {
		use(*db)
		s.held.CompareAndDelete(k.name, k)
		close(k.gone)
	}
	<-k.gone
}

func (s *Shelf) close(k *cachedDB) {
	s.closers <- struct{}{}
	defer func() { <-s.closers }()
	s.claim(k, func(db state.StateDB) {
		if err := db.Close(); err != nil { // the next Open detects any damage
			s.log.Warn("state store not closed cleanly", "task", k.name, "err", err)
		}
	})
}

// Clear closes the databases whose names start with prefix. It blocks on the disk.
func (s *Shelf) Clear(prefix string) {
	var closing []*cachedDB
	for _, held := range s.held.Range {
		if k := held.(*cachedDB); strings.HasPrefix(k.name, prefix) {
			k.timer.Reset(0)
			closing = append(closing, k)
		}
	}
	for _, k := range closing {
		<-k.gone
	}
}

// Open implements state.States.
func (s *Shelf) Open(name string) (db state.StateDB, err error) {
	if k, ok := s.held.Load(name); ok {
		s.claim(k.(*cachedDB), func(open state.StateDB) { db = open })
	}
	if db == nil {
		return s.States.Open(name)
	}
	return db, nil
}

// Wipe implements state.States.
func (s *Shelf) Wipe(name string) error {
	if k, ok := s.held.Load(name); ok {
		s.close(k.(*cachedDB))
	}
	return s.States.Wipe(name)
}

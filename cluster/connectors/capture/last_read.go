package capture

// A database that goes back to an earlier state uses its log positions again, so an offset alone does not tell whether the log is still
// the one that was read. The source therefore stores the last transaction beside the offset, and the next task attempt reads it again.

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// whereLastRead is the source partition of the LastRead. Release 0.3.0 takes it for the sync state of a table without a schema, which it
// never reads. Unlike the names of such states in loadTables, this one is no valid topic name.
var whereLastRead = Name{Table: "~last-read"}.syncStateWhere()

// LastRead describes the part of the log that ends at a source offset.
type LastRead struct {
	ID   string `json:"id,omitempty"`   // of the last transaction, as given to Log.Identify; "": none is known
	At   uint64 `json:"at,omitempty"`   // with Note, the Point of that transaction
	Note string `json:"note,omitempty"` // see At
	// Since is the log position from which no other transaction was identified. The log before it may not have been read.
	Since uint64 `json:"since"`
}

// IsNewest reports whether nothing was read after the transaction, not even from a view.
func (r LastRead) IsNewest() bool { return r.ID != "" && r.Since == r.At }

// Verifier is a Database that can tell whether its log is still the one that was read.
type Verifier interface {
	// Scope returns a text that changes if the same log may show other transactions, or other IDs. It is called after Connect.
	Scope() string
	// Incarnation returns a text that changes when the server restarts, or is another one. It is called before Verify.
	Incarnation(ctx context.Context) (string, error)
	// Verify returns an error of Lost if the log contradicts last, which was stored with the source offset at. It blocks while it reads
	// the log, and must not let the server discard any of it: the next task attempt has to find the same. proven means that the
	// server has kept all that was read up to at, from the log or from a view.
	Verify(ctx context.Context, last LastRead, at uint64) (proven bool, _ error)
}

// storedLastRead is the Note of whereLastRead. It applies only to the offset of the log that it was written with. That offset may move
// without it: by a user, by release 0.3.0, or by a crash between the two rows.
type storedLastRead struct {
	LastRead
	Offset uint64 `json:"offset"`
	Digest string `json:"digest"` // of the Verifier's scope and the offset's Note
	// Incarnation is that of the server. It applies to any offset.
	Incarnation string `json:"incarnation,omitempty"`
}

// earlierReads is what earlier task attempts have read.
type earlierReads struct {
	last        *LastRead // nil: none applies to the offset of the log
	incarnation string
	beyond      bool // the topics have records of transactions after last
}

// lastReadWriter adds the LastRead to each batch that moves the offset of the log.
type lastReadWriter struct {
	current *LastRead // belongs to the goroutine that reads the database; nil: none is stored

	// The lock of the queue guards the remaining fields.
	queued      *LastRead // current as of the last queued offset of the log
	scope       string
	incarnation string
	version     uint64
}

func (w *lastReadWriter) digestOf(log connect.Position) string {
	return digest(w.scope + " " + log.Note)
}

func (w *lastReadWriter) load(from connect.Resume, scope string) (e earlierReads) {
	row, log := from.Positions[whereLastRead], from.Positions[whereLog]
	w.scope, w.version = scope, row.At[0]
	var stored storedLastRead
	if json.Unmarshal([]byte(row.Note), &stored) != nil {
		return e
	}
	if e.incarnation = stored.Incarnation; stored.Offset == log.At[0] && stored.Digest == w.digestOf(log) {
		e.last = &stored.LastRead
	}
	e.beyond = slices.ContainsFunc(from.Written, func(p connect.Position) bool { return p.Where == whereLog && p.At[0] > stored.At })
	return e
}

// addTo inserts the LastRead before the batch's last offset of the log.
func (w *lastReadWriter) addTo(batch []connect.Record) []connect.Record {
	last := w.queued
	w.queued = nil
	for i := len(batch) - 1; i >= 0 && last != nil; i-- {
		if log := batch[i].Position; log.Where == whereLog {
			w.version++
			note, _ := json.Marshal(storedLastRead{*last, log.At[0], w.digestOf(log), w.incarnation}) // numbers and text cannot fail
			row := connect.Position{Where: whereLastRead, At: connect.Mark{w.version}, Note: string(note)}
			return slices.Insert(batch, i, connect.Record{Position: row})
		}
	}
	return batch
}

// loadLastRead belongs to Open, after Connect.
func (s *source) loadLastRead(from connect.Resume) {
	if db, ok := s.db.(Verifier); ok {
		s.earlier = s.queue.lastRead.load(from, db.Scope())
	}
}

// beginLastRead continues the stored LastRead, or begins one. The offset of the log must be durable, since no other may be stored
// without it.
func (s *source) beginLastRead(ctx context.Context, incarnation string) error {
	if _, ok := s.db.(Verifier); !ok {
		return nil
	}
	s.queue.Lock()
	s.queue.lastRead.current, s.queue.lastRead.incarnation = cmp.Or(s.earlier.last, &LastRead{Since: s.at.At[0]}), incarnation
	s.queue.Unlock()
	if incarnation == s.earlier.incarnation {
		return nil
	}
	return s.queue.move(ctx, s.at) // an idle log would not store the incarnation
}

// skipTo moves the offset of the log to a view, possibly past transactions that were not read.
func (s *source) skipTo(p Point) {
	s.at.At, s.at.Note = connect.Mark{p.At}, p.Note
	if w := &s.queue.lastRead; w.current != nil {
		w.current = &LastRead{ID: w.current.ID, At: w.current.At, Note: w.current.Note, Since: p.At}
	}
}

// Identify names the current transaction, after Begin and before its first Change. Another transaction at the same Point must have
// another id. Only a Verifier calls it.
func (l *Log) Identify(id string) {
	if at := l.at.At[0]; at >= l.s.at.At[0] {
		l.s.queue.lastRead.current = &LastRead{ID: id, At: at, Note: l.at.Note, Since: at}
	}
}

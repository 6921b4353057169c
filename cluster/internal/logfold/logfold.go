package logfold

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	raftMessage    = "raft"      // the message of raft's log lines
	raftFoldWindow = time.Minute // how long lines of one kind are counted instead of logged
	raftKinds      = 64          // kinds counted at one time; others pass
)

// Handler is a slog.Handler that folds raft's warnings: under load each of a thousand partitions may log the same line many times
// a second. The first line of a kind passes at once. Later ones are counted over all partitions, and each minute the last of them
// is logged with the count. Everything else passes.
type Handler struct {
	slog.Handler
	kinds *foldedKinds
}

// foldedKinds are the kinds of lines that came within the last minute.
type foldedKinds struct {
	mu     sync.Mutex // held while a count is logged, so that nothing is logged after close
	by     map[string]*foldedKind
	closed bool
}

type foldedKind struct {
	repeated int         // lines since the last one that was logged
	last     slog.Record // of them
	to       slog.Handler
	timer    *time.Timer
}

// New returns a handler that passes lines on to another. It must be closed.
func New(to slog.Handler) Handler {
	return Handler{to, &foldedKinds{by: map[string]*foldedKind{}}}
}

// Close logs what was counted. Later lines all pass.
func (l Handler) Close() { l.kinds.close() }

// Handle implements slog.Handler.
func (l Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && r.Message == raftMessage && l.kinds.fold(kindOfLine(r), r, l.Handler) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (l Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return Handler{l.Handler.WithAttrs(attrs), l.kinds}
}

// WithGroup implements slog.Handler.
func (l Handler) WithGroup(name string) slog.Handler {
	return Handler{l.Handler.WithGroup(name), l.kinds}
}

// kindOfLine is raft's text without what differs between partitions: the leading replica id, and numbers.
func kindOfLine(r slog.Record) string {
	var kind []string
	r.Attrs(func(a slog.Attr) bool {
		for i, word := range strings.Fields(a.Value.String()) {
			if i > 0 && !strings.ContainsAny(word, "0123456789") {
				kind = append(kind, word)
			}
		}
		return true
	})
	return r.Level.String() + " " + strings.Join(kind, " ")
}

// fold counts a line, and reports false for one that is to be logged.
func (f *foldedKinds) fold(kind string, r slog.Record, to slog.Handler) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if k := f.by[kind]; k != nil {
		k.repeated++
		k.last, k.to = r.Clone(), to
		return true
	}
	if len(f.by) < raftKinds && !f.closed {
		f.by[kind] = &foldedKind{timer: time.AfterFunc(raftFoldWindow, func() { f.over(kind) })}
	}
	return false
}

// over ends a minute. A kind that was repeated is counted for another minute.
func (f *foldedKinds) over(kind string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	k := f.by[kind]
	if f.closed || k.repeated == 0 {
		delete(f.by, kind)
		return
	}
	k.tell()
	k.timer.Reset(raftFoldWindow)
}

func (k *foldedKind) tell() {
	if k.repeated > 0 {
		k.last.Add("repeated", k.repeated)
		_ = k.to.Handle(context.Background(), k.last) // as slog.Logger does: there is nowhere to report it
		k.repeated = 0
	}
}

// close logs what was counted. Nothing is folded any more.
func (f *foldedKinds) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for _, k := range f.by {
		k.timer.Stop()
		k.tell()
	}
	clear(f.by)
}

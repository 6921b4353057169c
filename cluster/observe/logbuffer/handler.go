package logbuffer

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Handler returns a handler that keeps lines in the book, and passes on to next those that next wants. The book gets all from
// Info up, and below that what next gets.
func (b *Buffer) Handler(next slog.Handler) slog.Handler { return &handler{book: b, next: next} }

type handler struct {
	book   *Buffer
	next   slog.Handler
	about  subject
	attrs  []pair
	prefix string // of the open groups: "a.b."
	audit  bool
}

// insisting marks the context of a line whose level was set apart from the program's.
type insisting struct{}

// Insist has the line that is handled with the context passed on whatever its level: for a handler in front that has
// levels of its own.
func Insist(ctx context.Context) context.Context { return context.WithValue(ctx, insisting{}, true) }

// Behind is the program's own handler behind h, or h where that is none of a book.
func Behind(h slog.Handler) slog.Handler {
	if ours, ok := h.(*handler); ok {
		return ours.next
	}
	return h
}

// Audited is a logger whose lines say who was refused what. A book keeps them apart, for a Query with Audit.
func Audited(log *slog.Logger) *slog.Logger {
	ours, ok := log.Handler().(*handler)
	if !ok {
		return log
	}
	with := *ours
	with.audit = true
	return slog.New(&with)
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	h.keep(r)
	if h.next.Enabled(ctx, r.Level) || ctx.Value(insisting{}) != nil {
		return h.next.Handle(ctx, r)
	}
	return nil
}

func (h *handler) keep(r slog.Record) {
	about := h.about
	if h.prefix == "" {
		r.Attrs(func(a slog.Attr) bool { about.hear(a); return true })
	}
	if r.Time.IsZero() {
		r.Time = time.Now()
	}
	l := about.line()
	o := owner{}
	switch {
	case h.audit:
		l, o = Line{}, owner{kind: ofAudit}
	case l.Connector != "":
		o = owner{ofConnector, l.Connector}
	case l.App != "":
		o = owner{ofApp, l.App}
	}
	s := h.book.admit(o, r.Level, r.Time)
	if s == nil {
		return
	}
	attrs := append(make([]pair, 0, len(h.attrs)+r.NumAttrs()), h.attrs...)
	r.Attrs(func(a slog.Attr) bool { attrs = flatten(attrs, h.prefix, a); return true })
	l.TimeMs, l.Level = r.Time.UnixMilli(), r.Level
	l.fill(r.Message, slices.DeleteFunc(attrs, l.says))
	h.book.put(s, l)
}

// says reports whether the line has a field for an attribute.
func (l *Line) says(a pair) bool {
	return a == pair{"app", l.App} || a == pair{"connector", l.Connector} || a == pair{"task", l.Task} ||
		a.key == "task" && a.value == l.App+"/"+l.Task
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.next, with.attrs = h.next.WithAttrs(attrs), slices.Clip(h.attrs)
	for _, a := range attrs {
		if h.prefix == "" {
			with.about.hear(a)
		}
		with.attrs = flatten(with.attrs, h.prefix, a)
	}
	return &with
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	with := *h
	with.next, with.prefix = h.next.WithGroup(name), h.prefix+name+"."
	return &with
}

// flatten appends an attribute as text. A value that says how it is logged, as those with secrets do, is asked.
func flatten(to []pair, prefix string, a slog.Attr) []pair {
	v := a.Value.Resolve()
	switch v.Kind() {
	case slog.KindGroup:
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, inner := range v.Group() {
			to = flatten(to, prefix, inner)
		}
		return to
	case slog.KindTime:
		return append(to, pair{prefix + a.Key, v.Time().Format(time.RFC3339Nano)})
	case slog.KindAny:
		switch is := v.Any().(type) {
		case nil: // an error that there was not
			return to
		case []byte:
			return append(to, pair{prefix + a.Key, string(is[:min(len(is), MaxLineBytes)])})
		}
	}
	return append(to, pair{prefix + a.Key, v.String()})
}

// subject is the attributes that say whom a line is about. The first of each counts.
type subject struct{ app, connector, task, kind, identity string }

func (s *subject) hear(a slog.Attr) {
	var into *string
	switch a.Key {
	case "app":
		into = &s.app
	case "connector":
		into = &s.connector
	case "task":
		into = &s.task
	case "kind":
		into = &s.kind
	case "identity":
		into = &s.identity
	}
	if into != nil && *into == "" {
		*into = a.Value.Resolve().String()
	}
}

// line is a line about the subject. Tasks, standbys and global tables, and their actors, are named APP/TASK.
func (s subject) line() Line {
	if s.connector != "" {
		return Line{Connector: s.connector, Task: s.task}
	}
	if s.task == "" && (s.kind == "task" || s.kind == "standby" || s.kind == "global") {
		s.task = s.identity
	}
	app, task, full := strings.Cut(s.task, "/")
	switch {
	case full && (s.app == "" || s.app == app) && !strings.Contains(app, ":"): // with a colon it is the index of a stream
		return Line{App: app, Task: task}
	case s.app != "":
		return Line{App: s.app, Task: s.task}
	}
	return Line{}
}

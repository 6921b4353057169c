package logbuffer

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Handler returns a handler that stores lines in the buffer, and forwards to next the lines for which next is enabled. The buffer
// gets all lines from Info up, and below that the lines that next gets.
func (b *Buffer) Handler(next slog.Handler) slog.Handler { return &handler{buffer: b, next: next} }

type handler struct {
	buffer *Buffer
	next   slog.Handler
	about  subject
	attrs  []pair
	prefix string // of the open groups: "a.b."
	audit  bool
}

// forceKey marks the context of a line whose level was configured separately from the program's.
type forceKey struct{}

// ForceLevel returns a context whose lines are forwarded whatever their level. It is for a wrapping handler that has its own levels.
func ForceLevel(ctx context.Context) context.Context { return context.WithValue(ctx, forceKey{}, true) }

// Behind returns the program's own handler that h wraps, or h if h is not the handler of a Buffer.
func Behind(h slog.Handler) slog.Handler {
	if ours, ok := h.(*handler); ok {
		return ours.next
	}
	return h
}

// Audited returns a logger for lines about denied requests. A Buffer keeps them separately, for a Query with Audit.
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
	if h.next.Enabled(ctx, r.Level) || ctx.Value(forceKey{}) != nil {
		return h.next.Handle(ctx, r)
	}
	return nil
}

func (h *handler) keep(r slog.Record) {
	about := h.about
	if h.prefix == "" {
		r.Attrs(func(a slog.Attr) bool { about.note(a); return true })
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
	s := h.buffer.admit(o, r.Level, r.Time)
	if s == nil {
		return
	}
	attrs := append(make([]pair, 0, len(h.attrs)+r.NumAttrs()), h.attrs...)
	r.Attrs(func(a slog.Attr) bool { attrs = flatten(attrs, h.prefix, a); return true })
	l.TimeMs, l.Level = r.Time.UnixMilli(), r.Level
	l.fill(r.Message, slices.DeleteFunc(attrs, l.hasField))
	h.buffer.put(s, l)
}

// hasField reports whether the line has a field for an attribute.
func (l *Line) hasField(a pair) bool {
	return a == pair{"app", l.App} || a == pair{"connector", l.Connector} || a == pair{"task", l.Task} ||
		a.key == "task" && a.value == l.App+"/"+l.Task
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.next, with.attrs = h.next.WithAttrs(attrs), slices.Clip(h.attrs)
	for _, a := range attrs {
		if h.prefix == "" {
			with.about.note(a)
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

// flatten appends an attribute as text. It resolves a slog.LogValuer, which is how values hide their secrets.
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
		case nil: // a nil error
			return to
		case []byte:
			return append(to, pair{prefix + a.Key, string(is[:min(len(is), MaxLineBytes)])})
		}
	}
	return append(to, pair{prefix + a.Key, v.String()})
}

// subject is the attributes that determine the owner of a line. The first occurrence of each counts.
type subject struct{ app, connector, task, kind, identity string }

func (s *subject) note(a slog.Attr) {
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

// line returns a line about the subject. Tasks, standbys and global tables, and their actors, are named APP/TASK.
func (s subject) line() Line {
	if s.connector != "" {
		return Line{Connector: s.connector, Task: s.task}
	}
	if s.task == "" && (s.kind == "task" || s.kind == "standby" || s.kind == "global") {
		s.task = s.identity
	}
	app, task, full := strings.Cut(s.task, "/")
	switch {
	case full && (s.app == "" || s.app == app) && !strings.Contains(app, ":"): // a name with a colon is the index of a stream
		return Line{App: app, Task: task}
	case s.app != "":
		return Line{App: s.app, Task: s.task}
	}
	return Line{}
}

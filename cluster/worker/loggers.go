package worker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// rootLogger stands for all connectors.
const rootLogger = "root"

// levelsByName are those of Kafka Connect.
var levelsByName = map[string]slog.Level{
	"TRACE": slog.LevelDebug - 4, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn, "ERROR": slog.LevelError,
	"FATAL": slog.LevelError + 4, "OFF": slog.LevelError + 8,
}

// levels holds the log levels that users have set on this node. The zero value is ready, and it is safe for concurrent use.
type levels struct {
	mu  sync.RWMutex
	set map[string]report.Level
}

// of returns the level that applies to a connector, or false if the node's level applies.
func (l *levels) of(name string) (report.Level, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if level, ok := l.set[name]; ok {
		return level, true
	}
	level, ok := l.set[rootLogger]
	return level, ok
}

// put returns the loggers that it has changed.
func (l *levels) put(name string, level report.Level) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := map[string]report.Level{name: level}
	if name == rootLogger {
		maps.Copy(changed, l.set)
		l.set = nil
	}
	if l.set == nil {
		l.set = map[string]report.Level{}
	}
	l.set[name] = level
	return slices.Sorted(maps.Keys(changed))
}

func (l *levels) names() []string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Sorted(maps.Keys(l.set))
}

// keep drops the levels of deleted connectors.
func (l *levels) keep(current func() *catalog) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := current()
	maps.DeleteFunc(l.set, func(name string, _ report.Level) bool { return name != rootLogger && c.byName[name] == nil })
}

func (w *Worker) level(ctx context.Context, name string) report.Level {
	if level, ok := w.levels.of(name); ok {
		return level
	}
	for _, level := range []string{"DEBUG", "INFO", "WARN", "ERROR"} {
		if logbuffer.Behind(w.ports.Logger.Handler()).Enabled(ctx, levelsByName[level]) {
			return report.Level{Level: level}
		}
	}
	return report.Level{Level: "OFF"}
}

// Loggers implements API.
func (w *Worker) Loggers(ctx context.Context, who caller.Who) (map[string]report.Level, error) {
	a, err := w.requester(who)
	if err != nil {
		return nil, err
	}
	all := map[string]report.Level{rootLogger: w.level(ctx, rootLogger)}
	for _, name := range w.levels.names() {
		if _, err := a.find(w.catalog(), name); err == nil {
			all[name] = w.level(ctx, name)
		}
	}
	return all, nil
}

// logged rejects a logger that does not exist, or that the caller may not see.
func (w *Worker) logged(ctx context.Context, who caller.Who, name string) (requester, error) {
	if name == rootLogger {
		return w.requester(who)
	}
	a, _, err := w.look(ctx, who, name)
	if fault.CodeOf(err) == fault.ResourceNotFound {
		err = fault.New(fault.ResourceNotFound, "logger %.250q is not found", name).WithHint("name a connector, or %s", rootLogger)
	}
	return a, err
}

// Logger implements API.
func (w *Worker) Logger(ctx context.Context, who caller.Who, name string) (report.Level, error) {
	if _, err := w.logged(ctx, who, name); err != nil {
		return report.Level{}, err
	}
	return w.level(ctx, name), nil
}

// SetLevel implements API. The level applies to this node, until the node stops.
func (w *Worker) SetLevel(ctx context.Context, who caller.Who, name, level string) ([]string, error) {
	a, err := w.logged(ctx, who, name)
	if err == nil && name == rootLogger {
		err = a.need(permission{access.Alter, theCluster})
	}
	if err != nil {
		return nil, err
	}
	level = strings.ToUpper(level)
	if _, ok := levelsByName[level]; !ok {
		return nil, fault.New(fault.InvalidRequest, "%.40q is no level", level).WithHint("use TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF")
	}
	now := w.ports.Now().UnixMilli()
	a.note("set connector level", name, level, nil)
	return w.levels.put(name, report.Level{Level: level, LastModified: &now}), nil
}

// logger returns a connector's logger, which has the connector's level and hides its secrets.
func (w *Worker) logger(s *setup) *slog.Logger {
	return slog.New(&handler{next: w.ports.Logger.Handler(), levels: &w.levels, name: s.name, scrub: &s.scrub}).With("connector", s.name)
}

type handler struct {
	next   slog.Handler
	levels *levels
	name   string
	scrub  *scrubber
}

// Enabled implements slog.Handler.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	if set, ok := h.levels.of(h.name); ok {
		return level >= levelsByName[set.Level]
	}
	return h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, h.scrub.text(r.Message), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(h.clean(a))
		return true
	})
	if _, own := h.levels.of(h.name); own {
		ctx = logbuffer.ForceLevel(ctx)
	}
	return h.next.Handle(ctx, clean)
}

func (h *handler) clean(a slog.Attr) slog.Attr {
	switch v := a.Value.Resolve(); {
	case h.scrub.empty():
	case v.Kind() == slog.KindGroup:
		a.Value = slog.GroupValue(h.cleanAll(v.Group())...)
	case v.Kind() == slog.KindString:
		a.Value = slog.StringValue(h.scrub.labelled(a.Key, v.String()))
	case v.Kind() == slog.KindAny: // as text, since the next handler might follow its pointers
		format := "%+v"
		if _, ok := v.Any().([]byte); ok {
			format = "%s"
		}
		a.Value = slog.StringValue(h.scrub.labelled(a.Key, fmt.Sprintf(format, v.Any())))
	}
	return a
}

func (h *handler) cleanAll(attrs []slog.Attr) []slog.Attr {
	all := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		all[i] = h.clean(a)
	}
	return all
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.next.WithAttrs(h.cleanAll(attrs)), h.levels, h.name, h.scrub}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.next.WithGroup(name), h.levels, h.name, h.scrub}
}

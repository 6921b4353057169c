package loglevel

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
)

// Logger is a part of a node that can have a level of its own.
type Logger int

// The loggers.
const (
	Root    Logger = iota // everything without a level of its own
	Kafka                 // the Kafka listeners
	Link                  // connections between nodes
	Replica               // partition replicas and raft
	Store                 // the log store
)

var loggerNames = [...]string{Root: "root", Kafka: "kafka", Link: "link", Replica: "replica", Store: "store"}

// level is a level with the name that Kafka's tools use for it.
type level struct {
	name  string
	level slog.Level
}

var levels = []level{
	{"TRACE", slog.LevelDebug - 4}, {"DEBUG", slog.LevelDebug}, {"INFO", slog.LevelInfo}, {"WARN", slog.LevelWarn},
	{"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4}, {"OFF", slog.LevelError + 8},
}

// Levels holds the levels of one node. It is safe for concurrent use.
type Levels struct {
	program slog.Handler
	set     [len(loggerNames)]atomic.Pointer[level]
}

// New returns levels in front of the program's handler. None is set.
func New(program slog.Handler) *Levels { return &Levels{program: program} }

// Handler returns the program's handler, enabled from the level of a logger up.
func (l *Levels) Handler(logger Logger) slog.Handler { return handler{l.program, l, logger} }

// Describe lists the loggers with their effective levels.
func (l *Levels) Describe() []config.Entry {
	entries := make([]config.Entry, len(loggerNames))
	for logger, name := range loggerNames {
		entries[logger] = config.Entry{Key: name, Value: "OFF", Source: config.SourceLogger, Type: config.TypeString}
		enabled := func(v level) bool { return l.Handler(Logger(logger)).Enabled(context.Background(), v.level) }
		if i := slices.IndexFunc(levels, enabled); i >= 0 {
			entries[logger].Value = levels[i].name
		}
	}
	return entries
}

// Alter sets or deletes levels: all of them, or none. Errors: fault.InvalidConfig for an unknown logger or level,
// fault.InvalidRequest for another operation.
func (l *Levels) Alter(ops []config.Op, validateOnly bool) error {
	changes := map[int]*level{}
	for _, op := range ops {
		logger := slices.Index(loggerNames[:], op.Key)
		named := slices.IndexFunc(levels, func(v level) bool { return op.Value != nil && strings.EqualFold(v.name, *op.Value) })
		switch {
		case logger < 0:
			return fault.New(fault.InvalidConfig, "logger %.80q does not exist", op.Key).
				WithHint("the loggers are %s", strings.Join(loggerNames[:], ", "))
		case op.Verb == config.Delete:
			changes[logger] = nil
		case op.Verb != config.Set:
			return fault.New(fault.InvalidRequest, "the level of logger %s can only be set or deleted", op.Key)
		case named < 0:
			return fault.New(fault.InvalidConfig, "the level of logger %s is invalid", op.Key).
				WithHint("use TRACE, DEBUG, INFO, WARN, ERROR, FATAL or OFF")
		default:
			changes[logger] = &levels[named]
		}
	}
	if !validateOnly {
		for logger, to := range changes {
			l.set[logger].Store(to)
		}
	}
	return nil
}

type handler struct {
	slog.Handler
	levels *Levels
	logger Logger
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, at slog.Level) bool {
	for _, logger := range [...]Logger{h.logger, Root} {
		if set := h.levels.set[logger].Load(); set != nil {
			return at >= set.level
		}
	}
	return h.Handler.Enabled(ctx, at)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.levels, h.logger}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.levels, h.logger}
}

package link

import (
	"log/slog"
	"regexp"
	"sync"
	"time"
)

// Rejections repeat with each dial of the other side, so identical log lines are rate-limited.
const (
	logInterval = time.Minute
	maxLogKeys  = 256
)

// ports matches the dialer's port, which differs on each attempt.
var ports = regexp.MustCompile(`:\d+`)

// transientGrace is how long a node may take to start, or to learn of another node, before a warning is logged.
const transientGrace = 3 * time.Second

// logLimiter rate-limits warnings. It remembers what was logged, and since when a transient condition has lasted.
type logLimiter struct {
	mu    sync.Mutex
	lines map[string]time.Time
	since map[string]time.Time
}

// warnIfLasting warns about a normally transient condition, once it has lasted longer than usual.
func (s *logLimiter) warnIfLasting(log *slog.Logger, message, who string, why error) {
	key, now := message+"\x00"+ports.ReplaceAllString(who, ""), time.Now()
	s.mu.Lock()
	since, known := s.since[key]
	if !known || now.Sub(since) > 2*logInterval {
		if s.since == nil || len(s.since) >= maxLogKeys {
			s.since = map[string]time.Time{}
		}
		s.since[key], since = now, now
	}
	s.mu.Unlock()
	if now.Sub(since) < transientGrace {
		log.Debug(message, "peer", who, "err", why)
		return
	}
	s.warn(log, message, who, why)
}

// clearTransient records that a transient condition has ended.
func (s *logLimiter) clearTransient(message, who string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.since, message+"\x00"+ports.ReplaceAllString(who, ""))
}

// warn logs a rejection, unless the same one was logged recently.
func (s *logLimiter) warn(log *slog.Logger, message, who string, why error) {
	key, now := ports.ReplaceAllString(message+"\x00"+who+"\x00"+why.Error(), ""), time.Now()
	s.mu.Lock()
	last, again := s.lines[key]
	if again && now.Sub(last) < logInterval {
		s.mu.Unlock()
		return
	}
	if s.lines == nil || len(s.lines) >= maxLogKeys {
		s.lines = map[string]time.Time{}
	}
	s.lines[key] = now
	s.mu.Unlock()
	log.Warn(message, "peer", who, "err", why)
}

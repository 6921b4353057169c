package link

import (
	"log/slog"
	"regexp"
	"sync"
	"time"
)

// Rejections repeat with each dial of the other side, so identical log lines are rate-limited.
const (
	saidAgain = time.Minute
	maxSaid   = 256
)

// ports matches the dialer's port, which differs on each attempt.
var ports = regexp.MustCompile(`:\d+`)

// usual is how long a node may take to start, or to learn of another node, before a warning is logged.
const usual = 3 * time.Second

// said rate-limits warnings. It remembers what was logged, and since when a transient condition has lasted.
type said struct {
	mu    sync.Mutex
	lines map[string]time.Time
	since map[string]time.Time
}

// unless warns about a normally transient condition, once it has lasted longer than usual.
func (s *said) unless(log *slog.Logger, message, who string, why error) {
	key, now := message+"\x00"+ports.ReplaceAllString(who, ""), time.Now()
	s.mu.Lock()
	since, known := s.since[key]
	if !known || now.Sub(since) > 2*saidAgain {
		if s.since == nil || len(s.since) >= maxSaid {
			s.since = map[string]time.Time{}
		}
		s.since[key], since = now, now
	}
	s.mu.Unlock()
	if now.Sub(since) < usual {
		log.Debug(message, "peer", who, "err", why)
		return
	}
	s.warn(log, message, who, why)
}

// passed records that a transient condition has ended.
func (s *said) passed(message, who string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.since, message+"\x00"+ports.ReplaceAllString(who, ""))
}

// warn logs a rejection, unless the same one was logged recently.
func (s *said) warn(log *slog.Logger, message, who string, why error) {
	key, now := ports.ReplaceAllString(message+"\x00"+who+"\x00"+why.Error(), ""), time.Now()
	s.mu.Lock()
	last, again := s.lines[key]
	if again && now.Sub(last) < saidAgain {
		s.mu.Unlock()
		return
	}
	if s.lines == nil || len(s.lines) >= maxSaid {
		s.lines = map[string]time.Time{}
	}
	s.lines[key] = now
	s.mu.Unlock()
	log.Warn(message, "peer", who, "err", why)
}

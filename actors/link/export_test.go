package link

import "time"

// OpenGRPC opens a link that neither offers nor takes framing, as release 4b05a995.
func OpenGRPC(o Options) (Link, error) { return open(o, 0, pace{}) }

// HastySilence is the silence after which OpenHasty gives up a framed lane.
const HastySilence = 400 * time.Millisecond

// OpenHasty is Open with short times for silence.
func OpenHasty(o Options) (Link, error) {
	return open(o, framing, pace{HastySilence / 4, HastySilence * 3 / 4, HastySilence / 2})
}

// Connections returns how many connections are tied to the secrets.
func (s *Secrets) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.secretConn)
}

package actor_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// script is a message that says what its handler does.
type script struct {
	Number  int    // unique, and ascending for each source outside the actors
	Source  string `json:",omitempty"` // "input" or "client"
	To      string
	Outcome string `json:",omitempty"` // after all effects: "fail", "refuse", "limit", or "flaky" for a failed first attempt
	Delete  bool   `json:",omitempty"`

	Sends   []script `json:",omitempty"`
	Timer   string   `json:",omitempty"` // is set to Later, or cancelled without that
	AfterMs int64    `json:",omitempty"`
	Later   *script  `json:",omitempty"`
}

func (s script) takesEffect() bool { return s.Outcome == "" || s.Outcome == "flaky" }

// next is the state after a message, and its reply. It depends on the order of all messages before.
func (s script) next(state int64) int64 {
	if s.Delete {
		return 0
	}
	return (state*31+int64(s.Number))%1_000_003 + 1
}

// entry is what a handler emits for each message. The entries give the model the order that the actors have chosen.
type entry struct {
	Script script
	Sender string
	Timer  string
	Before int64
	NowMs  int64
}

// history is all that a run has shown to the outside.
type history struct {
	sent    []script // by clients and inputs, without retries
	journal []entry  // in order for each actor
	replies map[int][]string
	dead    []int
	states  map[string]int64
}

// model is the actors as plain maps, which handle one message after the other.
type model struct {
	states         map[string]int64
	timers         map[[2]string]modelTimer // by actor and name
	sent, received map[[2]string][]int      // by sender and receiver
	replies        map[int]string
	dead           []int
}

type modelTimer struct {
	number int
	dueMs  int64
}

// check returns how a history differs from the model, or nil.
func (h history) check() error {
	m := model{map[string]int64{}, map[[2]string]modelTimer{}, map[[2]string][]int{}, map[[2]string][]int{}, map[int]string{}, nil}
	for _, s := range h.sent {
		m.send(s.Source, s)
	}
	for _, e := range h.journal {
		if err := m.handle(e); err != nil {
			return fmt.Errorf("message %d of %s: %w", e.Script.Number, e.Script.To, err)
		}
	}
	switch {
	case !maps.EqualFunc(m.sent, m.received, slices.Equal):
		return fmt.Errorf("deliveries are %v, want %v", m.received, m.sent)
	case len(m.timers) > 0:
		return fmt.Errorf("timers have not fired: %v", m.timers)
	case !maps.Equal(m.states, h.states):
		return fmt.Errorf("final states are %v, want %v", h.states, m.states)
	case !slices.Equal(slices.Sorted(slices.Values(m.dead)), slices.Sorted(slices.Values(h.dead))):
		return fmt.Errorf("dead letters are %v, want %v", h.dead, m.dead)
	}
	for number, got := range h.replies {
		if slices.ContainsFunc(got, func(reply string) bool { return reply != m.replies[number] }) {
			return fmt.Errorf("replies to %d are %q, want %q", number, got, m.replies[number])
		}
	}
	return nil
}

func (m *model) send(from string, s script) {
	switch channel := [2]string{from, s.To}; {
	case s.takesEffect():
		m.sent[channel] = append(m.sent[channel], s.Number)
	case s.Outcome == "refuse":
		m.replies[s.Number] = "refused"
	default:
		m.replies[s.Number], m.dead = "failed", append(m.dead, s.Number)
	}
}

func (m *model) handle(e entry) error {
	s := e.Script
	if e.Before != m.states[s.To] {
		return fmt.Errorf("saw the state %d, want %d", e.Before, m.states[s.To])
	}
	if channel, key := [2]string{s.Source + e.Sender, s.To}, [2]string{s.To, e.Timer}; e.Timer == "" {
		m.received[channel] = append(m.received[channel], s.Number)
	} else if t := m.timers[key]; t.number == s.Number && t.dueMs <= e.NowMs {
		delete(m.timers, key)
	} else {
		return errors.New("its timer is not due")
	}
	m.states[s.To], m.replies[s.Number] = s.next(e.Before), fmt.Sprint(s.next(e.Before))
	if s.Delete {
		delete(m.states, s.To)
	}
	for _, next := range s.Sends {
		m.send(s.To, next)
	}
	if delete(m.timers, [2]string{s.To, s.Timer}); s.Later != nil {
		m.timers[[2]string{s.To, s.Timer}] = modelTimer{s.Later.Number, e.NowMs + s.AfterMs}
	}
	return nil
}

package runner

import (
	"maps"
	"slices"
	"sync"
)

// WebhookWarnings has the warnings of a webhook's transforms on one node. A webhook has no task that could store them, and a chain for
// each concurrent request, which it builds again and again. The zero value is ready, and it is safe for concurrent use.
type WebhookWarnings struct {
	mu         sync.Mutex
	generation uint64
	env        *taskEnv // with the chain to which the others report
	steps      stepWarnings
}

// Watch takes an attempt with a new chain, and the generation of its settings.
func (w *WebhookWarnings) Watch(l Attempt, generation uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.env == nil || generation != w.generation || !l.Chain.ReportTo(w.env.Chain) { // a secret may change the aliases too
		w.generation, w.env = generation, newTaskEnv(l)
	}
}

// Note dates the warnings of the records so far.
func (w *WebhookWarnings) Note() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.steps == nil {
		w.steps = stepWarnings{}
	}
	w.steps.note(w.env, func(_, _ string) {})
}

// Shown returns the warnings for the status of a generation of the settings.
func (w *WebhookWarnings) Shown(generation uint64) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.env == nil {
		return nil
	}
	w.steps.expire(w.env)
	all := slices.Sorted(maps.Keys(w.steps))
	if generation == w.generation {
		all = append(all, w.env.Chain.UnknownFields()...)
	}
	return w.env.shown(all)
}

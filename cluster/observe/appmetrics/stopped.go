package appmetrics

import (
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// KeptStopped is how many applications keep their series after they have stopped. Each SQL query is an application with a new
// name, so stopped ones would use up the label limit.
const KeptStopped = 16

// appRuns knows which applications run, and which have stopped.
type appRuns struct {
	mu      sync.Mutex
	running map[string]int
	stopped []string // oldest first
}

// AppRuns records that an application runs on this node, until stopped is called. Call it before counting anything for the
// application.
func (m *Metrics) AppRuns(app string) (stopped func()) {
	r := &m.runs
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[app]++
	r.stopped = slices.DeleteFunc(r.stopped, func(name string) bool { return name == app })
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.running[app]--
		if r.running[app] > 0 {
			return
		}
		delete(r.running, app)
		r.stopped = append(r.stopped, app)
		if len(r.stopped) > KeptStopped {
			m.forgetApp(r.stopped[0])
			r.stopped = r.stopped[1:]
		}
	}
}

func (m *Metrics) forgetApp(app string) {
	m.state.apps.Drop(func(name string) bool { return name == app })
	m.appParts.Drop(func(p appPart) bool { return p.app == app })
	m.tasks.subs.Drop(func(s subtopology) bool { return s.app == app })
	for _, v := range m.tasks.all {
		v.DeletePartialMatch(prometheus.Labels{"app": app})
	}
}

package capture

import (
	"maps"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/topology/connect"
)

// warnings has one text for each subject. The zero value is empty, and it is safe for concurrent use.
type warnings struct {
	mu        sync.Mutex
	bySubject map[string]string
}

// Set sets the subject's warning, or removes it if text is empty.
func (w *warnings) Set(subject, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bySubject == nil {
		w.bySubject = map[string]string{}
	}
	w.bySubject[subject] = text
	if text == "" {
		delete(w.bySubject, subject)
	}
}

// Messages builds the result of Database.Warnings.
func Messages(problems []connect.Problem) *[]string {
	var all []string
	for _, p := range problems {
		all = append(all, p.Message)
	}
	return &all
}

// All returns the texts, sorted.
func (w *warnings) All() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(maps.Values(w.bySubject))
}

package capture

import (
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// warnings has one text for each subject. The zero value is empty, and it is safe for concurrent use.
type warnings struct {
	mu        sync.Mutex
	bySubject map[string]warning
}

type warning struct {
	text  string
	until time.Time // zero: it does not expire
}

// Set sets the subject's warning, or removes it if text is empty.
func (w *warnings) Set(subject, text string) { w.SetUntil(subject, text, time.Time{}) }

// SetUntil is Set for a warning that expires.
func (w *warnings) SetUntil(subject, text string, until time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.bySubject == nil {
		w.bySubject = map[string]warning{}
	}
	w.bySubject[subject] = warning{text, until}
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
func (w *warnings) All(now time.Time) (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.bySubject {
		if one.until.IsZero() || now.Before(one.until) {
			all = append(all, one.text)
		}
	}
	slices.Sort(all)
	return all
}

//go:build node || integration

package runner_test

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: transforms see a time also where the source gives none. Method: a transform that drops what has no time.
func TestTransformsSeeATime(t *testing.T) {
	w := newWorld(t, 1)
	l := w.attempt(w.script(1, 5).plugin())
	l.Transform = func(r *connect.Record) (bool, error) { return !r.Time.IsZero(), nil }
	w.ends(l, nil)
	w.has(w.name, 5, 0)
}

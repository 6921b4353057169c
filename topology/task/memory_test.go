package task_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/task"
)

// allowance is a task.Memory that allows a fixed amount, and notes what the task reports.
type allowance struct{ most, held, peak int64 }

func (a *allowance) Hold(n int64) int64 {
	a.held, a.peak = n, max(a.peak, n)
	return a.most
}

// Goal: a task's buffers follow what its node allows, with the same output, and are given back when it idles or ends. Method: 8 MB of
// distinct keys with 2 MiB allowed; the control allows everything, and holds more.
func TestBuffersFollowTheNode(t *testing.T) {
	const batches, small = 8000, 2 << 20
	for _, most := range []int64{small, math.MaxInt64} {
		w, memory := newStateWorld(t, nil, keeping), &allowance{most: most}
		w.tune = func(cfg *task.Config) { *cfg = task.Common{Memory: memory}.Into(*cfg) }
		for n := range batches {
			w.put("numbers", fmt.Sprint(n, strings.Repeat("k", 1000)), 1000, 1)
		}
		w.start()
		w.advance(time.Second)
		if got := w.log("results").end; got != batches || w.failed != nil {
			t.Fatalf("with %d bytes allowed: %d results, error %v", most, got, w.failed)
		}
		if within := memory.peak <= 2*small; within != (most == small) || memory.peak == 0 {
			t.Errorf("with %d bytes allowed, the task has held %d", most, memory.peak)
		}
		w.advance(2 * time.Second)
		if w.step(task.Tick{}); memory.held != 0 {
			t.Errorf("an idle task holds %d bytes", memory.held)
		}
		w.put("numbers", "last", 1000, 1)
		w.advance(time.Millisecond)
		if err := w.core.Close(); err != nil || memory.held != 0 {
			t.Errorf("a closed task holds %d bytes, error %v", memory.held, err)
		}
	}
}

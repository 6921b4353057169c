package host

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// reluctant has open transactions, and rejects the abort of each with the codes that stand beside it before it agrees.
type reluctant struct {
	Port
	mu       sync.Mutex
	open     map[string][]fault.Code
	listings int
}

func (r *reluctant) Open(_ caller.Who, _ time.Time, done func([]string, error)) {
	r.mu.Lock()
	r.listings++
	r.mu.Unlock()
	done(r.left(), nil)
}

func (r *reluctant) left() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.open))
}

func (r *reluctant) Abort(_ caller.Who, id string, _ time.Time, done func(error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if codes := r.open[id]; len(codes) > 0 {
		r.open[id] = codes[1:]
		done(fault.New(codes[0], "not now"))
		return
	}
	delete(r.open, id)
	done(nil)
}

// Goal: the abort of an orphan is asked for again until it is through, in one round for all that failed. Method: fake time; two
// coordinators are away for two rounds.
func TestOrphansAreAbortedAtLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := []fault.Code{fault.CoordinatorNotAvailable, fault.NotCoordinator}
		port := &reluctant{open: map[string][]fault.Code{"app/1_0": away, "app/1_1": away, "app/1_2": nil, "other/1_0": nil}}
		h := &Host{c: Config{Port: port, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}}
		h.abortOrphans(&view{graph: &plan.Graph{App: "app"}, ctx: t.Context()})
		<-time.After(10 * maxSendBackoff)
		if left := port.left(); !slices.Equal(left, []string{"other/1_0"}) || port.listings != 3 {
			t.Errorf("%q are open after %d rounds", left, port.listings)
		}
	})
}

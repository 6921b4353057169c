//go:build node || integration

package cluster

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
)

// Goal: concurrent queries are batched, and each gets its own row or error, from whichever node has it; a node that stalls delays
// only its own keys. Method: 300 callers on one connection, with rows of which few fill a response; then again while nothing
// reaches node 3.
func TestManyQueries(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		w.run(1, 2, 3)
		w.shared(2, 2, 2)
		value := func(k int) string { return strings.Repeat(fmt.Sprint(k, " "), 3000) }
		for k := range salesKeys {
			_, err := client.Send(w.ctx, w.member(1).Client(), salesIn, fmt.Sprint(k), value(k))
			w.ok(err)
		}
		w.rounds++
		c := w.connect(w.ctx, w.member(1))
		defer c.Close()
		w.counted(c)
		w.slow(time.Millisecond)
		for _, still := range []bool{false, true} {
			if still {
				w.net.Set(1, 3, mem.Faults{Delay: time.Second})
			}
			var askers sync.WaitGroup
			was, began := w.table(), time.Now()
			for n := range 10 * salesKeys {
				askers.Go(func() {
					k := n % (salesKeys + 2) // the last two have no row
					v, found, err := topology.Get(w.ctx, c, "app", salesLast, fmt.Sprint(k))
					if err != nil || found != (k < salesKeys) || found && v != value(k) {
						if !still || ownerOf(was, k) != 3 || !errors.Is(err, fault.TaskNotRunning) {
							w.t.Errorf("key %d: %.20q, %t, %v", k, v, found, err)
						}
					}
					if took := time.Since(began); ownerOf(was, k) != 3 && took > 200*time.Millisecond {
						w.t.Errorf("key %d has waited for %s", k, took)
					}
					if _, _, err := topology.Get(w.ctx, c, "app", salesLast, "", topology.OnPartition(99)); !errors.Is(err, fault.InvalidRequest) {
						w.t.Errorf("a partition that is not there: %v", err)
					}
				})
			}
			askers.Wait()
		}
		if w.metric(1, `millstream_grpc_ended_calls_total{api="Rows/GetRows",status="OK"`) == 0 {
			w.t.Error("each has travelled alone")
		}
		w.slow(0)
		w.shared(2, 2, 2)
	})
}

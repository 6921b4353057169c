//go:build integration

package real

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a node that is killed in the middle of 1,000 registrations has each id that it returned, and assigns none twice.
// Method: four writers and three kills; a request without a response is retried.
func TestKillWhileSchemasAreRegistered(t *testing.T) {
	if testing.Short() {
		t.Skip("a thousand writes, each with its fsync")
	}
	const total, writers, incarnations = 1000, 4, 4
	dir := t.TempDir()
	var answered [total]schema.ID
	var count atomic.Int64
	var all []schema.Version
	for life := 1; life <= incarnations; life++ {
		s := harness.StartServer(t, dir)
		r := schemas.New(s.HTTP(), schemas.Options{})
		var working sync.WaitGroup
		for w := range writers {
			working.Go(func() {
				for i := w; i < total; i += writers {
					if answered[i] != 0 {
						continue
					}
					v, err := r.Register(context.Background(), fmt.Sprint(i), schema.Schema{Text: fmt.Sprintf(`{"type":"int","doc":"%d"}`, i)})
					if err != nil {
						return
					}
					answered[i] = v.ID
					if count.Add(1) == int64(life*total/incarnations) && life < incarnations {
						working.Go(s.Kill)
					}
				}
			})
		}
		working.Wait()
		if life == incarnations {
			all, _ = r.Versions(t.Context(), "", schema.AlsoDeleted)
		}
		r.Close()
		s.Kill()
	}
	stored := map[schema.ID]string{}
	for _, v := range all {
		stored[v.ID] = v.Subject
	}
	if len(all) != total || len(stored) != total {
		t.Fatalf("%d versions with %d ids after %d answers", len(all), len(stored), count.Load())
	}
	for i, id := range answered {
		if stored[id] != fmt.Sprint(i) || id > total {
			t.Errorf("the id %d was answered for %d, and is that of %q", id, i, stored[id])
		}
	}
}

//go:build node || integration

package api

import (
	"context"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/access"
)

type noRights struct{ broker.Port }

func (noRights) Operations(broker.Who, access.Resource) access.Operations { return 0 }

// Goal: many requests at once, which take no permission, do not have all their pages in memory together. Method: nodes that
// respond when the test lets them.
func TestSearchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		answer, searches := make(chan struct{}), make(chan struct{}, 2)
		o := Options{Logs: func(context.Context, []byte) []fanout.Response { asked.Add(1); <-answer; return nil }}
		var all sync.WaitGroup
		for range 5 {
			r := logReader{o: o, c: &router.Call{Request: httptest.NewRequest("GET", "/", nil), Caller: &router.Caller{}, Port: noRights{}}}
			all.Go(func() {
				if _, err := r.newest(searches); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		atOnce := asked.Load()
		close(answer)
		if all.Wait(); atOnce != 2 || asked.Load() != 5 {
			t.Errorf("%d at once, %d in all", atOnce, asked.Load())
		}
	})
}

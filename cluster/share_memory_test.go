//go:build node || integration

package cluster

import (
	"crypto/rand"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// shareWaitsForMemory checks that a record for which the node has no memory is not acquired, and so uses up no delivery.
func shareWaitsForMemory(s *shareScene) {
	s.set("share.auto.offset.reset", "earliest")
	large := ""
	for len(large) < 4*budget.Allowance { // random, because the producer compresses it
		large += rand.Text()
	}
	s.ok(s.producer.ProduceSync(s.t.Context(), &kgo.Record{Value: []byte(large)}).FirstErr())
	var others []*budget.Account
	for n := 1; n <= s.size; n++ {
		pool := s.member(n).memory.Responses
		others = append(others, pool.Account("other"))
		others[n-1].Force(pool.Limit())
	}
	cl := s.join()
	s.within(time.Minute, "the member has waited for memory several times", func() (any, bool) {
		waited := uint64(0)
		for n := 1; n <= s.size; n++ {
			waited += s.member(n).memory.Responses.Usage(0).Waited
		}
		return waited, waited > 2
	})
	for _, a := range others {
		a.Release()
	}
	s.expect(cl, kgo.AckAccept, large+"×1")
}

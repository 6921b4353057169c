//go:build node || integration

package transient_test

import (
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: any node answers, wherever the partitions are. Method: three nodes and a topic with one replica of each partition; every
// node is asked for all that was written, and for what comes.
func TestEveryMemberAnswers(t *testing.T) {
	var configs [3]cluster.Config
	var addresses []string
	for i := range configs {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		configs[i].LinkListener, addresses = l, append(addresses, l.Addr().String())
	}
	var members [3]*world
	var errs [3]error
	var starts sync.WaitGroup
	for i, c := range configs {
		c.Join, c.DefaultReplicas = addresses, 1
		starts.Go(func() { members[i], errs[i] = join(t, c) })
	}
	starts.Wait()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
	w := members[0]
	w.declare()
	var pushed []*asking
	for _, m := range members {
		m.awaitDeclared()
		pushed = append(pushed, m.ask(follow))
	}
	var ids []string
	for id := range 12 {
		w.order(id, id, "a", 1)
		ids = append(ids, fmt.Sprint(id))
	}
	for i, m := range members {
		pushed[i].sees(ids...)
		m.ask("SELECT customer, count(*) FROM orders GROUP BY customer").ends("a 12")
	}
	readOwnWrites(members[:])
}

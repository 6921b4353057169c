//go:build node || integration

package transient_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: any node answers, wherever the partitions are. Method: three nodes and a topic with one replica of each partition; every
// node is asked for all that was written, and for what comes.
func TestEveryMemberAnswers(t *testing.T) {
	var members []*world
	for _, m := range clustertest.StartThree(t, cluster.Config{SQL: &statements.Config{}, DefaultReplicas: 1}) {
		members = append(members, worldOf(t, m))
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
	readOwnWrites(members)
}

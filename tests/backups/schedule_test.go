//go:build integration

package backups

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: the schedule goes on under the next controller, prunes only its own cluster's backups, and every node's metric has the
// last one. Method: three nodes, of which the controller stops.
func TestSchedule(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	other := start(t, l.config(), 1)[0]
	for range 3 {
		backUp(t, other)
	}
	c := l.config()
	c.Backup.Interval, c.Backup.Retention.Keep = time.Second, 2
	nodes := start(t, c, 3)
	awaitTwoMore := func() {
		since := time.Now()
		clustertest.Await(t, "two new backups in the place of the old ones", func() bool {
			all, err := l.backups.List(ctx)
			return err == nil && len(all) == 5 && all[2].Cluster == other.ClusterID() && all[3].Time.After(since)
		})
		for _, m := range nodes {
			clustertest.Await(t, "the metric", func() bool {
				_, metrics := request(t, http.DefaultClient, http.MethodGet, "http://"+m.HTTPAddr()+"/metrics", "")
				_, value, _ := strings.Cut(metrics, "\nmillstream_backup_last_success_timestamp_seconds ")
				var seconds float64
				_, err := fmt.Sscan(value, &seconds)
				return err == nil && seconds >= float64(since.Unix())
			})
		}
	}
	awaitTwoMore()
	d, err := nodes[0].Client().Cluster(ctx)
	check(t, err)
	at := slices.IndexFunc(nodes, func(m *cluster.Member) bool { return m.ID() == d.Controller })
	check(t, nodes[at].Close())
	nodes = slices.Concat(nodes[:at], nodes[at+1:])
	awaitTwoMore()
}

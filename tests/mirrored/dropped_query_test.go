//go:build node || integration

package mirrored

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
)

func (s site) repartitionTopic() string {
	s.Helper()
	for name := range s.port.Table().Topics {
		if strings.HasSuffix(name, "-repartition") {
			return name
		}
	}
	s.Fatal("there is no repartition topic")
	return ""
}

func (s site) awaitHealthy(isGone string) {
	s.Helper()
	clustertest.Eventually(s, func() error {
		status, err := s.mirrors().Status(s.ctx, operator, "old")
		remains := slices.ContainsFunc(status.Topics, func(t mirror.TopicStatus) bool { return t.Name == isGone })
		if err == nil && (!status.Healthy || !status.CaughtUp || remains) {
			err = fmt.Errorf("the status is %+v", status)
		}
		return err
	})
}

// Goal: a query that is dropped at the main site needs no hand work at the standby, and leaves nothing there to resume. Method: an
// aggregation is dropped without its topic.
func TestDroppedQuery(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1, 2, 3)
	standby.follow(main)
	topic := standby.repartitionTopic()
	main.ok(main.sql("DROP TABLE totals;"))
	standby.awaitHealthy(topic)
	warnings := standby.result(standby.mirrors().Promote(standby.ctx, operator, "old", mirror.Promote{})).Promoted.Warnings
	if len(warnings) != 1 || !strings.Contains(warnings[0], "its SQL query or application is gone") {
		t.Errorf("the promotion warns: %q", warnings)
	}
	standby.rejects(resumeAll+declareOrders+createTotals, "has no offsets from there")
}

// Goal: what a query has purged from its repartition topic is no loss. Method: the mirror is removed while records pass and are deleted.
func TestPurgedRepartitionTopic(t *testing.T) {
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(declareOrders + createTotals))
	main.order(1)
	standby.follow(main)
	standby.ok(errOf(standby.Connect().Delete(standby.ctx, operator, "old", false)))
	main.order(2, 3, 4)
	topic := main.repartitionTopic()
	ends, err := main.Client().Offsets(main.ctx, client.OffsetQuery{Topic: topic, TimestampMs: client.TimestampLatest})
	main.ok(err)
	main.ok(errOf(main.Client().DeleteRecords(main.ctx, topic, 0, ends[0].Offset)))
	standby.follow(main)
	status, err := standby.mirrors().Status(standby.ctx, operator, "old")
	standby.ok(err)
	standby.equal("the missed offsets", status.Missed, 0)
}

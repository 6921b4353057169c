//go:build node || integration

package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a node that does not respond warns the readers of its connector, and holds up no others. Method: in fake time, all messages between
// it and the reader's node are late.
func TestSQLBesideAFrozenNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &sqlTrio{ctx: t.Context(), trio: newNodes(t, 3, 1, func(n int, c *Config) {
			if c.SQL, c.Connect = (&statements.Config{}), (&worker.Config{}); n == 3 {
				c.Connect.Plugins = []connect.Plugin{generator.Source()}
			}
		})}
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		w.spread(w.ctx, "fed", []record.MemberID{1})
		w.spread(w.ctx, "other", []record.MemberID{1})
		w.do(2, "CREATE STREAM fed (n INT); CREATE STREAM other (n INT); CREATE STREAM copy AS SELECT * FROM other; FLUSH")
		config := map[string]string{"connector.class": "generator", "topic": "fed"}
		_, err := w.member(3).Connect().Create(w.ctx, own.Who, report.Create{Name: "feed", Config: config})
		w.succeeds(err)
		w.until("the task", func() bool { _, placed := connector.Placed(w.member(2).table.Load(), "feed", 0); return placed })
		<-time.After(time.Minute)
		w.net.Set(3, 2, mem.Faults{Delay: time.Minute})
		defer w.net.Set(3, 2, mem.Faults{})
		for round := range 10 {
			for _, topic := range []string{"other", "copy", "fed"} {
				began := time.Now()
				said := fmt.Sprint(statements.TopicWarnings(w.ctx, w.member(2).SQL(), own.Who, []string{topic}))
				if related := topic == "fed"; related && !strings.Contains(said, "node 3 does not respond") || !related && said != "[]" {
					t.Fatalf("round %d: %s has the warnings %s", round, topic, said)
				} else if took := time.Since(began); took > time.Second/2 && (!related || round > 0) {
					t.Fatalf("round %d: %s takes %v", round, topic, took)
				}
			}
			<-time.After(time.Second)
		}
	})
}

//go:build node || integration

package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a node that makes no topics makes none for dead letters, and says so: when the queue is made, and in its description.
// Method: the topic is missing at first, and again when a record is rejected.
func TestDeadLettersOfKnownTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		u := streamUser{t, startGroups(t, Config{OnlyKnownTopics: true}).Member, "t"}
		dead, put := u.of("dead"), stream.PutQueue{Name: "q", Config: queue.Config{DeadLetters: "dead"}}
		_, err := tried(u, u.m.cluster.PutQueue, put)
		refusedWith(t, "without the topic", err, fault.InvalidConfig)
		dead.create(1, nil)
		u.queue("q", put.Config)
		dead.delete()
		u.publish("a0")
		u.take("q", 1)
		u.settle("q", queue.Reject, 0)
		<-time.After(time.Minute)
		if d := u.describe("q"); d.Hold != queue.HeldDeadLetter || !strings.Contains(d.Detail, `"dead": it is missing`) {
			t.Fatalf("held because %s: %s", d.Hold, d.Detail)
		}
		err = u.m.Client().Queue("t", "q").Ensure(t.Context(), client.QueueConfig{})
		refusedWith(t, "the other partition gets the queue", err, fault.None)
		dead.create(1, nil)
		<-time.After(time.Minute)
		dead.is("when it is there again", dead.all(), "a0")
	})
}

//go:build node || integration

package security

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a regex subscription (KIP-848) follows the subscriber's ACLs, and the group's description hides topics from others. Method:
// franz-go subscribes to everything while ACLs come and go.
func TestKafkaPatternFollowsACLs(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	w, ctx := newWorld(t), within(t)
	login := func(user, password string) kgo.Opt { return kgo.SASL(kafkaMechanisms(user, password)["plain"]) }
	admin := kadm.NewClient(w.kafkaClient(t, login("admin", adminPassword)))
	await := func(want ...string) {
		t.Helper()
		for tick := time.Tick(20 * time.Millisecond); ; <-tick {
			groups, _ := admin.DescribeConsumerGroups(ctx, "g")
			if m := groups["g"].Members; len(m) == 1 && slices.Equal(slices.Sorted(slices.Values(m[0].Assignment.Topics())), want) {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("the group is %+v, want the topics %q", groups, want)
			}
		}
	}
	w.addTopic(t, "first")
	w.addTopic(t, "second")
	w.allow(t, "ann", access.Group, "g", access.Read)
	w.allow(t, "ann", access.Topic, "first", access.Read)
	w.kafkaClient(t, login("ann", w.addUser(t, "ann")), kgo.ConsumerGroup("g"), kgo.ServerSideBalancer(), kgo.ConsumeRegex(),
		kgo.ConsumeTopics(".*"))
	await("first")
	w.allow(t, "ann", access.Topic, "second", access.Read)
	await("first", "second")
	_, err := admin.DeleteACLs(ctx, kadm.NewACLs().Allow().AllowHosts().Topics("first").ResourcePatternType(kadm.ACLPatternAny).Operations())
	check(t, err)
	await("second")

	w.allow(t, "bob", access.Group, "g", access.Describe)
	groups, err := kadm.NewClient(w.kafkaClient(t, login("bob", w.addUser(t, "bob")))).DescribeConsumerGroups(ctx, "g")
	if !errors.Is(errors.Join(err, groups["g"].Err), kerr.TopicAuthorizationFailed) || len(groups["g"].Members) > 0 {
		t.Errorf("without Describe on the topic: %+v, %v", groups, err)
	}
}

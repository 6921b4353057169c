//go:build integration && linux

package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: new topics, new partitions and effective settings follow, and a topic that exists here is left alone. Method: each change.
func TestFollowsTopics(t *testing.T) {
	w := newWorld(t)
	topic, excluded := w.topic("orders"), w.topic("excluded")
	w.add("--exclude", excluded)
	w.awaitEqual(w.source, topic)
	w.awaitSetting(topic, "retention.ms", "604800000") // a default of Kafka, and not of Millstream

	taken := w.create(w.prefix + "taken")
	w.write(1, taken)
	own := w.print(taken)
	w.topic("taken")
	later := w.topic("later", "cleanup.policy=compact", "min.compaction.lag.ms=2592000000")
	w.source.alter(topic, "retention.ms", "1209600000")
	grown, err := w.source.admin.CreatePartitions(inTime(t), 2, topic)
	check(t, cmp.Or(err, grown.Error()))
	eventually(t, func() error {
		return w.source.tryProduce([]*kgo.Record{{Topic: topic, Partition: partitions + 1, Value: []byte("new")}})
	})

	w.follows(topic, later)
	check(t, differ("the partitions", len(w.ends(topic)), partitions+2))
	w.awaitSetting(topic, "retention.ms", "1209600000")
	w.awaitSetting(later, "cleanup.policy", "compact")
	w.awaitProblem(taken + ".*another topic of that name")
	w.stillHas(taken, own)
	if _, err := w.trySpans(excluded); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("the excluded topic: %v", err)
	}
}

// Goal: a group's offsets follow with their metadata and without their leader epoch, also backwards, until it is used here. Method:
// commits in Kafka; a second group shows that a refresh has passed.
func TestFollowsGroups(t *testing.T) {
	w := newWorld(t)
	topic, group, clock := w.source.create(w.prefix+"orders"), w.prefix+"billing", w.prefix+"clock"
	read, unread := records(topic, 10), records(topic, 5)
	w.source.produce(read)
	w.source.consume(group, read)
	w.source.commit("unselected"+w.prefix, offsetsAt(topic, 1, ""))
	w.add()
	w.awaitGroup(group, w.source)
	for _, at := range []int64{4, 10} {
		w.source.commit(group, offsetsAt(topic, at, fmt.Sprint("note ", at)))
		w.awaitGroup(group, w.source)
	}
	offsets, err := w.admin.FetchOffsets(inTime(t), group)
	check(t, cmp.Or(err, differ("the leader epoch", offsets[topic][0].LeaderEpoch, -1)))

	w.source.produce(unread)
	w.consume(group, unread)
	moved, err := w.committed(group)
	check(t, err)
	w.source.commit(group, offsetsAt(topic, 2, ""))
	for at := range int64(2) {
		w.source.commit(clock, offsetsAt(topic, at, ""))
		w.awaitGroup(clock, w.source)
	}
	now, err := w.committed(group)
	check(t, cmp.Or(err, differ("the offsets of a group that has moved", now, moved)))
	if others, _ := w.committed("unselected" + w.prefix); len(others) > 0 { // an error means that it has none
		t.Errorf("a group that is not selected has %v", others)
	}
}

// Goal: a share group goes on at its start offsets. Method: a worker accepts records in Kafka, twice, because the start offsets that Kafka
// reports can lag by an acknowledgement. Here it must get exactly the records from those offsets on.
func TestFollowsShareGroups(t *testing.T) {
	w := newWorld(t)
	topic, group := w.source.create(w.prefix+"mails"), w.prefix+"senders"
	work := func(s *side, want []*kgo.Record) {
		c := s.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
		defer c.Close()
		got := poll(t, c, len(want))
		for _, r := range got {
			r.Ack(kgo.AckAccept)
		}
		check(t, cmp.Or(c.FlushAcks(inTime(t)), differ("what the worker gets", valuesOf(got), valuesOf(want))))
	}
	awaitStarts := func(s *side, least int64) (starts [partitions]int64) {
		t.Helper()
		eventually(t, func() error {
			described, err := s.admin.DescribeShareGroupOffsets(inTime(t), group)
			for p := range starts {
				o, ok := described[group].Offsets.Lookup(topic, int32(p))
				if starts[p] = o.StartOffset; !ok || starts[p] < least {
					return errors.Join(err, fmt.Errorf("partition %d starts at %+v at %s", p, o, s.brokers))
				}
			}
			return err
		})
		return starts
	}
	eventually(t, func() error {
		_, err := w.source.admin.AlterShareGroupOffsets(inTime(t), group, offsetsAt(topic, 0, ""))
		return err
	})
	awaitStarts(w.source, 0)
	all := records(topic, 30)
	for round, some := range slices.Collect(slices.Chunk(all, 10*partitions)) {
		if w.source.produce(some); round < 2 {
			work(w.source, some)
		}
	}
	starts := awaitStarts(w.source, 10)
	w.add()
	check(t, differ("the start offsets", awaitStarts(w.side, 10), starts))
	work(w.side, slices.DeleteFunc(all, func(r *kgo.Record) bool { return r.Offset < starts[r.Partition] }))
}

// Goal: ACLs and quotas follow on request, and the dry run names the users to create. Method: a node with authentication, on which a
// user's requests are allowed and denied as in Kafka.
func TestFollowsAccess(t *testing.T) {
	t.Parallel()
	as := func(user string) kgo.Opt { return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()) }
	secret := filepath.Join(t.TempDir(), "admin")
	check(t, os.WriteFile(secret, []byte(password), 0o600))
	n := newNodes(t, []*harness.Server{harness.StartServer(t, t.TempDir(), "--security-admin", "file:"+secret)}, as("admin"))
	n.env = append(n.env, "MILLSTREAM_USER=admin", "MILLSTREAM_PASSWORD="+password)
	w := worldOf(sharedKafka(t), n)
	open, closed, user := w.topic("open"), w.topic("closed"), w.prefix+"alice"
	denial := harness.Rules(user, access.Topic, closed, access.Describe)
	denial[0].Permission = access.Deny
	check(t, harness.AddUser(inTime(t), w.source.client(), user, password))
	check(t, harness.AddRules(inTime(t), w.source.client(), append(harness.Rules(user, access.Topic, w.prefix+"*", access.Read), denial...)))
	w.source.setQuota(user, kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Value: 5e6})

	plan := parse[mirror.Plan](n, 0, w.addCommand(append(w.kafka.readOnly(), "--dry-run")...)...)
	check(t, lacks(fmt.Sprint(plan.Findings), user+".*millstream user add", "add --acls", "add --quotas"))
	check(t, harness.AddUser(inTime(t), w.client(), user, password))
	w.add("--acls", "--quotas")
	alice := newSide(t, w.brokers, as(user))
	alice.spans(open)
	_, err := alice.trySpans(closed)
	check(t, lacks(fmt.Sprint(err), "TOPIC_AUTHORIZATION_FAILED"))
	w.awaitQuotas(user, "consumer_byte_rate=5e+06")

	_, err = w.source.admin.DeleteACLs(inTime(t), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow("User:"+user).AllowHosts().Operations(kadm.OpAny))
	check(t, err)
	w.source.setQuota(user, kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Remove: true},
		kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 7e6})
	eventually(t, func() error {
		_, err := alice.trySpans(open)
		return lacks(fmt.Sprint(err), "TOPIC_AUTHORIZATION_FAILED")
	})
	w.awaitQuotas(user, "producer_byte_rate=7e+06")
}

func (s *side) setQuota(user string, changes ...kadm.AlterClientQuotaOp) {
	s.t.Helper()
	entry := kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, Ops: changes}
	altered, err := s.admin.AlterClientQuotas(inTime(s.t), []kadm.AlterClientQuotaEntry{entry})
	check(s.t, err)
	check(s.t, altered[0].Err)
}

func (s *side) awaitQuotas(user string, want ...string) {
	s.t.Helper()
	eventually(s.t, func() error {
		described, err := s.admin.DescribeClientQuotas(inTime(s.t), true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &user}})
		var got []string
		for _, quota := range described {
			for _, v := range quota.Values {
				got = append(got, fmt.Sprintf("%s=%g", v.Key, v.Value))
			}
		}
		return cmp.Or(err, differ("the quotas of "+user, slices.Sorted(slices.Values(got)), want))
	})
}

// Goal: a byte rate holds the copy back, and the status then shows progress and the time left. Method: a rate at which the copy would take
// minutes, which is then lifted.
func TestFollowsAtRate(t *testing.T) {
	w := newWorld(t)
	topic := w.source.create(w.prefix + "orders")
	w.source.produce(records(topic, 40_000), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8<<10))
	w.add("--rate", "50KiB")
	w.awaitStatus(func(s mirror.Status) error {
		if s.Percent == nil || s.LagRecords == nil || s.LagMs == nil || s.LeftMs == nil {
			return fmt.Errorf("a figure is missing: %+v", s.Figures)
		}
		isUnderWay := *s.Percent > 0 && *s.Percent < 100 && *s.LagRecords > 0 && *s.LagMs > 0 && *s.LeftMs > 0
		return cmp.Or(differ("under way", isUnderWay, true), differ("the state", s.State, mirror.StateCopying))
	})
	check(t, differ("the exit code", w.try("mirror", "status", "old", "--wait", "1s").code, exitPartial))
	w.refuses("has not caught up|lags", "mirror", "promote", "old", "--wait", "2s")
	w.run("mirror", "alter", "old", "--rate", "0")
	w.run("mirror", "status", "old", "--wait", limit.String())
	w.awaitEqual(w.source, topic)
}

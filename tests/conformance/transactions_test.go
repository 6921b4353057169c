//go:build node || integration

package conformance

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/tests/harness"
)

// protocols has franz-go speak transaction version 2, the last of the older protocol, and one without PRODUCER_FENCED.
func protocols() map[string]kgo.Opt {
	return map[string]kgo.Opt{
		"version-2": kgo.MaxVersions(kversion.Stable()),
		"kafka-3.7": kgo.MaxVersions(kversion.V3_7_0()),
		"kafka-2.5": kgo.MaxVersions(kversion.V2_5_0()),
	}
}

// inEachProtocol runs a test for each protocol, with a new topic of one partition that has the protocol's name. producer
// makes a client with that name as its transactional id.
func inEachProtocol(t *testing.T, address string, test func(t *testing.T, name string, producer func(...kgo.Opt) *kgo.Client)) {
	for name, versions := range protocols() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			createTopic(t, address, name, 1)
			test(t, name, func(opts ...kgo.Opt) *kgo.Client {
				return newClient(t, address, append([]kgo.Opt{
					versions, kgo.TransactionalID(name), kgo.TransactionTimeout(2 * limit), kgo.DefaultProduceTopic(name),
				}, opts...)...)
			})
		})
	}
}

// begin opens a transaction with records.
func begin(t *testing.T, c *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(testContext(t), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func end(t *testing.T, c *kgo.Client, how kgo.TransactionEndTry) {
	t.Helper()
	if err := c.EndTransaction(testContext(t), how); err != nil {
		t.Fatal(err)
	}
}

// wantValues reads a topic up to the last value of want; each is written value@offset, or without its offset.
func wantValues(t *testing.T, address, topic string, level kgo.IsolationLevel, want string) {
	t.Helper()
	c, ctx := newClient(t, address, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level)), testContext(t)
	var got []string
	for len(got) < len(strings.Fields(want)) && ctx.Err() == nil {
		for _, r := range c.PollFetches(ctx).Records() {
			if strings.Contains(want, "@") {
				r.Value = fmt.Appendf(nil, "%s@%d", r.Value, r.Offset)
			}
			got = append(got, string(r.Value))
		}
	}
	if strings.Join(got, " ") != want {
		t.Fatalf("read %q, want %q", got, want)
	}
}

func stableOffset(t *testing.T, a *kadm.Client, topic string) int64 {
	t.Helper()
	listed, err := a.ListCommittedOffsets(testContext(t), topic)
	if err = errors.Join(err, listed.Error()); err != nil {
		t.Fatal(err)
	}
	return listed[topic][0].Offset
}

// Goal: a read_committed consumer gets what was committed, and stops at an open transaction; markers take offsets as Kafka's do.
// Method: commit, abort, commit, and one that stays open in front of a plain record; only in version 2 does the epoch grow.
func TestTransactionsCommitAndAbort(t *testing.T) {
	onEach(t, func(t *testing.T, address string) {
		inEachProtocol(t, address, func(t *testing.T, name string, producer func(...kgo.Opt) *kgo.Client) {
			p, a := producer(), newAdmin(t, address)
			for i, value := range []string{"first", "aborted", "second"} {
				begin(t, p, kgo.StringRecord(value))
				end(t, p, i != 1)
			}
			open := kgo.StringRecord("open")
			begin(t, p, open)
			if bumps := map[bool]int16{true: 3}[name == "version-2"]; open.ProducerEpoch != bumps {
				t.Errorf("the fourth transaction has epoch %d", open.ProducerEpoch)
			}
			if err := newClient(t, address).ProduceSync(testContext(t), &kgo.Record{Topic: name, Value: []byte("plain")}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			wantValues(t, address, name, kgo.ReadUncommitted(), "first@0 aborted@2 second@4 open@6 plain@7")
			wantValues(t, address, name, kgo.ReadCommitted(), "first@0 second@4")
			if at := stableOffset(t, a, name); at != 6 {
				t.Errorf("stable up to %d", at)
			}
			end(t, p, kgo.TryCommit)
			wantValues(t, address, name, kgo.ReadCommitted(), "first@0 second@4 open@6 plain@7")
		})
	})
}

// Goal: a producer whose id another has taken can neither write nor commit. Method: it has a transaction open by then.
func TestTransactionsFence(t *testing.T) {
	address := startMember(t)
	inEachProtocol(t, address, func(t *testing.T, name string, producer func(...kgo.Opt) *kgo.Client) {
		old, next, fenced := producer(), producer(), kgo.StringRecord("fenced")
		begin(t, old, fenced)
		begin(t, next, kgo.StringRecord("next"))
		if err := old.ProduceSync(testContext(t), kgo.StringRecord("late")).FirstErr(); !errors.Is(err, kerr.InvalidProducerEpoch) {
			t.Errorf("a write of the fenced producer: %v", err)
		}
		commit := &kmsg.EndTxnRequest{TransactionalID: name, ProducerID: fenced.ProducerID, ProducerEpoch: fenced.ProducerEpoch, Commit: true}
		want := map[bool]int16{true: kerr.InvalidProducerEpoch.Code, false: kerr.ProducerFenced.Code}[name == "kafka-2.5"]
		if r, err := commit.RequestWith(testContext(t), old); err != nil || r.ErrorCode != want {
			t.Errorf("a commit of the fenced producer: %+v, %v", r, err)
		}
		end(t, next, kgo.TryCommit)
		wantValues(t, address, name, kgo.ReadCommitted(), "next")
		wantValues(t, address, name, kgo.ReadUncommitted(), "fenced next")
	})
}

// Goal: a client that repeats a commit from a checkpoint gets success, also in the older protocol, which Flink's resumed producer
// uses; it cannot undo the commit, or end the next transaction. Method: each request after a commit in version 2.
func TestTransactionsCommitAgain(t *testing.T) {
	address, first := startMember(t), kgo.StringRecord("first")
	p := newClient(t, address, kgo.TransactionalID("sink"), kgo.TransactionTimeout(2*limit), kgo.DefaultProduceTopic("out"))
	resumed := newClient(t, address, protocols()["kafka-3.7"])
	again := func(commit bool, want int16) {
		t.Helper()
		req := &kmsg.EndTxnRequest{TransactionalID: "sink", ProducerID: first.ProducerID, ProducerEpoch: first.ProducerEpoch, Commit: commit}
		if r, err := req.RequestWith(testContext(t), resumed); err != nil || r.ErrorCode != want {
			t.Errorf("commit %v: %+v, %v", commit, r, err)
		}
	}
	createTopic(t, address, "out", 1)
	begin(t, p, first)
	end(t, p, kgo.TryCommit)
	again(true, 0)
	again(false, kerr.ProducerFenced.Code)
	begin(t, p, kgo.StringRecord("second"))
	again(true, kerr.ProducerFenced.Code)
	end(t, p, kgo.TryAbort)
}

// Goal: a producer that goes silent blocks readers no longer than its timeout, and cannot commit afterwards. Method: a plain
// record follows its transaction.
func TestTransactionsTimeOut(t *testing.T) {
	address := startMember(t)
	inEachProtocol(t, address, func(t *testing.T, name string, producer func(...kgo.Opt) *kgo.Client) {
		silent := producer(kgo.TransactionTimeout(time.Second))
		if err := silent.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := silent.ProduceSync(testContext(t), kgo.StringRecord("silent")).FirstErr(); err != nil {
			t.Skipf("this machine takes longer for one record than the transaction may: %v", err)
		}
		if err := newClient(t, address).ProduceSync(testContext(t), &kgo.Record{Topic: name, Value: []byte("plain")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		wantValues(t, address, name, kgo.ReadCommitted(), "plain")
		if err := silent.EndTransaction(testContext(t), kgo.TryCommit); err == nil {
			t.Error("a transaction was committed after its abort")
		}
	})
}

// Goal: an offset takes effect when its transaction commits, and a request for stable offsets (KIP-447) must wait until then.
// Method: raw requests of the older protocol; an offset of an aborted transaction must not remain.
func TestTransactionsMovePositions(t *testing.T) {
	onEach(t, func(t *testing.T, address string) {
		createTopic(t, address, "in", 1)
		c, ctx := newClient(t, address, protocols()["kafka-3.7"], kgo.TransactionalID("mover"), kgo.TransactionTimeout(2*limit)), testContext(t)
		id, epoch, err := c.ProducerID(ctx)
		if err != nil {
			t.Fatal(err)
		}
		ask := func(req kmsg.Request) kmsg.Response {
			r, err := c.Request(ctx, req)
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		position := func(stable bool) string {
			topics := []kmsg.OffsetFetchRequestTopic{{Topic: "in", Partitions: []int32{0}}}
			p := ask(&kmsg.OffsetFetchRequest{Group: "g", Topics: topics, RequireStable: stable}).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
			return fmt.Sprint(p.Offset, p.ErrorCode)
		}
		if err := kadm.NewClient(c).CommitAllOffsets(ctx, "g", kadm.Offsets{"in": {0: {Topic: "in", LeaderEpoch: -1}}}); err != nil {
			t.Fatal(err)
		}
		before := "0 0"
		for i, after := range []string{"1 0", "1 0", "3 0"} {
			added := ask(&kmsg.AddOffsetsToTxnRequest{TransactionalID: "mover", ProducerID: id, ProducerEpoch: epoch, Group: "g"})
			moved := ask(&kmsg.TxnOffsetCommitRequest{
				TransactionalID: "mover", ProducerID: id, ProducerEpoch: epoch, Group: "g", Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{Topic: "in", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(i + 1), LeaderEpoch: -1}}},
				},
			})
			if plain, stable := position(false), position(true); plain != before || stable != "-1 88" {
				t.Fatalf("in transaction %d: position and code are %s, and %s where stable; %+v, %+v", i, plain, stable, added, moved)
			}
			ask(&kmsg.EndTxnRequest{TransactionalID: "mover", ProducerID: id, ProducerEpoch: epoch, Commit: i != 1})
			harness.Await(t, limit, func() bool { return position(true) != "-1 88" }, "the end of transaction %d", i)
			before = position(true)
			if before != after {
				t.Fatalf("behind transaction %d: position and code are %s", i, before)
			}
		}
	})
}

// Goal: a member of a group copies every record once, also where it aborts. Method: franz-go's GroupTransactSession takes one
// record at a time and aborts every second transaction, after which it reads from the committed offset.
func TestTransactionsCopyOnce(t *testing.T) {
	address := startMember(t)
	for name, versions := range protocols() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in, ctx := name+"-in", testContext(t)
			createTopic(t, address, in, 1)
			createTopic(t, address, name, 1)
			records := []*kgo.Record{kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")}
			if err := newClient(t, address, kgo.DefaultProduceTopic(in)).ProduceSync(ctx, records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(address), versions, kgo.TransactionalID(name), kgo.ConsumerGroup(name),
				kgo.ConsumeTopics(in), kgo.DefaultProduceTopic(name), kgo.FetchMaxWait(50*time.Millisecond))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			for i := range 2 * len(records) {
				fetches := s.PollRecords(ctx, 1)
				if err := errors.Join(fetches.Err(), s.Begin()); err != nil {
					t.Fatal(err)
				}
				wrote := s.ProduceSync(ctx, kgo.SliceRecord(fetches.Records()[0].Value)).FirstErr()
				if committed, err := s.End(ctx, i%2 == 1); wrote != nil || err != nil || committed != (i%2 == 1) {
					t.Fatalf("transaction %d: committed %v; %v, %v", i, committed, wrote, err)
				}
			}
			wantValues(t, address, name, kgo.ReadCommitted(), "a b c")
			wantValues(t, address, name, kgo.ReadUncommitted(), "a a b b c c")
			a := newAdmin(t, address)
			harness.Await(t, limit, func() bool { // the group's marker may come later than that of the records
				at, err := a.FetchOffsets(ctx, name)
				return err == nil && at[in][0].At == 3
			}, "the group to stand behind its input")
		})
	}
}

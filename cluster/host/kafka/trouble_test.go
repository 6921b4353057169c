package kafka

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// What is hard to have of a real cluster is played by franz-go's stand-in for one.
func fake(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	c, err := kfake.NewCluster(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Goal: calls follow their partition from broker to broker. Method: move it before each, and at last to a broker that has come back at
// another address.
func TestLeadersMove(t *testing.T) {
	c := fake(t, kfake.NumBrokers(3))
	r := newRig(t, Config{Seeds: c.ListenAddrs()}, false)
	part := r.topic("", 1)[0]
	move := func(to int) { r.ok(c.MoveTopicPartition(part.Topic, 0, int32(to%3))) }
	for i := range 4 {
		move(i)
		same(t, "written", r.send(part, life(1), record.Sequence(i), fmt.Sprint(i)), host.Produced{Base: record.Offset(i)})
		move(i + 1)
		same(t, "end", r.boundsOf(part).End, record.Offset(i+1))
		move(i + 2)
		values, _ := valuesOf(t, r.fetch(host.Fetch{Partition: part, From: record.Offset(i), MaxBytes: 1}, soon()).Batches)
		same(t, "read", fmt.Sprint(values), fmt.Sprint([]int{i}))
	}
	r.ok(c.RemoveNode(1))
	_, _, err := c.AddNode(1, 0)
	r.ok(err)
	move(1)
	r.ok(r.send(part, life(1), 4, "4").Err)
	same(t, "all", r.read(part, true), "0 1 2 3 4")
}

// Goal: TLS and both kinds of authentication work, and what is wrong with either is reported. Method: a cluster that wants both.
func TestTLSAndSASL(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	trusting := &tls.Config{RootCAs: x509.NewCertPool()}
	trusting.RootCAs.AddCert(web.Certificate())
	seeds := fake(t, kfake.NumBrokers(1), kfake.TLS(&tls.Config{Certificates: web.TLS.Certificates}), kfake.EnableSASL(),
		kfake.Superuser("PLAIN", "ann", "right"), kfake.Superuser("SCRAM-SHA-256", "bob", "right")).ListenAddrs()
	ann := plain.Auth{User: "ann", Pass: "right"}.AsMechanism()
	for _, c := range []Config{{SASL: ann}, {SASL: scram.Auth{User: "bob", Pass: "right"}.AsSha256Mechanism()}} {
		c.Seeds, c.TLS = seeds, trusting
		r := newRig(t, c, false)
		part := r.topic("", 1)[0]
		r.ok(r.send(part, life(1), 0, "a").Err)
		same(t, "read", r.read(part, true), "a")
	}
	for words, c := range map[string]Config{
		"set TLS":  {SASL: ann},
		"trusted":  {SASL: ann, TLS: &tls.Config{RootCAs: x509.NewCertPool()}},
		"set SASL": {TLS: trusting},
		"password": {TLS: trusting, SASL: plain.Auth{User: "ann", Pass: "wrong"}.AsMechanism()},
	} {
		c.Seeds = seeds
		if _, err := Dial(t.Context(), c); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %q", err, words)
		}
	}
}

// Goal: a topic is made without the settings that a cluster rejects, but never without those that keep its records. Method: a
// cluster that rejects one key.
func TestRefusedSettings(t *testing.T) {
	c := fake(t, kfake.NumBrokers(1))
	var refused, asked atomic.Value
	c.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		topic, resp := req.(*kmsg.CreateTopicsRequest).Topics[0], req.ResponseKind().(*kmsg.CreateTopicsResponse)
		var keys []string
		for _, config := range topic.Configs {
			keys = append(keys, config.Name)
		}
		slices.Sort(keys)
		asked.Store(strings.Join(keys, " "))
		resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: topic.Topic, ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: new("not here")}}
		req.(*kmsg.CreateTopicsRequest).Topics[0].Configs = nil
		return resp, nil, slices.Contains(keys, refused.Load().(string))
	})
	r := newRig(t, Config{Seeds: c.ListenAddrs()}, false)
	configs := map[string]string{keyCleanup: "delete", keyRetentionMs: "-1", keyRetentionBytes: "-1", keyTimestampAfter: "1"}
	for key, want := range map[string]string{
		keyTimestampAfter: "cleanup.policy message.timestamp.type retention.bytes retention.ms",
		keyRetentionBytes: "cleanup.policy retention.ms",
	} {
		refused.Store(key)
		r.ok(r.make(host.NewTopic{Name: key, Partitions: 1, Configs: configs}))
		same(t, "made with", asked.Load().(string), want)
	}
	refused.Store(keyRetentionMs)
	r.refused(r.make(host.NewTopic{Name: "t", Partitions: 1, Configs: configs}), "not here", fault.PolicyViolation)
}

// Goal: a job that may not look at transactions still ends them, and waits for their markers. Method: a cluster that rejects to
// describe, and calls the transaction busy once after the decision.
func TestTransactionsThatAreNotDescribed(t *testing.T) {
	c := fake(t, kfake.NumBrokers(1))
	c.ControlKey(kmsg.DescribeTransactions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.DescribeTransactionsResponse)
		resp.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{
			TransactionalID: req.(*kmsg.DescribeTransactionsRequest).TransactionalIDs[0], ErrorCode: kerr.TransactionalIDAuthorizationFailed.Code,
		}}
		return resp, nil, true
	})
	var ends atomic.Int32
	c.ControlKey(kmsg.EndTxn.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode = kerr.ConcurrentTransactions.Code
		return resp, nil, ends.Add(1) == 2
	})
	r := newRig(t, Config{Seeds: c.ListenAddrs()}, false)
	part := r.topic("", 1)[0]
	by, err := r.takeOver(patience)
	r.ok(err)
	r.ok(r.send(part, by, 0, "a").Err)
	_, err = r.finish(by, true)
	r.ok(err)
	same(t, "times that the end was asked for", ends.Load(), 3)
	same(t, "read", r.read(part, true), "a")
}

// Goal: a batch whose answer is lost is written once, also where its task attempt has ended meanwhile, and that task attempt's
// producer is not kept for ever. Method: it is sent again after Forget.
func TestProducersOfEndedLives(t *testing.T) {
	r := newRig(t, Config{Seeds: fake(t, kfake.NumBrokers(1)).ListenAddrs()}, false)
	part := r.topic("", 1)[0]
	r.ok(r.send(part, life(1), 0, "old").Err)
	r.Forget(host.Producer{ID: 1, Epoch: life(1).Epoch})
	r.sweepProducers(time.Now())
	r.ok(r.send(part, life(1), 0, "old").Err)
	r.ok(r.send(part, life(2), 0, "new").Err)
	same(t, "read", r.read(part, true), "old new")
	r.sweepProducers(time.Now().Add(2 * lingerTime))
	same(t, "producers that are kept", len(r.producers), 1)
}

// Goal: a response that leaves a partition out is taken neither for a commit nor for "no position", from which a task would read
// everything again. Method: a cluster that answers the first request of each kind with nothing.
func TestPositionsThatAreLeftOut(t *testing.T) {
	c := fake(t, kfake.NumBrokers(1))
	r := newRig(t, Config{Seeds: c.ListenAddrs()}, false)
	part := r.topic("", 1)[0]
	by, err := r.takeOver(patience)
	r.ok(err)
	for i, within := range []*host.Transactor{nil, &by} {
		for _, key := range []kmsg.Key{[]kmsg.Key{kmsg.OffsetCommit, kmsg.TxnOffsetCommit}[i], kmsg.OffsetFetch} {
			c.ControlKey(key.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) { return req.ResponseKind(), nil, true })
		}
		if r.ok(r.store(within, part, record.Offset(i), "")); within != nil {
			_, err := r.finish(by, true)
			r.ok(err)
		}
		same(t, "position", r.stored(part)[0].Offset, record.Offset(i))
	}
}

// Goal: every number that a broker can answer with is a fault of the right kind. Method: all of franz-go's table.
func TestRefusals(t *testing.T) {
	for number := int16(-1); number < 200; number++ {
		err := brokerError(number, nil, "do")
		same(t, fmt.Sprint("a fault for ", number), err != nil, number != 0)
		if known := kerr.TypedErrorForCode(number); known != nil && known.Retriable {
			same(t, known.Message+" may pass", fault.CodeOf(err).Retryable(), true)
		}
	}
	same(t, "not leader", fault.CodeOf(brokerError(kerr.NotLeaderForPartition.Code, nil, "do")), fault.NotLeader)
	for _, code := range []fault.Code{
		fault.TopicDenied, fault.GroupDenied, fault.ClusterDenied, fault.TransactionalIDDenied, fault.AuthenticationFailed,
	} {
		same(t, fmt.Sprint("the fault for ", code.Kafka()), fault.CodeOf(brokerError(code.Kafka(), nil, "do")), code)
	}
	denied := brokerError(kerr.TopicAuthorizationFailed.Code, nil, "do")
	same(t, denied.Error(), !retryable(denied) && strings.Contains(denied.Error(), "allow this user"), true)
}

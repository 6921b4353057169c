//go:build node || integration

package security

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/access"
)

// kafkaClient makes a franz-go client that trusts the node.
func (w *world) kafkaClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(w.KafkaAddr()), kgo.DialTLSConfig(w.trust()), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }), kgo.FetchMaxWait(50 * time.Millisecond),
	}, opts...)...)
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

// kafkaMechanisms authenticates by each of those that take a password.
func kafkaMechanisms(user, password string) map[string]sasl.Mechanism {
	auth := scram.Auth{User: user, Pass: password}
	return map[string]sasl.Mechanism{
		"scram256": auth.AsSha256Mechanism(), "scram512": auth.AsSha512Mechanism(), "plain": plain.Auth{User: user, Pass: password}.AsMechanism(),
	}
}

// Goal: franz-go works by each way to authenticate, with the fewest ACLs that Kafka asks for. Method: a user for each makes a
// topic, writes, and then reads in a group and writes in one transaction; a topic of another is denied.
func TestKafkaClientsLogIn(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	w := newWorld(t, func(c *cluster.Config) {
		c.Security.OAuth = cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: issuer.Keys}
	})
	logins := map[string]kgo.Opt{
		"token":       kgo.SASL(oauth.Auth{Token: issuer.Token("token", time.Hour)}.AsMechanism()),
		"certificate": kgo.DialTLSConfig(w.certificateOf(t, "certificate")),
	}
	for user := range kafkaMechanisms("", "") {
		logins[user] = kgo.SASL(kafkaMechanisms(user, w.addUser(t, user))[user])
	}
	for user, login := range logins {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			w.allow(t, user, access.Topic, user, access.Create, access.Write, access.Read)
			w.allow(t, user, access.Group, user, access.Read)
			w.allow(t, user, access.TransactionalID, user, access.Write)
			kafkaWork(t, w, user, login)
		})
	}
}

// kafkaWork uses the topic, the group and the transactional id of a name.
func kafkaWork(t *testing.T, w *world, name string, login kgo.Opt) {
	ctx, producer := within(t), w.kafkaClient(t, login, kgo.DefaultProduceTopic(name))
	_, err := kadm.NewClient(producer).CreateTopic(ctx, 1, 1, nil, name)
	check(t, err)
	check(t, producer.ProduceSync(ctx, kgo.StringRecord("first")).FirstErr())
	if _, err := kadm.NewClient(producer).CreateTopic(ctx, 1, 1, nil, "other"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("another topic: %v", err)
	}
	session, err := kgo.NewGroupTransactSession(append(producer.Opts(), kgo.TransactionalID(name), kgo.ConsumerGroup(name),
		kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	check(t, err)
	defer session.Close()
	read := func(want string) {
		t.Helper()
		fetches := session.PollRecords(ctx, 1)
		if check(t, fetches.Err()); string(fetches.Records()[0].Value) != want {
			t.Fatalf("read %q, want %q", fetches.Records()[0].Value, want)
		}
	}
	read("first")
	check(t, session.Begin())
	check(t, session.ProduceSync(ctx, kgo.StringRecord("second")).FirstErr())
	if committed, err := session.End(ctx, kgo.TryCommit); err != nil || !committed {
		t.Fatalf("committed %t: %v", committed, err)
	}
	read("second")
}

// Goal: a client that cannot authenticate hears why, and the log tells what the protocol cannot. Method: wrong passwords, no TLS,
// no login.
func TestKafkaClientsAreTold(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for name, wrong := range kafkaMechanisms("admin", "guessed") {
		if err := w.kafkaClient(t, kgo.SASL(wrong)).Ping(within(t)); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	right := kgo.SASL(kafkaMechanisms("admin", adminPassword)["scram256"])
	if err := w.kafkaClient(t, right, kgo.DialTLSConfig(nil)).Ping(within(t)); err == nil || !strings.Contains(err.Error(), "TLS only") {
		t.Errorf("without TLS: %v", err)
	}
	w.log.await(t, "a client without TLS")
	if err := w.kafkaClient(t).Ping(within(t)); err == nil {
		t.Error("answered without a login")
	}
	w.log.await(t, "before authentication")
}

// Goal: Kafka's tools manage users, rules and quotas. Method: kadm makes each, reads it back and removes it; the user can do what
// was allowed while it was. An ACL for subjects is neither listed nor removed.
func TestKafkaAdminManages(t *testing.T) {
	t.Parallel()
	w, ctx := newWorld(t), within(t)
	w.allow(t, "ann", access.Subject, "news.>", access.Read)
	admin := kadm.NewClient(w.kafkaClient(t, kgo.SASL(kafkaMechanisms("admin", adminPassword)["scram512"])))
	set := []kadm.UpsertSCRAM{{User: "ann", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}
	altered, err := admin.AlterUserSCRAMs(ctx, nil, set)
	check(t, errors.Join(err, altered.Error()))
	if users, err := admin.DescribeUserSCRAMs(ctx); err != nil || len(users) != 1 || len(users["ann"].CredInfos) != 1 {
		t.Errorf("users: %+v, %v", users, err)
	}
	made, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:ann").Topics("a-").ResourcePatternType(kadm.ACLPatternPrefixed).
		Operations(kadm.OpCreate))
	check(t, err)
	check(t, made[0].Err)
	login := kgo.SASL(kafkaMechanisms("ann", "secret")["scram256"])
	ann := kadm.NewClient(w.kafkaClient(t, login))
	_, err = ann.CreateTopic(ctx, 1, 1, nil, "a-first")
	check(t, err)

	matching := kadm.NewACLs().Allow().AllowHosts().Topics("a-first").ResourcePatternType(kadm.ACLPatternMatch).Operations()
	if rules, err := admin.DescribeACLs(ctx, matching); err != nil || len(rules[0].Described) != 1 {
		t.Errorf("rules: %+v, %v", rules, err)
	}
	all := kadm.NewACLs().Allow().AllowHosts().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations()
	if gone, err := admin.DeleteACLs(ctx, all); err != nil || len(gone[0].Deleted) != 1 {
		t.Errorf("removed: %+v, %v", gone, err)
	}
	if _, err = ann.CreateTopic(ctx, 1, 1, nil, "a-second"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("without its rule: %v", err)
	}
	entity := kadm.ClientQuotaEntity{{Type: "user", Name: &set[0].User}, {Type: "client-id"}}
	for left, remove := range []bool{false, true} {
		ops := []kadm.AlterClientQuotaOp{{Key: access.ProduceBytes, Value: 1024, Remove: remove}}
		changed, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: ops}})
		check(t, err)
		check(t, changed[0].Err)
		if quotas, err := admin.DescribeClientQuotas(ctx, false, nil); err != nil || len(quotas) != 1-left {
			t.Errorf("quotas: %+v, %v", quotas, err)
		}
	}
	altered, err = admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: "ann", Mechanism: kadm.ScramSha256}}, nil)
	check(t, errors.Join(err, altered.Error()))
	if err := w.kafkaClient(t, login).Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a user who was deleted: %v", err)
	}
}

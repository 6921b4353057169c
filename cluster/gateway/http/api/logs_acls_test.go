//go:build node || integration

package api_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/connect"
)

func certified(t *testing.T, k *harness.Keys, user string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(k.Client(user))
	check(t, err)
	c := k.TLS()
	c.Certificates = []tls.Certificate{pair}
	return c
}

// Goal: each sees the lines and metrics that their ACLs allow, and a job speaks only for a group that it may read. Method: a user
// for each ACL, and one with none.
func TestRightsOfLogs(t *testing.T) {
	t.Parallel()
	k := harness.NewKeys(t)
	d := start(t, cluster.Config{Kafka: "127.0.0.1:0", Security: cluster.Security{
		TLS: cluster.TLS{Cert: k.Cert, Key: k.Key, ClientCA: k.CA}, CertificateNames: []string{harness.CommonName}, AdminPassword: k.Admin,
	}})
	shopRule := harness.Rules("shopper", access.Topic, "shop-", access.Describe)
	for _, rules := range [][]access.Rule{
		shopRule, harness.Rules("job", access.Group, "shop", access.Read),
		harness.Rules("watcher", access.Cluster, access.ClusterName, access.Describe),
		harness.Rules("operator", access.Cluster, access.ClusterName, access.Alter),
		harness.Rules("auditor", access.Cluster, access.ClusterName, access.Describe),
		harness.Rules("auditor", access.Topic, audit.Topic, access.Read),
	} {
		check(t, d.Client().CreateRules(d.ctx, rules...))
	}
	as := func(user string) testNode {
		way, theirs := &http.Transport{TLSClientConfig: certified(t, k, user)}, d
		t.Cleanup(way.CloseIdleConnections)
		theirs.base = "https://" + d.HTTPAddr()
		theirs.http = routertest.Client(t, theirs.base, way)
		return theirs
	}
	for _, user := range []string{"job", "shopper"} {
		c, err := kgo.NewClient(kgo.SeedBrokers(d.KafkaAddr()), kgo.DialTLSConfig(certified(t, k, user)))
		check(t, err)
		defer c.Close()
		for _, group := range []string{"shop", "bank"} {
			q := kmsg.NewPtrHeartbeatRequest()
			q.Group = group
			q.UnknownTags.Set(jobreport.Tag, []byte(`{"lines":[{"message":"of `+user+`","app":"bank","attrs":{"mark":"1"}}]}`))
			a, err := c.SeedBrokers()[0].Request(d.ctx, q)
			check(t, err)
			if taken := a.(*kmsg.HeartbeatResponse).UnknownTags.Len() == 1; taken != (user == "job" && group == "shop") {
				t.Errorf("%s for %s: taken %v", user, group, taken)
			}
		}
	}
	log := d.Logger().With("mark", 1)
	log.Info("of shop", "app", "shop")
	log.Info("of the member")
	log.Info("of feed", "connector", "feed")
	log.Info("of bank", "app", "bank")
	for user, want := range map[string]struct{ lines, may string }{
		"nobody":   {"", ""},
		"shopper":  {"of job,of shop", "/api/v1/logs?app=shop"},
		"watcher":  {"of the member", "/metrics/cluster"},
		"operator": {"of the member,of feed", "/metrics/cluster /api/v1/logs?connector=feed"},
	} {
		theirs := as(user)
		if got := theirs.says("contains=mark%3D1&limit=2"); got != want.lines {
			t.Errorf("%s sees %q", user, got)
		}
		for _, path := range []string{"/api/v1/logs?app=shop", "/api/v1/logs?app=bank", "/api/v1/logs?connector=feed", "/metrics/cluster"} {
			if status, body := theirs.get(path); (status == http.StatusForbidden) == strings.Contains(want.may, path) {
				t.Errorf("%s gets %s: %d %.100s", user, path, status, body)
			}
		}
	}
	checkRefusals(t, as)
	next := as("shopper").followLogs("app=shop&limit=0&follow")
	_, err := d.Client().DeleteRules(d.ctx, access.Filter{Principal: shopRule[0].Principal})
	check(t, err)
	log.Info("too late", "app", "shop")
	if l, ok := next(); ok {
		t.Errorf("without the rule: %+v", l)
	}
}

// checkRefusals wants what nobody was refused to be told only to who may read the audit.
func checkRefusals(t *testing.T, as func(user string) testNode) {
	for user, may := range map[string]bool{"watcher": false, "operator": false, "auditor": true} {
		if got := as(user).says("contains=user%3Dnobody"); strings.Contains(got, "request denied") != may {
			t.Errorf("of the refusals of others %s sees %q", user, got)
		}
	}
}

// Goal: a connector's lines are kept as its own, without its secrets. Method: a source that logs its password.
func TestSecretsStayScrubbed(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{{
		Name: "talker", Guarantee: connect.ExactlyOnce, Keys: []connect.Key{{Name: "password", Type: connect.Secret}}, ValueConverter: "string",
		Source: func(t connect.Task) connect.Source { return talker{task: t} },
	}}}})
	settings := map[string]string{"connector.class": "talker", "password": "open sesame"}
	_, _, err := d.Connect().Put(d.ctx, caller.Local("test"), "feed", settings)
	check(t, err)
	d.eventually("its line", func() bool { return d.says("connector=feed&contains=logs+in") != "" })
	if _, body := d.get("/api/v1/logs"); strings.Contains(body, "sesame") || !strings.Contains(body, `"connector":"feed","task":"0"`) {
		t.Error(body)
	}
}

type talker struct{ task connect.Task }

func (s talker) Open(context.Context, connect.Resume) error {
	password := s.task.Config["password"]
	s.task.Logger.With("with", password).Info("logs in with "+password, "err", errors.New("wrong: "+password))
	return nil
}

func (talker) Read(ctx context.Context) ([]connect.Record, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (talker) Acked(context.Context, []connect.Position) error { return nil }

func (talker) Close() error { return nil }

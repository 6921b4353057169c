//go:build node || integration

package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

// Goal: the least ACLs make a job an application, and no other user can speak for it. Method: the node queries and pauses the job;
// a user without the group's ACL sends a final status in the name of its instance.
func TestOnlyTheJobSpeaksForItself(t *testing.T) {
	s, k := securedScene(t)
	j := s.job(t, "")
	p := j.start(byCertificate(k, j.app), j.wordCount())
	j.counted(s.member)
	j.must(harness.AddUser(j.ctx, j.client, "other", password))
	other, err := kgo.NewClient(append(k.As("other", password), kgo.SeedBrokers(s.address))...)
	j.must(err)
	defer other.Close()
	q := kmsg.NewPtrHeartbeatRequest()
	q.Group = j.app
	q.UnknownTags.Set(jobreport.ControlTag, fmt.Appendf(nil, `{"instance":%d,"status":{"ended":true,"failure":{"error":"x"}}}`, p.ID()))
	a, err := q.RequestWith(j.ctx, other.SeedBrokers()[0])
	if j.must(err); a.ErrorCode == 0 || a.UnknownTags.Len() != 0 {
		t.Errorf("the other user gets %+v", a)
	}
	j.must(s.member.PauseApp(j.ctx, j.app))
	if r, err := p.Report(j.app); err != nil || !r.Paused || r.Tasks[0].State != app.TaskPaused {
		t.Errorf("after the pause: %+v, %v", r, err)
	}
}

// Goal: the health check fails once a Run has failed, and with NoReports the cluster knows nothing of that. Method: a bad record.
func TestHealthAfterAFailure(t *testing.T) {
	s := newScene(t)
	h := s.open(Config{HTTP: "127.0.0.1:0", NoReports: true})
	status := func(path string) int {
		a, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + h.HTTPAddr() + path)
		s.must(err)
		s.must(a.Body.Close())
		return a.StatusCode
	}
	if live, ready := status("/healthz"), status("/readyz"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("before the run: %d and %d", live, ready)
	}
	bad, b := errors.New("bad"), topology.NewBuilder(s.app)
	topology.TryMapValues(s.split(b), func(context.Context, topology.Record[string, string]) (int64, error) { return 0, bad }).To(s.counts)
	topo, err := b.Build()
	s.must(err)
	s.send(1)
	if err := h.Run(s.ctx, topo); !errors.Is(err, bad) || status("/healthz") != http.StatusServiceUnavailable {
		t.Errorf("after %v: %d", err, status("/healthz"))
	}
	if s.member != nil {
		if listed, err := s.member.Client().Apps(s.ctx); err != nil || len(listed) > 0 {
			t.Errorf("the cluster lists %+v (%v)", listed, err)
		}
	}
}

package host

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
)

// Goal: only a coordinator that has said so is sent reports, one that got lost comes again, and the final heartbeats carry all
// that is left. Method: the test answers the heartbeats, as Kafka, as Millstream, and not at all.
func TestTeller(t *testing.T) {
	logs := logbuffer.New()
	log := slog.New(logs.Handler(slog.DiscardHandler))
	reporter := &reporter{app: "shop", logs: logs, log: log, report: func() (app.Report, error) { return app.Report{}, nil }}
	kafka, member := kmsg.NewPtrHeartbeatResponse(), kmsg.NewPtrHeartbeatResponse()
	member.UnknownTags.Set(jobreport.Tag, nil)
	beat := func(response *kmsg.HeartbeatResponse) (sent string) {
		q := kmsg.NewPtrHeartbeatRequest()
		reporter.load(q)(response)
		q.UnknownTags.Each(func(_ uint32, b []byte) { sent = string(b) })
		return sent
	}
	log.Info("first")
	log.Info("foreign", "app", "bank")
	reporter.prepare(false)
	for i, step := range []struct {
		response *kmsg.HeartbeatResponse
		carries  bool
	}{{kafka, false}, {kafka, false}, {member, false}, {nil, true}, {member, false}, {member, true}, {member, false}} {
		if sent := beat(step.response); (sent != "") != step.carries || strings.Contains(sent, "foreign") {
			t.Errorf("heartbeat %d carries %q", i, sent)
		}
	}
	for range 2 * jobreport.MaxLines {
		log.Info("last")
	}
	var all string
	reporter.sendFinalReports(func(context.Context) { all += beat(member) })
	if n := strings.Count(all, `"last"`); n != 2*jobreport.MaxLines || strings.Contains(all, `"first"`) {
		t.Errorf("the farewell has %d lines", n)
	}
	beat(kafka)
	reporter.sendFinalReports(func(context.Context) { t.Error("a farewell to Kafka") })
}

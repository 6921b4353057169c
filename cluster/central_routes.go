package cluster

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/millstream-io/millstream/cluster/gateway/central"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/record"
)

// The names under which members ask each other for their lines and their metrics.
const (
	logsReport    = "logs"
	metricsReport = "metrics"
)

// Logger is the member's logger: what it is told goes to Config.Logger, and is kept for the console and GET /api/v1/logs. With the
// attribute "app" a line is one of that application, which `millstream app logs` shows.
func (m *Member) Logger() *slog.Logger { return m.config.Logger }

// offerCentral lets all members ask this one for what it has logged and counted, and what jobs have told it.
func (m *Member) offerCentral() {
	m.inquiry.Offer(logsReport, func(_ context.Context, request []byte) ([]byte, error) {
		return central.Report(m.logbook, m.id.member, m.config.Now(), request)
	})
	m.inquiry.Offer(metricsReport, func(context.Context, []byte) ([]byte, error) {
		return m.metrics.Part(m.bulletins.Copies(m.config.Now()))
	})
}

// centralRoutes serve what all members have logged and counted.
func (m *Member) centralRoutes(x *router.Router) {
	central.Mount(x, central.Options{
		Now: m.config.Now, Metrics: m.metricsOfAll, AuditTopic: audit.Topic,
		Logs: func(ctx context.Context, request []byte) []fanout.Response {
			return m.inquiry.AskAll(ctx, logsReport, request)
		},
	})
}

func (m *Member) metricsOfAll(ctx context.Context) http.Handler {
	parts := map[record.MemberID][]byte{}
	for _, a := range m.inquiry.AskAll(ctx, metricsReport, nil) {
		parts[a.Member] = a.Report
	}
	return m.metrics.Together(parts)
}

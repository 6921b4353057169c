package cluster

import (
	"context"
	"log/slog"

	"github.com/millstream-io/millstream/cluster/gateway/central"
	"github.com/millstream-io/millstream/cluster/gateway/exchange"
	"github.com/millstream-io/millstream/cluster/inquiry"
)

// logsReport is the name under which members ask each other for their lines.
const logsReport = "logs"

// Logger is the member's logger: what it is told goes to Config.Logger, and is kept for the console and GET /api/v1/logs. With the
// attribute "app" a line is one of that application, which `millstream app logs` shows.
func (m *Member) Logger() *slog.Logger { return m.config.Logger }

// offerCentral lets all members ask this one for what it has logged.
func (m *Member) offerCentral() {
	m.inquiry.Offer(logsReport, func(_ context.Context, request []byte) ([]byte, error) {
		return central.Report(m.logbook, m.id.member, m.config.Now(), request)
	})
}

// centralRoutes serve what all members have logged.
func (m *Member) centralRoutes(x *exchange.Door) {
	central.Mount(x, central.Options{
		Now: m.config.Now,
		Logs: func(ctx context.Context, request []byte) []inquiry.Answer {
			return m.inquiry.AskAll(ctx, logsReport, request)
		},
	})
}

package central

import (
	"context"
	_ "embed"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/exchange"
	"github.com/millstream-io/millstream/cluster/inquiry"
)

//go:embed openapi.json
var openAPI []byte

// Options is what the routes work with.
type Options struct {
	// Logs asks all members, and each answers with Report.
	Logs func(ctx context.Context, request []byte) []inquiry.Answer
	Now  func() time.Time
}

// Mount adds the routes.
func Mount(d *exchange.Door, o Options) {
	d.Mount(exchange.Set{OpenAPI: openAPI, Routes: map[string]exchange.Route{
		"GET /api/v1/logs": o.logs,
	}})
}

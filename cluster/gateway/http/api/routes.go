package api

import (
	"context"
	_ "embed"
	"maps"
	"net/http"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/internal/icebergapi"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// requestTimeout bounds a request other than a search. A request may create thousands of partitions.
	requestTimeout = time.Minute
	// lookupTimeout bounds a request whose result is optional in a report.
	lookupTimeout = 8 * time.Second
)

//go:embed openapi.json
var openAPI []byte

// Options is what the routes need beside the port.
type Options struct {
	// Registry returns the schema registry, or nil if there is none. It is not called while the node starts.
	Registry func() *registry.Registry
	// Decoder compiles the schemas of a read with the parameter decode. It may be nil.
	Decoder readable.Compiler
	// Filter compiles the filter of a search, as expression.Filter does; nil rejects filters.
	Filter func(source string) (match func(*connect.Record) (bool, error), err error)
	// RemoveApp removes an application of workers, and checks the ACLs itself.
	RemoveApp func(ctx context.Context, who broker.Who, name string, deleteState bool) (app.Reset, error)
	// Now is the node's clock.
	Now func() time.Time

	// Source provides the live feed.
	Source Source
	// Logs sends a request to all nodes, which each respond with ReportLogs.
	Logs func(ctx context.Context, request []byte) []fanout.Response
	// Traces sends the JSON of a trace.Question to all nodes, and checks no ACLs. It blocks until all have responded or ctx ends.
	Traces func(ctx context.Context, request []byte) []fanout.Response
	// Metrics collects the metrics of all nodes, and returns a handler that writes them once.
	Metrics func(context.Context) http.Handler
	// AuditTopic is the topic that a caller must be allowed to read to see log lines about denied requests, which repeat its records.
	AuditTopic string

	// Lake returns the built-in catalog of Iceberg tables. It is not called while the node starts. Audit gets the removals of tables.
	Lake  func() *lake.Lake
	Audit func(audit.Event)

	Admin Admin
}

type routes struct {
	Options
	producers producers
	filtering chan struct{} // has a value for each running filter
	hub       hub
	searches  chan struct{} // has a value for each running log search
	scrapes   atomic.Int32
}

// call is a request to one of the routes.
type call struct {
	*router.Call
	*routes
	query url.Values
}

// Mount adds the routes.
func Mount(d *router.Router, o Options) {
	r := &routes{
		Options: o, filtering: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		hub: hub{watch: o.Source.Watch}, searches: make(chan struct{}, maxSearches),
	}
	icebergapi.Mount(d, icebergapi.Options{Lake: o.Lake, Audit: o.Audit})
	d.Mount(router.Set{OpenAPI: openAPI, Timeout: requestTimeout, Routes: map[string]router.Route{
		"GET /api/v1/topics":                  r.route(call.listTopics),
		"POST /api/v1/topics":                 r.route(call.createTopic),
		"GET /api/v1/topics/{topic}":          r.route(call.showTopic),
		"PATCH /api/v1/topics/{topic}":        r.route(call.alterTopic),
		"DELETE /api/v1/topics/{topic}":       r.route(call.deleteTopic),
		"POST /api/v1/topics/{topic}/records": r.route(call.produce, "key", "partition", "header"),
		"GET /api/v1/topics/{topic}/records": r.route(call.read,
			"partition", "from", "until", "limit", "follow", "key", "contains", "filter", "progress", "decode"),

		"GET /api/v1/history": r.route(call.showHistory, "kind", "name"),

		"GET /api/v1/groups":                r.route(call.listGroups),
		"GET /api/v1/groups/{group}":        r.route(call.showGroup),
		"DELETE /api/v1/groups/{group}":     r.route(call.deleteGroup),
		"POST /api/v1/groups/{group}/reset": r.route(call.resetGroup),

		"GET /api/v1/groups/{group}/configs":   r.route(call.showSettings),
		"PATCH /api/v1/groups/{group}/configs": r.route(call.alterSettings),
		"GET /api/v1/cluster/configs":          r.route(call.showSettings),
		"PATCH /api/v1/cluster/configs":        r.route(call.alterSettings),

		"GET /api/v1/apps":               r.route(call.listApps),
		"GET /api/v1/apps/{app}":         r.route(call.showApp, "rows"),
		"DELETE /api/v1/apps/{app}":      r.route(call.removeApp, "state"),
		"POST /api/v1/apps/{app}/pause":  r.route(func(c call) error { return c.pauseApp(true) }),
		"POST /api/v1/apps/{app}/resume": r.route(func(c call) error { return c.pauseApp(false) }),
		"POST /api/v1/apps/{app}/reset":  r.route(call.resetApp),
		"POST /api/v1/apps/{app}/skip":   r.route(call.skipRecord),
		"POST /api/v1/apps/{app}/forget": r.route(call.forgetJob),
		"GET /api/v1/apps/{app}/stores/{store}/rows": r.route(call.readRows,
			"key", "prefix", "from", "to", "since", "until", "partition", "limit", "cursor"),

		"GET /api/v1/cluster":                             r.route(call.showCluster),
		"GET /api/v1/cluster/members/{member}/ok-to-stop": r.route(call.okToStop),
	}})
	r.mountAdmin(d)
	// The monitoring routes have the default timeout, and ignore unknown parameters.
	d.Mount(router.Set{Routes: map[string]router.Route{
		"GET /api/v1/live":                       r.live,
		"GET /api/v1/groups/{group}/lag-history": r.lagHistory,
		"GET /api/v1/actors":                     r.actors,
		"GET /api/v1/logs":                       r.logs,
		"GET /metrics/cluster":                   r.metrics,
		"GET /api/v1/apps/{app}/graph":           graph,

		"POST /api/v1/topics/{topic}/trace":                                        o.startTracing,
		"GET /api/v1/topics/{topic}/trace":                                         o.listTraces,
		"GET /api/v1/topics/{topic}/partitions/{partition}/records/{offset}/trace": o.traceRecord,
	}})
}

// route rejects unknown parameters: a misspelled one would make a search return records that the caller did not want.
func (r *routes) route(answer func(call) error, parameters ...string) router.Route {
	return func(c *router.Call) error {
		query, err := url.ParseQuery(c.URL.RawQuery)
		if err != nil {
			return invalid("the query cannot be read: %.200v", err).WithHint("percent-encode its values, as curl's --url-query does")
		}
		for _, name := range slices.Sorted(maps.Keys(query)) {
			switch {
			case len(parameters) == 0:
				return invalid("there is no parameter %.40q", name).WithHint("this route takes none")
			case !slices.Contains(parameters, name):
				return invalid("there is no parameter %.40q", name).WithHint("this route takes %s", strings.Join(parameters, ", "))
			case len(query[name]) > 1 && name != "header":
				return invalid("the parameter %s is there %d times", name, len(query[name])).WithHint("give it once")
			}
		}
		return answer(call{c, r, query})
	}
}

func invalid(format string, args ...any) *fault.Error {
	return fault.New(fault.InvalidRequest, format, args...)
}

// number parses a non-negative parameter. usual is the default if it is absent or empty.
func (c call) number(name string, usual int) (int, error) {
	if c.query.Get(name) == "" {
		return usual, nil
	}
	n, err := strconv.ParseUint(c.query.Get(name), 10, 31)
	if err != nil {
		return 0, invalid("%s=%.40q is not a number from 0 to 2147483647", name, c.query.Get(name)).WithHint("%s=10", name)
	}
	return int(n), nil
}

// by is the deadline for a request to the port, early enough for the port's error to reach the client.
func (c call) by() time.Time { return c.Now().Add(requestTimeout / 2) }

// only waits for the port's response to a request with one item, and returns that item's error.
func only[A any](ctx context.Context, ask func(done func([]A)), errOf func(A) error) error {
	a, err := broker.Await(ctx, ask)
	if err != nil {
		return err
	}
	return errOf(a[0])
}

// retriable reports whether err is retriable because a partition is being created or is changing its leader.
func retriable(err error) bool {
	code := fault.CodeOf(err)
	return code.Retryable() && (code.Family() == fault.FamilyPlace || code.Family() == fault.FamilyWait)
}

// retryBackoff applies between attempts of a request to the port.
var retryBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 320 * time.Millisecond}

// listed makes sure that JSON has an empty list instead of null.
func listed[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

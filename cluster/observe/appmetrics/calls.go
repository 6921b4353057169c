package appmetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/observe/series"
)

var (
	callRequests = describe("millstream_calls_requests_total",
		"Calls and sends of clients to actors, by kind (call or send) and outcome: ok; refused or failed by the handler; blocked; "+
			"timed_out, with an unknown result; rejected before any handler ran. A retry counts again.",
		"app", "type", "kind", "outcome")
	callLatency  = describe("millstream_calls_duration_seconds", "Time from the arrival of an admitted call to its outcome.", "app", "type")
	callsWaiting = describe("millstream_calls_waiting_requests", "Calls and sends that wait for their outcome.", "app", "type")
)

// CollectCalls emits the series of the requests that this process has taken for actors.
func CollectCalls(out series.Sink, all []calls.Stats) {
	for _, s := range all {
		for outcome, n := range s.Calls {
			out.Counter(callRequests, n, s.App, s.Type, "call", outcome)
		}
		for outcome, n := range s.Sends {
			out.Counter(callRequests, n, s.App, s.Type, "send", outcome)
		}
		out.Gauge(callsWaiting, float64(s.Waiting), s.App, s.Type)
		out <- prometheus.MustNewConstHistogram(callLatency, s.Count, s.SumSeconds, s.Buckets, s.App, s.Type)
	}
}

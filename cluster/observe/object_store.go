package observe

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/state/objectstore"
)

// ObjectStore returns the observer of the node's object stores, those of backups included.
func (m *Metrics) ObjectStore() objectstore.Observer { return m.objects }

func newObjectStoreObserver(r *prometheus.Registry) objectstore.Observer {
	requests := counters(r, "millstream_objectstore_requests_total", "Requests to object stores, retries included.", "operation")
	failed := counters(r, "millstream_objectstore_errors_total", "Requests that failed, other than for a missing object.", "operation")
	moved := counters(r, "millstream_objectstore_bytes_total", "Bytes of objects that were sent or received.", "operation")
	took := counters(r, "millstream_objectstore_request_seconds_total", "Time that requests have taken.", "operation")
	return func(q objectstore.Request) {
		failure := q.Err != nil && !errors.Is(q.Err, objectstore.ErrNotFound) && !errors.Is(q.Err, context.Canceled)
		requests.WithLabelValues(q.Operation).Inc()
		failed.WithLabelValues(q.Operation).Add(truth(failure))
		moved.WithLabelValues(q.Operation).Add(float64(q.Bytes))
		took.WithLabelValues(q.Operation).Add(max(q.Took.Seconds(), 0))
	}
}

package observe

import (
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
)

const maxTieredTopics = 2000 // with series of their own

// Tiering is the state of tiered storage on a node.
type Tiering struct {
	Topics    map[string]TieredTopic
	Measured  bool  // their LocalBytes are complete
	OverdueMs int64 // the most by which a partition's upload lag exceeds its segment.ms
	Waiting   int   // partitions whose uploads or deletions fail

	UploadedBytes, UploadedSegments, DeletedObjects int64
	ScrubbedBytes                                   int64
	ReadErrors, CacheHits, CacheBytes, MemoryBytes  int64
}

// TieredTopic has the local bytes of all of a topic's replicas on the node, and the other figures of those that lead. So a sum over
// nodes counts each remote byte once.
type TieredTopic struct{ LocalBytes, RemoteBytes, RemoteSegments, LagBytes, LagMs int64 }

// Add adds a partition to its topic.
func (t Tiering) Add(topic string, p TieredTopic) {
	sum := t.Topics[topic]
	t.Topics[topic] = TieredTopic{
		LocalBytes: sum.LocalBytes + p.LocalBytes, RemoteBytes: sum.RemoteBytes + p.RemoteBytes,
		RemoteSegments: sum.RemoteSegments + p.RemoteSegments, LagBytes: sum.LagBytes + p.LagBytes, LagMs: max(sum.LagMs, p.LagMs),
	}
}

var (
	tieredLocal    = describe("millstream_tiering_local_bytes", "Bytes of a tiered topic's replicas on this node.", "topic")
	tieredRemote   = describe("millstream_tiering_remote_bytes", "Bytes in the object store, of the partitions led here.", "topic")
	tieredSegments = describe("millstream_tiering_remote_segments", "Segments in the object store, of the partitions led here.", "topic")
	uploadLagBytes = describe("millstream_tiering_upload_lag_bytes", "Bytes not uploaded yet, of the partitions led here.", "topic")
	uploadLagAge   = describe("millstream_tiering_upload_lag_seconds", "Age of the oldest record that is not uploaded yet.", "topic")

	uploadOverdue    = describe("millstream_tiering_upload_overdue_seconds", "The most by which an upload lag exceeds its segment.ms.")
	uploadsWaiting   = describe("millstream_tiering_waiting_partitions", "Partitions whose uploads or deletions fail.")
	uploadedBytes    = describe("millstream_tiering_uploaded_bytes_total", "Bytes of uploaded segments.")
	uploadedSegments = describe("millstream_tiering_uploaded_segments_total", "Uploaded segments.")
	deletedObjects   = describe("millstream_tiering_deleted_objects_total", "Objects removed from the object store.")
	remoteScrubbed   = describe("millstream_tiering_scrubbed_bytes_total", "Bytes of remote segments that the scrub has checked.")
	remoteReadErrors = describe("millstream_tiering_read_errors_total", "Reads of remote segments that failed after their retries.")
	remoteCacheHits  = describe("millstream_tiering_cache_hits_total", "Chunks of remote segments read from the disk cache.")
	remoteCacheBytes = describe("millstream_tiering_cache_bytes", "Bytes of remote segments in the caches.", "medium")
)

// tieringCollector asks for the state at each scrape.
type tieringCollector func() Tiering

// Describe implements prometheus.Collector.
func (tieringCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		tieredLocal, tieredRemote, tieredSegments, uploadLagBytes, uploadLagAge, uploadOverdue, uploadsWaiting, uploadedBytes,
		uploadedSegments, deletedObjects, remoteScrubbed, remoteReadErrors, remoteCacheHits, remoteCacheBytes,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c tieringCollector) Collect(to chan<- prometheus.Metric) {
	t, out := c(), sink(to)
	out.gauge(uploadOverdue, float64(t.OverdueMs)/1000)
	out.gauge(uploadsWaiting, float64(t.Waiting))
	out.counter(uploadedBytes, uint64(t.UploadedBytes))
	out.counter(uploadedSegments, uint64(t.UploadedSegments))
	out.counter(deletedObjects, uint64(t.DeletedObjects))
	out.counter(remoteScrubbed, uint64(t.ScrubbedBytes))
	out.counter(remoteReadErrors, uint64(t.ReadErrors))
	out.counter(remoteCacheHits, uint64(t.CacheHits))
	out.gauge(remoteCacheBytes, float64(t.CacheBytes), "disk")
	out.gauge(remoteCacheBytes, float64(t.MemoryBytes), "memory")
	if len(t.Topics) > maxTieredTopics {
		for _, name := range slices.Sorted(maps.Keys(t.Topics))[maxTieredTopics:] {
			t.Add(otherValue, t.Topics[name])
			delete(t.Topics, name)
		}
	}
	for name, topic := range t.Topics {
		if t.Measured {
			out.gauge(tieredLocal, float64(topic.LocalBytes), name)
		}
		out.gauge(tieredRemote, float64(topic.RemoteBytes), name)
		out.gauge(tieredSegments, float64(topic.RemoteSegments), name)
		out.gauge(uploadLagBytes, float64(topic.LagBytes), name)
		out.gauge(uploadLagAge, float64(topic.LagMs)/1000, name)
	}
}

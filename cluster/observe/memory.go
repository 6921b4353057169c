package observe

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/internal/memory"
)

var (
	memoryLimit   = describe("millstream_memory_limit_bytes", "The memory that the node divides into shares.")
	shareLimit    = describe("millstream_memory_share_bytes", "The size of a share of the node's memory.", "share")
	shareUsed     = describe("millstream_memory_used_bytes", "What is in use of a share.", "share")
	shareHeld     = describe("millstream_memory_held_bytes", "What each of the five largest holders of a share holds.", "share", "holder")
	shareWaiting  = describe("millstream_memory_waiting", "Requests or jobs that wait for room in a share.", "share")
	shareWaits    = describe("millstream_memory_waits_total", "Requests that had to wait for room in a share.", "share")
	shareRefusals = describe("millstream_memory_refusals_total", "Times that running work found no room in a share.", "share")
	shareCutOffs  = describe("millstream_memory_cut_offs_total", "Clients that were cut off because they stopped sending or reading.", "share")
)

// memoryCollector asks for the report at each scrape.
type memoryCollector func() memory.Report

// Describe implements prometheus.Collector.
func (memoryCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		memoryLimit, shareLimit, shareUsed, shareHeld, shareWaiting, shareWaits, shareRefusals, shareCutOffs,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c memoryCollector) Collect(to chan<- prometheus.Metric) {
	r, out := c(), sink(to)
	out.gauge(memoryLimit, float64(r.Limit))
	for _, s := range r.Shares {
		if out.gauge(shareLimit, float64(s.Limit), s.Name); s.Used == memory.Unmeasured {
			continue
		}
		out.gauge(shareUsed, float64(s.Used), s.Name)
		out.gauge(shareWaiting, float64(s.Waiting), s.Name)
		out.counter(shareWaits, s.Waited, s.Name)
		out.counter(shareRefusals, s.Refused, s.Name)
		out.counter(shareCutOffs, s.CutOff, s.Name)
		held := map[string]int64{} // a label must be UTF-8, and two names may become one
		for _, h := range s.Holders {
			held[strings.ToValidUTF8(h.Name, "?")] += h.Bytes
		}
		for holder, n := range held {
			out.gauge(shareHeld, float64(n), s.Name, holder)
		}
	}
}

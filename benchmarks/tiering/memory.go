package main

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// memory makes each record a segment. Only their number matters, since the node keeps none of their content.
func (b *bench) memory(ctx context.Context) {
	n := b.newNode(ctx, b.weed.NewURL())
	n.create(ctx, b.partitions, tiered(valueBytes, "local.retention.ms", "1"))
	for _, step := range []struct {
		subject  string
		segments int64
	}{{"memory/1x", b.segments}, {"memory/10x", 10 * b.segments}} {
		var size sizes
		for size = n.sizes(ctx); size.segments < step.segments; size = n.sizes(ctx) {
			n.write(ctx, b.partitions, step.segments-size.segments, kgo.MaxBufferedRecords(b.partitions))
			b.await(ctx, func() bool { return n.sizes(ctx).localRecords == 0 })
		}
		running := n.liveHeapMB()
		n.stop()
		n.start(ctx, b.weed.S3)
		b.out.Add(step.subject, 0, map[string]float64{
			"segments": float64(size.segments), "heap_mb": running, "restarted_heap_mb": n.liveHeapMB(),
		})
	}
	b.out.Ratio("heap_mb", "memory/10x", "memory/1x", "about 1")
	b.out.Ratio("restarted_heap_mb", "memory/10x", "memory/1x", "about 1")
}

var heapAlloc = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// liveHeapMB collects garbage twice, which also empties the pools of buffers.
func (n *node) liveHeapMB() float64 {
	var profile []byte
	for range 2 {
		response, err := http.Get("http://" + n.HTTP + "/debug/pprof/heap?gc=1&debug=1")
		n.check(err)
		profile, err = io.ReadAll(response.Body)
		n.check(err)
		n.check(response.Body.Close())
	}
	match := heapAlloc.FindSubmatch(profile)
	if match == nil {
		n.t.Fatalf("no heap profile: %.200s", profile)
	}
	bytes, err := strconv.ParseFloat(string(match[1]), 64)
	n.check(err)
	return bytes / megabyte
}

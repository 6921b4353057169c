//go:build node || integration

package restproxy_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Goal: instances that read highly compressed batches stay within the node's memory, take turns, and miss nothing. Method: 40 members and
// instances with an assignment poll 8 MB that are stored in a few KB, with 32 MiB for responses, in fake time. Two then read to the end.
func TestCompressedBatchesAreCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		w := world{Member: start(t, cluster.Config{HTTPListener: p, RequestBytes: 64 << 20}), t: t, url: "http://localhost"}
		w.http = &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}}
		w.topic("t", 1)
		var values []string
		producer := w.NewClient(client.WithCompression(record.CodecZstd), client.WithMaxBatchBytes(1_000_000), client.WithLinger(time.Second))
		for i := range 400 {
			values = append(values, fmt.Sprintf(`"%d%s"`, i, strings.Repeat("x", 20_000)))
			producer.ProduceFuture(t.Context(), client.Record{Topic: "t", Value: []byte(values[i])})
		}
		check(t, producer.Flush(within(t)))
		check(t, producer.Close())

		before, instances, read := liveBytes(), make([]string, 40), make([]int, 40)
		for i := range instances {
			instances[i] = w.instance(fmt.Sprint("g", i), "i", "json", "")
			if i%2 == 0 {
				w.want("POST "+instances[i]+"/subscription", `{"topics":["t"]}`, 204)
			} else {
				w.want("POST "+instances[i]+"/assignments", `{"partitions":[{"topic":"t","partition":0}]}`, 204)
			}
		}
		order := rand.New(rand.NewPCG(1, 0))
		for served, began := 0, time.Now(); served < len(instances); {
			counts := make(chan [2]int)
			// A poll that times out loses its place in the queue, so in a fixed order the same instances would always come too late.
			for _, i := range order.Perm(len(instances)) {
				go func() { counts <- [2]int{i, len(w.poll(instances[i], "max_bytes=1&timeout=1000"))} }()
			}
			served = 0
			for range instances {
				c := <-counts
				read[c[0]] += c[1]
				served += min(read[c[0]], 1)
			}
			if grown := liveBytes() - before; grown > 100<<20 || time.Since(began) > 5*time.Minute {
				t.Fatalf("after %s the heap has grown by %d MiB, and the instances have read %v", time.Since(began), grown>>20, read)
			}
		}
		for i, in := range instances[:2] {
			w.reads(in, values[read[i]:]...)
		}
	})
}

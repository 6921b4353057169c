package main

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const resumedPartitions = 32

func (b *bench) resume(ctx context.Context) {
	for _, s := range b.withBaseline(subject{"plain", b.binary, false}) {
		n := b.newNode(ctx, s, resumedPartitions, nil)
		create, location := n.create(ctx)
		n.run(create)
		most := 0
		for repetition := range b.Repetitions {
			first, second := n.restoreUntil(ctx, location, resumedPartitions/2+1), n.restoreUntil(ctx, location, 0)
			n.checkRestored(ctx)
			maps.DeleteFunc(second, func(partition string, _ bool) bool { return !first[partition] })
			most = max(most, len(second))
			b.out.Add("resume/"+s.name, repetition, map[string]float64{
				"begun_partitions": float64(len(first)), "repeated_partitions": float64(len(second)),
			})
		}
		bar := ""
		if s.name != "baseline" {
			bar = fmt.Sprintf(" (has to be at most %d)", workers)
		}
		b.out.Note("most repeated_partitions of resume/%s = %d%s", s.name, most, bar)
	}
}

// restoreUntil returns the partitions whose segments a restore has read. It is killed when they are so many; 0 lets it end.
func (n *node) restoreUntil(ctx context.Context, location string, partitions int) map[string]bool {
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	var mu sync.Mutex
	read, proxy := map[string]bool{}, n.weed.Proxy(n.t)
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		mu.Lock()
		defer mu.Unlock()
		// A request for the first byte only asks whether the object exists.
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/data/") && r.Header.Get("Range") != "bytes=0-0" {
			if read[path.Dir(r.URL.Path)] = true; len(read) == partitions {
				kill()
			}
		}
		return seaweedfs.NoFault
	})
	restore := n.atLocation(ctx, "restore", location, "--data", n.path("restored"))
	restore.Env = proxy.Environ()
	if partitions == 0 {
		n.run(restore)
	} else if out, err := restore.CombinedOutput(); err == nil || ctx.Err() == nil {
		n.t.Fatalf("the restore has ended before it was killed: %v\n%s", err, out)
	}
	mu.Lock()
	defer mu.Unlock()
	return maps.Clone(read)
}

// checkRestored counts the records of the restored directory, and removes it.
func (n *node) checkRestored(ctx context.Context) {
	restored, err := harness.Start(append([]string{"env", "-i"}, harness.NodeCommand(n.program, n.path("restored"))...))
	n.check(err)
	records, err := kafkaload.Ends(ctx, restored.Kafka, topic)
	restored.Kill()
	if want := n.mb * megabyte / valueBytes; err != nil || records != want {
		n.t.Fatalf("INVALID: the restore has %d of %d records (%v)", records, want, err)
	}
	n.check(os.RemoveAll(n.path("restored")))
}

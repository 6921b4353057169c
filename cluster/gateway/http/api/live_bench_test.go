//go:build (node || integration) && unix

package api_test

import (
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/record"
)

// load is the share of a core, in percent, that the process takes during f.
func load(b *testing.B, f func()) float64 {
	used := func() time.Duration {
		var u syscall.Rusage
		check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	began, before := time.Now(), used()
	f()
	return 100 * float64(used()-before) / float64(time.Since(began))
}

// manyTopics makes topics of ten partitions, and a group for each ten of them.
func (r *rig) manyTopics(topics int) {
	for i := range topics {
		name, at := fmt.Sprint("topic-", i), make([]client.GroupOffset, 10)
		r.topic(name, len(at), 1)
		for p := range at {
			at[p].Topic, at[p].Partition = name, record.Partition(p)
		}
		check(r.t, r.Client().SetGroupOffsets(r.t.Context(), fmt.Sprint("group-", i/10), at...))
	}
}

// BenchmarkTenPages tells what a node takes of a core without viewers, and with ten: those are in the process too. Each topic has
// ten partitions, and a group has offsets in all of them. An operation is one second; run it with -benchtime 30x.
func BenchmarkTenPages(b *testing.B) {
	for _, topics := range []int{10, 1000} {
		b.Run(fmt.Sprintf("topics=%d", topics), func(b *testing.B) {
			r := startLive(b, nil)
			r.http = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // which checks nothing
			r.manyTopics(topics)
			<-time.After(10 * time.Second) // what the start has set going ends
			alone := load(b, func() { <-time.After(20 * time.Second) })
			pages := make([]*viewer, 10)
			for i := range pages {
				pages[i] = r.view()
				pages[i].next()
			}
			size := 0
			watched := load(b, func() {
				for b.Loop() {
					for _, v := range pages {
						_, data := v.next()
						size = len(data)
					}
				}
			})
			b.ReportMetric(alone, "%core-alone")
			b.ReportMetric(watched, "%core-watched")
			b.ReportMetric(float64(size), "patch-B")
		})
	}
}

// BenchmarkHistory tells what a whole node takes of a core while it only keeps its history, with a lag in nearly all of 10,000 partitions.
// An operation is one step of ten seconds; run it with -benchtime 3x.
func BenchmarkHistory(b *testing.B) {
	r := startLive(b, nil)
	r.manyTopics(1000)
	for n := range 50_000 {
		one := client.Record{Topic: fmt.Sprint("topic-", n/50), Key: fmt.Append(nil, n)}
		r.Client().ProduceAsync(b.Context(), one, func(client.Delivery) {})
	}
	check(b, r.Client().Flush(b.Context()))
	<-time.After(15 * time.Second) // the logs are measured for the first time
	b.ReportMetric(load(b, func() {
		for b.Loop() {
			<-time.After(live.StepMs * time.Millisecond)
		}
	}), "%core")
}

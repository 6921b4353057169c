//go:build integration && linux

package matrix

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/proto/backoff"
)

var soakTime = flag.Duration("soak", 0, "how long TestNothingGrows runs; a verdict needs 20 minutes or more")

// gauge is something of which a node must not need more and more.
type gauge struct {
	name  string
	slack float64 // what it may gain
	read  func(*world, *node) (float64, error)
}

var gauges = []gauge{
	{"goroutines", 20, metric("go_goroutines")},
	{"open files", 20, openFiles},
	{"heap", 16 << 20, heapWithoutBuffers},
	{"disk beyond the data", 64 << 20, diskBeyondData},
}

// Goal: under a steady load, no node's heap, goroutines, open files or disk grow beyond what it keeps. Method: samples of each; see
// growthOf. At the end all results must be right.
func TestNothingGrows(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("only with -soak")
	}
	const interval = 20 * time.Second
	nodeOptions = []string{"--storage-tail-cache-bytes", "4194304"} // the default would still be filling at the end
	defer func() { nodeOptions = nil }()
	w := startWorld(t, *seed, "")
	w.saveProfiles("cpu", "/debug/pprof/profile?seconds=20")
	w.saveMemoryProfiles("before")
	samples := map[string][]float64{}
	for end := time.Now().Add(*soakTime); time.Now().Before(end) && backoff.Sleep(w.ctx, interval) == nil; {
		for _, g := range gauges {
			var sum float64 // since the balancer moves tasks and leaders
			for _, n := range w.all() {
				value, err := g.read(w, n)
				check(t, err)
				sum += value
			}
			samples[g.name] = append(samples[g.name], sum/float64(len(w.all())))
		}
	}
	w.saveMemoryProfiles("after")
	for _, g := range gauges {
		floors, growth := growthOf(samples[g.name])
		t.Logf("%s of a node, in each quarter: %.0f", g.name, floors)
		if growth > g.slack {
			t.Errorf("%s: it grows by %.0f, more than %.0f", g.name, growth, g.slack)
		}
	}
	sizes, err := w.topicSizes(w.all()[0])
	check(t, err)
	t.Log("the topics have", sizes)
	w.judgeAll()
}

func (w *world) saveMemoryProfiles(when string) {
	w.saveProfiles("heap-"+when, "/debug/pprof/heap?gc=1")
	w.saveProfiles("goroutines-"+when, "/debug/pprof/goroutine")
}

// topicSizes returns the bytes of each topic's batches on a node.
func (w *world) topicSizes(n *node) (map[string]int64, error) {
	kafka, err := w.admin.kafka()
	if err != nil {
		return nil, err
	}
	defer kafka.Close()
	id, _ := strconv.Atoi(w.idOf(n)) // it is a number
	dirs, err := kadm.NewClient(kafka).DescribeBrokerLogDirs(w.ctx, int32(id), nil)
	sizes := map[string]int64{}
	dirs.EachPartition(func(p kadm.DescribedLogDirPartition) { sizes[p.Topic] += p.Size })
	return sizes, err
}

// diskBeyondData allows each batch its size again, for its entry's header and its rows in the index: the batches here are small.
func diskBeyondData(w *world, n *node) (float64, error) {
	sizes, err := w.topicSizes(n)
	used := usedBytes(w.t, n.volume())
	for _, size := range sizes {
		used -= 2 * size
	}
	return float64(used), err
}

// growthOf compares the lowest values of the second and the last quarter. In the first, caches fill; and the lowest values leave out
// garbage and requests under way.
func growthOf(samples []float64) (floors []float64, growth float64) {
	for quarter := range 4 {
		floors = append(floors, slices.Min(samples[quarter*len(samples)/4:(quarter+1)*len(samples)/4]))
	}
	return floors, floors[3] - floors[1]
}

// Goal: a leak is found beneath garbage, and garbage alone is none. Method: a sawtooth, with and without a slope.
func TestGrowthIsFound(t *testing.T) {
	for _, slope := range []int{0, 1} {
		var samples []float64
		for i := range 400 {
			samples = append(samples, float64(i%10*1000+slope*i))
		}
		if _, growth := growthOf(samples); growth != float64(200*slope) {
			t.Errorf("with the slope %d it grows by %f", slope, growth)
		}
	}
}

// openFiles leaves out Badger's tables, which are data.
func openFiles(_ *world, n *node) (count float64, _ error) {
	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.Pid()))
	for _, descriptor := range descriptors {
		if file, err := os.Readlink(descriptor); err == nil && filepath.Ext(file) != ".sst" {
			count++
		}
	}
	return count, err
}

var (
	heapInUse = regexp.MustCompile(`# HeapAlloc = (\d+)`)
	// These come and go in steps of tens of megabytes. A store that is never closed shows in the open files.
	storeBuffers = regexp.MustCompile(`(?m)^\d+: (\d+) .*\n(?:#.*\n){0,4}?#.*(skl\.newArena|z\.Calloc|blockPlaces)`)
)

// heapWithoutBuffers is the live heap without the memtables and the block cache. The profile has every allocation of their size.
func heapWithoutBuffers(w *world, n *node) (float64, error) {
	text, err := w.admin.get(n, "/debug/pprof/heap?gc=1&debug=1")
	found := heapInUse.FindSubmatch(text)
	if found == nil {
		return 0, fmt.Errorf("node %d has no heap profile: %v", n.number, err)
	}
	heap, err := strconv.ParseFloat(string(found[1]), 64)
	for _, buffers := range storeBuffers.FindAllSubmatch(text, -1) {
		bytes, _ := strconv.ParseFloat(string(buffers[1]), 64) // the group has only digits
		heap -= bytes
	}
	return heap, err
}

func metric(name string) func(*world, *node) (float64, error) {
	line := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`)
	return func(w *world, n *node) (float64, error) {
		text, err := w.admin.get(n, "/metrics")
		found := line.FindSubmatch(text)
		if found == nil {
			return 0, fmt.Errorf("node %d has no metric %s: %v", n.number, name, err)
		}
		return strconv.ParseFloat(string(found[1]), 64)
	}
}

func (u *user) get(n *node, path string) ([]byte, error) {
	r, err := http.NewRequestWithContext(u.ctx, http.MethodGet, "http://"+n.address()+httpPort+path, nil)
	if err != nil {
		return nil, err
	}
	r.SetBasicAuth(u.name, u.secret())
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	return io.ReadAll(response.Body)
}

// saveProfiles writes a profile of each node to the folder that -artifacts keeps.
func (w *world) saveProfiles(name, path string) {
	check(w.t, forAll(w.all(), func(n *node) error {
		profile, err := w.admin.get(n, path)
		if err != nil {
			return err
		}
		return os.WriteFile(fmt.Sprintf("%s/node%d.%s.pprof", w.t.ArtifactDir(), n.number, name), profile, 0o600)
	}))
}

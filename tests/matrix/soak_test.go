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

	"github.com/millstream-io/millstream/proto/backoff"
)

var soakTime = flag.Duration("soak", 0, "how long TestNothingGrows runs; a verdict needs 20 minutes or more")

// gauge is something of which a node must not need more and more.
type gauge struct {
	name    string
	slack   float64 // what it may gain in any case
	perItem float64 // and for each item of any row, since all topics keep their records
	read    func(*world, *node) (float64, error)
}

var gauges = []gauge{
	{"goroutines", 20, 0, metric("go_goroutines")},
	{"open files", 20, 0, openFiles},
	{"heap", 16 << 20, 0, heapWithoutBuffers},
	{"disk", 64 << 20, 4 << 10, func(w *world, n *node) (float64, error) { return float64(usedBytes(w.t, n.volume())), nil }},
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
	w.saveProfiles("heap-before", "/debug/pprof/heap")
	samples := map[string][]float64{}
	for end := time.Now().Add(*soakTime); time.Now().Before(end) && backoff.Sleep(w.ctx, interval) == nil; {
		for _, n := range w.all() {
			for _, g := range gauges {
				value, err := g.read(w, n)
				check(t, err)
				samples[n.name()+g.name] = append(samples[n.name()+g.name], value)
			}
		}
	}
	w.saveProfiles("heap-after", "/debug/pprof/heap")
	var items int64
	for _, c := range w.cells {
		sent, _ := c.place.counts()
		items += sent
	}
	for _, n := range w.all() {
		for _, g := range gauges {
			floors, growth := growthOf(samples[n.name()+g.name])
			t.Logf("%s of node %d, in each quarter: %.0f", g.name, n.number, floors)
			if allowed := g.slack + g.perItem*float64(items)/2; growth > allowed {
				t.Errorf("%s of node %d grows by %.0f, more than %.0f for %d items", g.name, n.number, growth, allowed, items/2)
			}
		}
	}
	w.judgeAll()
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

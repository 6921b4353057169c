//go:build integration && linux

package matrix

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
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

// The profiles leave out the buffers and goroutines of stores, which come and go in large steps. A store that is never closed shows in the
// open files.
var gauges = []gauge{
	{"goroutines", 8, profileTotal("goroutine", `dgraph-io`)},
	{"open files", 20, openFiles},
	{"heap", 12 << 20, profileTotal("heap", `skl\.newArena|z\.Calloc|blockPlaces`)},
	{"disk beyond the data", 64 << 20, diskBeyondData},
	{"coordinators' logs", 8 << 20, coordinatorsLogs},
}

// Goal: under a steady load, no node's heap, goroutines, open files or disk grow beyond what it keeps. Method: samples of each; see
// growthOf. At the end all results must be right.
func TestNothingGrows(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("only with -soak")
	}
	const interval = 30 * time.Second
	nodeOptions = []string{"--storage-tail-cache-bytes", "1048576"} // the default would still be filling at the end
	defer func() { nodeOptions = nil }()
	w := startWorld(t, *seed, "")
	samples := map[string][]float64{}
	for end := time.Now().Add(*soakTime); time.Now().Before(end) && backoff.Sleep(w.ctx, interval) == nil; {
		for _, g := range gauges {
			var sum float64 // since the balancer moves tasks and leaders
			for _, n := range w.all() {
				var value float64
				check(t, retry(w.ctx, func() (err error) { value, err = g.read(w, n); return err }))
				sum += value
			}
			samples[g.name] = append(samples[g.name], sum/float64(len(w.all())))
			t.Logf("%s: %.0f", g.name, sum/float64(len(w.all())))
		}
	}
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

// coordinatorsLogs have a fixed set of keys, so they grow only if compaction falls behind.
func coordinatorsLogs(w *world, n *node) (float64, error) {
	sizes, err := w.topicSizes(n)
	return float64(sizes["__consumer_offsets"] + sizes["__transaction_state"]), err
}

// growthOf compares the floors of the second and the last quarter; in the first, caches fill. A floor is the second lowest value, which
// leaves out garbage and requests under way, and also a single dip, as while a task moves.
func growthOf(samples []float64) (floors []float64, growth float64) {
	for quarter := range 4 {
		sorted := slices.Sorted(slices.Values(samples[quarter*len(samples)/4 : (quarter+1)*len(samples)/4]))
		floors = append(floors, sorted[min(1, len(sorted)-1)])
	}
	return floors, floors[3] - floors[1]
}

// Goal: a leak is found beneath garbage, and garbage or a dip alone is none. Method: a sawtooth with dips, with and without a slope.
func TestGrowthIsFound(t *testing.T) {
	for _, slope := range []int{0, 1} {
		var samples []float64
		for i := range 400 {
			samples = append(samples, float64(i%10*1000+slope*i))
		}
		samples[105], samples[305] = -1000, -500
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

var shownTotal = regexp.MustCompile(`accounting for (\d+)`)

// pprofTool spares each sample the check of the tool's build, which takes longer than its run.
var pprofTool = sync.OnceValue(func() string {
	path, _ := exec.Command("go", "tool", "-n", "pprof").Output() // without one, the run fails
	return strings.TrimSpace(string(path))
})

// profileTotal sums a profile, without the stacks that match. The profiles stay in the folder that -artifacts keeps.
func profileTotal(name, ignored string) func(*world, *node) (float64, error) {
	return func(w *world, n *node) (float64, error) {
		file := fmt.Sprintf("%s/node%d.%s.%s.pprof", w.t.ArtifactDir(), n.number, name, time.Now().Format("150405"))
		profile, err := w.admin.get(n, "/debug/pprof/"+name+"?gc=1")
		if err := errors.Join(err, os.WriteFile(file, profile, 0o600)); err != nil {
			return 0, err
		}
		text, err := exec.Command(pprofTool(), "-top", "-nodefraction=0", "-unit=B", "-ignore="+ignored, file).CombinedOutput()
		found := shownTotal.FindSubmatch(text)
		if found == nil {
			return 0, fmt.Errorf("read %s: %v: %s", file, err, text)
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

package browser

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// drawingTime is the time in ms that the page takes to draw itself again.
const drawingTime = `new Promise(done => {
	let began;
	requestAnimationFrame(() => { // a drawing that was due is over
		requestAnimationFrame(() => began = performance.now());
		dispatchEvent(new Event('resize'));
		requestAnimationFrame(() => done((document.body.offsetHeight, performance.now() - began)));
	});
})`

// processorTime is how long the threads of a process have run.
func processorTime(t *testing.T, pid int) (sum time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	check(t, err)
	for _, name := range threads {
		var ran time.Duration
		if text, err := os.ReadFile(name); err == nil {
			_, _ = fmt.Sscan(string(text), &ran) // a thread that has just ended counts nothing
		}
		sum += ran
	}
	return sum
}

// cost tells the share of a core that a node takes by itself, and then how long it takes to acknowledge records.
func cost(t *testing.T, address string, pid int) string {
	const window = 20 * time.Second
	before := processorTime(t, pid)
	<-time.After(window)
	share := 100 * float64(processorTime(t, pid)-before) / float64(window)
	var took []time.Duration
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for range 3000 {
		<-pace.C
		began := time.Now()
		answer, err := http.Post("http://"+address+"/api/v1/topics/probe/records", "text/plain", strings.NewReader("x"))
		check(t, err)
		_, err = io.Copy(io.Discard, answer.Body)
		check(t, err)
		check(t, answer.Body.Close())
		if answer.StatusCode != http.StatusOK {
			t.Fatal(answer.Status)
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return fmt.Sprintf("%.2f %% of a core; a record is acknowledged in %v, p99 %v", share, took[len(took)/2], took[len(took)*99/100])
}

// Goal: figures for the first paint, and for what ten open pages cost a node. Method: `dev --demo` without pages, with them, with
// only their streams, and without again. The pages do not animate, since the browser shares the CPUs with the node.
func TestCosts(t *testing.T) {
	if !*measure {
		t.Skip("it takes minutes on a quiet machine: ask for it with -measure")
	}
	browser := startBrowser(t)
	address := harness.FreeAddress(t)
	process := startDemo(t, address)
	<-time.After(15 * time.Second) // the first reading of the book
	t.Log("no page:", cost(t, address, process.Pid))
	t.Run("ten pages", func(t *testing.T) {
		for range 10 {
			b := openTab(browser, t, address)
			b.await("document.querySelector('.edge.moving')")
			t.Logf("first paint after %.0f ms", eval[float64](b, "performance.getEntriesByName('first-contentful-paint')[0].startTime"))
			eval[bool](b, "!document.styleSheets[0].insertRule('.edge * { animation: none !important; transition: none !important }')")
		}
		t.Log(cost(t, address, process.Pid))
	})
	t.Run("ten pages on another machine", func(t *testing.T) { // the flow asks for nothing but the feed
		var readers sync.WaitGroup
		t.Cleanup(readers.Wait)
		for range 10 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/api/v1/live", nil)
			check(t, err)
			r.Header.Set("Accept", "text/event-stream")
			answer, err := http.DefaultClient.Do(r)
			check(t, err)
			if answer.StatusCode != http.StatusOK {
				t.Fatal(answer.Status)
			}
			readers.Go(func() {
				_, _ = io.Copy(io.Discard, answer.Body) // until the test ends
				_ = answer.Body.Close()
			})
		}
		t.Log(cost(t, address, process.Pid))
	})
	t.Log("no page:", cost(t, address, process.Pid))
}

// Goal: figures for the first paint, and for the first graph. Method: nine tabs with an empty cache, one after the other.
func TestCostsOfFirstPaint(t *testing.T) {
	if !*measure {
		t.Skip("it needs a quiet machine: ask for it with -measure")
	}
	browser, s := startBrowser(t), openShop(t)
	var painted, drawn []float64
	for range 9 {
		t.Run("", func(t *testing.T) {
			b := openTab(browser, t, s.HTTPAddr())
			drawn = append(drawn, eval[float64](b, `new Promise(function poll(done) {
				requestAnimationFrame(() => document.querySelector('.graph') ? done(performance.now()) : poll(done));
			})`))
			const paint = "performance.getEntriesByName('first-contentful-paint')[0]"
			b.await(paint)
			painted = append(painted, eval[float64](b, paint+".startTime"))
		})
	}
	t.Logf("medians: first paint after %.0f ms, the graph after %.0f ms", median(painted), median(drawn))
}

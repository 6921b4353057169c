package browser

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/millstream-io/millstream/tests/harness"
)

// startDemo runs `millstream dev --demo` with its HTTP listener at an address, until that is printed as the console's.
func startDemo(t *testing.T, address string) *os.Process {
	t.Helper()
	said, err := os.Create(filepath.Join(t.TempDir(), "said"))
	check(t, err)
	const free = "127.0.0.1:0"
	dev := exec.Command(harness.Binary(t), "dev", "--demo", "--data", t.TempDir(),
		"--kafka", free, "--grpc", free, "--nats", "", "--http", address)
	dev.Stderr = said
	check(t, dev.Start())
	t.Cleanup(func() {
		check(t, dev.Process.Kill())
		_ = dev.Wait() // it was killed
		check(t, said.Close())
	})
	harness.Await(t, patience, func() bool {
		text, err := os.ReadFile(said.Name())
		check(t, err)
		return strings.Contains(string(text), "in a browser:  http://"+address+"/\n")
	}, "dev prints the address of the console")
	return dev.Process
}

// Goal: the graph of `dev --demo` moves, from a client through the topology to a client. Method: the real binary,
// with a browser that is open already. The test logs how long it took; the aim is two seconds.
func TestDemoMoves(t *testing.T) {
	browser := startBrowser(t)
	harness.Binary(t)
	address := harness.FreeAddress(t)
	b := openTabAt(browser, t, "http://"+address+"/", "about:blank")
	began := time.Now()
	startDemo(t, address)
	b.do(chromedp.Navigate(b.root))
	b.await("document.querySelector('.edge.moving')")
	took := time.Since(began)
	t.Logf("it moves %s after the command", took.Round(time.Millisecond))
	b.await("document.querySelectorAll('.edge.moving').length === 4 && document.getAnimations().length >= 4")
	b.await("[...document.querySelectorAll('.node title')].map(e => e.textContent).join() === %s",
		"demo,text-input,text-transformer,text-output,demo")
	before := eval[string](b, "document.querySelector('.graph').textContent")
	b.await("document.querySelector('.graph').textContent !== %s", before)
	b.expect("net::ERR_") // the node ends before the page
}

// Goal: the page says since when its node is gone, and comes back by itself. Method: the real binary is killed and started again,
// and then stopped, which closes no connection.
func TestMemberGoesAndComes(t *testing.T) {
	browser, dir, address := startBrowser(t), t.TempDir(), harness.FreeAddress(t)
	server := harness.StartServer(t, dir, "--http-listen", address)
	b := openTab(browser, t, address)
	b.expect("net::ERR_", "status of 503")
	b.sees("#status", "live")
	eval[bool](b, "window.neverLoadedAgain = true")

	before := time.Now()
	server.Kill()
	b.sees("#notice", "down since")
	since, err := time.ParseInLocation(time.DateTime,
		before.Format(time.DateOnly+" ")+regexp.MustCompile(`\d\d:\d\d:\d\d`).FindString(pageText{b}.String()), time.Local)
	check(t, err)
	if off := since.Sub(before).Abs(); off > 7*time.Second && off < 23*time.Hour { // midnight may lie between
		t.Errorf("killed at %v, down since %v", before, since)
	}
	server = harness.StartServer(t, dir, "--http-listen", address)
	b.sees("#status", "live")

	server.Pause()
	b.sees("#notice", "down since")
	server.Resume()
	b.await("window.neverLoadedAgain && !document.querySelector('#notice').textContent")
}

// Goal: the page of one node tells since when another is gone. Method: three real nodes, of which one is killed, and then a second.
func TestAnotherMemberIsGone(t *testing.T) {
	browser, c := startBrowser(t), harness.StartCluster(t)
	b := openTab(browser, t, c.Servers[0].HTTP())
	b.sees(".metrics", "3 of 3")
	b.press("Nodes")
	b.sees(".cells h3", "Node 3")
	c.Servers[2].Kill()
	b.sees("td", "down since")
	b.sees("#status", "needs attention")
	b.press("Health")
	b.sees(".findings li:only-child", "it keeps") // one cause is one line
	c.Servers[1].Kill()
	b.sees(".findings", "no node leads the metadata")
	b.sees(".findings", "is down since")
}

package browser

import (
	"flag"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/millstream-io/millstream/tests/harness"
)

var updateScreenshot = flag.Bool("update-screenshot", false, "replace docs/images/console.png")

// ordersWritten is the count of offsets that the graph shows for the topic orders.
const ordersWritten = `Number([...document.querySelectorAll('.node')].map(e => /orders([\d,]+) offset/.exec(e.textContent))
	.find(Boolean)?.[1].replaceAll(',', ''))`

// Goal: the console draws the pipelines of README's first five minutes, as README's screenshot shows. Method: run the real binary's demo
// and README's commands for the connector and the query, and wait until records flow on every edge. To take the screenshot again:
//
//	go test -C tests/browser -run ReadmeScreenshot -args -update-screenshot
func TestReadmeScreenshot(t *testing.T) {
	browser, binary, address := startBrowser(t), harness.Binary(t), harness.FreeAddress(t)
	const anyPort = "127.0.0.1:0"
	harness.LaunchProgram(t, exec.Command(binary, "dev", "--demo", "--data", t.TempDir(),
		"--http", address, "--kafka", anyPort, "--grpc", anyPort, "--nats", anyPort))
	harness.Await(t, patience, func() bool {
		response, err := http.Get("http://" + address + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}, "the demo to be ready")
	b := openTab(browser, t, address)

	readme, err := os.ReadFile(filepath.Join(harness.Root(), "README.md"))
	check(t, err)
	commands := regexp.MustCompile(`(?m)^(.* \| millstream connect create|millstream sql -e 'CREATE).*`).FindAllString(string(readme), -1)
	if len(commands) != 2 {
		t.Fatalf("README should create one connector and one query: %q", commands)
	}
	run := func(command string) {
		cmd := exec.Command("bash", "-c", strings.Replace(command, "millstream ", `"$0" `, 1)+" --http "+address, binary)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	run(commands[0])
	b.await(ordersWritten + " > 0") // SQL infers the columns from records
	run(commands[1])
	for _, name := range []string{"text-input", "text-transformer", "text-output", "shop", "orders", "sql-sales-1", "sales"} {
		b.sees(".node", name)
	}

	b.look(1440, "light")
	b.await(ordersWritten + " > 500") // ten seconds: the demo has finished its first, fast pass over the book
	b.await("![...document.querySelectorAll('.graph text')].some(e => e.textContent === '0/s')")
	if *updateScreenshot {
		for _, orders := range []string{"2000", "4000", "5500"} { // two minutes fill the charts
			b.await(ordersWritten + " > " + orders)
		}
		picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
		check(t, err)
		check(t, os.WriteFile(filepath.Join(harness.Root(), "docs/images/console.png"), picture, 0o644))
	}
}

//go:build integration

package tutorial

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/lakereaders"
	"github.com/millstream-io/millstream/tests/servers"
)

// timeout is generous, because the machine may be busy and the job has to be compiled.
const timeout = 3 * time.Minute

// referenceQueries compute in PostgreSQL what the page's queries of Millstream must return.
var referenceQueries = []struct{ query, header, reference string }{
	{"SELECT * FROM inventory ORDER BY sku;", "sku remaining revenue", inventoryQuery},
	{"round(revenue, 2) AS revenue FROM ms.lake.inventory ORDER BY sku;", "sku remaining revenue", inventoryQuery},
	{"SELECT * FROM reorders;", "sku boxes", "SELECT sku, ceil((20 - remaining) / 6.0) FROM (" + inventoryQuery + ") i WHERE remaining < 5"},
}

const inventoryQuery = `SELECT sku, stock - coalesce(sum(quantity), 0) AS remaining, coalesce(sum(total), 0.00)
	FROM products LEFT JOIN orders USING (sku) GROUP BY sku ORDER BY sku`

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

// Goal: the tutorial works as printed, and the results that it shows are correct, also after UPDATE and DELETE. Method: run its blocks
// in order. Each result must appear as the page shows it, and must equal what a plain query returns in PostgreSQL at that point.
func TestTutorial(t *testing.T) {
	r := newReader(t)
	t.Cleanup(func() { r.server.Exec(t, "DROP DATABASE IF EXISTS shop WITH (FORCE)") }) // a failed run must not fail the next
	compared := 0
	for _, section := range strings.Split(r.page, "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		t.Log(title)
		blocks := fencedBlock.FindAllStringSubmatch(section, -1)
		for i, block := range blocks {
			language, text := block[1], block[2]
			switch {
			case language == "go":
				r.write("reorder/main.go", text)
			case language != "sh":
			case text == "millstream dev\n":
				r.startNode(text)
			case strings.HasPrefix(text, "go run "):
				r.start(text)
			case i+1 < len(blocks) && blocks[i+1][1] == "text":
				compared += r.compareWithPostgres(text, blocks[i+1][2])
				r.awaitOutput(text, blocks[i+1][2])
			default:
				r.run(text)
			}
		}
		if strings.Contains(title, "console") {
			r.checkConsole(section)
		}
	}
	if compared < 7 || !r.sawConsole {
		t.Errorf("%d results were compared with PostgreSQL; the console was checked: %t", compared, r.sawConsole)
	}
	if slots := r.server.Rows(t, "SELECT slot_name FROM pg_replication_slots"); len(slots) > 0 {
		t.Errorf("the clean-up left the replication slots %q", slots)
	}
}

var fencedBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// reader is the machine of someone who follows the tutorial.
type reader struct {
	t                 *testing.T
	page              string // with the ports of this run
	server            *servers.Database
	dir               string // stands in for the checkout
	env               []string
	exports           string // the export lines so far, which stay in effect in the reader's terminal
	kafka, grpc, http string
	sawConsole        bool
}

func newReader(t *testing.T) *reader {
	r := &reader{
		t: t, server: servers.Postgres(t), dir: t.TempDir(),
		kafka: harness.FreeAddress(t), grpc: harness.FreeAddress(t), http: harness.FreeAddress(t),
	}
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs/start/tutorial.md"))
	check(t, err)
	r.page = strings.NewReplacer("5432", r.server.Port, "open-sesame", servers.DatabasePassword, "127.0.0.1:9092", r.kafka,
		"127.0.0.1:8080", r.http).Replace(string(page))

	// A workspace lets the job use this checkout's packages from the build cache, without a file being written to the checkout.
	mod, err := os.ReadFile(filepath.Join(harness.Root(), "go.mod"))
	check(t, err)
	goLine := regexp.MustCompile(`(?m)^go .*\n`).Find(mod)
	r.write("go.mod", fmt.Sprintf("module example.com/shop\n%s", goLine))
	r.write("go.work", fmt.Sprintf("%suse .\nuse %q\n", goLine, harness.Root()))
	buildCache, err := exec.Command("go", "env", "GOCACHE").Output()
	check(t, err)

	bin := t.TempDir()
	check(t, os.Symlink(harness.Binary(t), filepath.Join(bin, "millstream")))
	check(t, os.Symlink(servers.PostgresProgram(t, "psql"), filepath.Join(bin, "psql")))
	lakereaders.InstallDuckDBCommand(t, bin)
	r.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "PSQLRC="+os.DevNull,
		"MILLSTREAM_ADDR="+r.grpc, "MILLSTREAM_HTTP_LISTEN="+r.http,
		"XDG_CACHE_HOME="+t.TempDir(), // the job's state directory; the build cache must not move with it
		"GOCACHE="+strings.TrimSpace(string(buildCache)), "GOPROXY=off", "GOWORK="+filepath.Join(r.dir, "go.work"))
	return r
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *reader) write(name, text string) {
	path := filepath.Join(r.dir, name)
	check(r.t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(r.t, os.WriteFile(path, []byte(text), 0o600))
}

// shell prepares a script in its own process group, so that a signal reaches all of its processes, as Ctrl-C does.
func (r *reader) shell(ctx context.Context, script string, stop syscall.Signal) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-e", "-c", r.exports+script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = r.dir, r.env, timeout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, stop) }
	return cmd
}

// try runs a block to its end and returns its standard output.
func (r *reader) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := r.shell(ctx, script, syscall.SIGKILL)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	// psql exits with 0 after a failed statement from its standard input.
	if err != nil || strings.Contains(stderr.String(), "ERROR:") {
		return "", fmt.Errorf("%sfailed (%s):\n%s%s", script, cmd.ProcessState, out, stderr.String())
	}
	return string(out), nil
}

// run runs a block that must succeed at the first attempt.
func (r *reader) run(script string) {
	r.t.Helper()
	_, err := r.try(script)
	check(r.t, err)
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, "export ") {
			r.exports += line
		}
	}
}

// start runs a command until the test ends, and then interrupts it. The command must not exit before that.
func (r *reader) start(command string) {
	ctx, interrupt := context.WithCancel(context.Background())
	var output strings.Builder
	cmd, exited := r.shell(ctx, "exec "+command, syscall.SIGINT), make(chan struct{})
	cmd.Stdout, cmd.Stderr = &output, &output
	err := cmd.Start()
	if err != nil {
		interrupt()
		r.t.Fatal(err)
	}
	go func() {
		defer close(exited)
		if err := cmd.Wait(); ctx.Err() == nil {
			r.t.Errorf("%s exited by itself: %v", command, err)
		}
	}()
	r.t.Cleanup(func() {
		interrupt()
		<-exited
		if !cmd.ProcessState.Exited() {
			r.t.Errorf("%s did not shut down on Ctrl-C: %s", command, cmd.ProcessState)
		}
		if r.t.Failed() {
			r.t.Logf("%s printed:\n%s", command, output.String())
		}
	})
}

func (r *reader) startNode(command string) {
	r.start(fmt.Sprintf("%s --kafka %s --grpc %s --http %s --nats 127.0.0.1:0", strings.TrimSpace(command), r.kafka, r.grpc, r.http))
	harness.Await(r.t, timeout, func() bool {
		response, err := http.Get("http://" + r.http + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK || r.t.Failed()
	}, "the node to be ready")
}

// awaitOutput repeats a command until it prints what the page shows, since the pipeline is asynchronous.
func (r *reader) awaitOutput(command, shown string) {
	r.t.Helper()
	var last strings.Builder
	harness.Await(r.t, timeout, func() bool {
		out, err := r.try(command)
		if err != nil {
			out = err.Error() // the topic may not exist yet
		}
		last.Reset()
		last.WriteString(out)
		return normalize(out) == normalize(shown) || r.t.Failed()
	}, "%s to print\n%s\nbut it prints\n%s", command, shown, &last)
	if r.t.Failed() {
		r.t.FailNow() // the node or the job has exited
	}
}

// normalize removes alignment and empty lines: the page shows a terminal's columns, while a pipe gets tabs.
func normalize(output string) (text string) {
	for line := range strings.Lines(output) {
		if fields := strings.Fields(line); len(fields) > 0 {
			text += strings.Join(fields, " ") + "\n"
		}
	}
	return text
}

// compareWithPostgres checks the results that the page shows for a command's queries, and returns the number of those queries.
func (r *reader) compareWithPostgres(command, shown string) (queries int) {
	r.t.Helper()
	shop, want := *r.server, ""
	shop.Name = "shop"
	for _, q := range referenceQueries {
		if !strings.Contains(command, q.query) {
			continue
		}
		queries++
		want += q.header + "\n"
		for _, row := range shop.Rows(r.t, q.reference) {
			want += strings.Join(row, " ") + "\n"
		}
	}
	if queries > 0 && normalize(strings.ReplaceAll(shown, ",", " ")) != want { // DuckDB prints CSV
		r.t.Fatalf("for %s the page shows\n%s\nbut PostgreSQL computes\n%s", command, shown, want)
	}
	return queries
}

// checkConsole looks up every name that the section quotes in the live feed, from which the console is drawn.
func (r *reader) checkConsole(section string) {
	r.t.Helper()
	request, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "http://"+r.http+"/api/v1/live", nil)
	check(r.t, err)
	request.Header.Set("Accept", "application/json")
	for _, quoted := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(section, -1) {
		name := quoted[1]
		harness.Await(r.t, timeout, func() bool {
			response, err := http.DefaultClient.Do(request)
			check(r.t, err)
			var feed struct{ Topics, Groups, Apps, Connectors map[string]any }
			check(r.t, json.NewDecoder(response.Body).Decode(&feed))
			check(r.t, response.Body.Close())
			return feed.Topics[name] != nil || feed.Groups[name] != nil || feed.Apps[name] != nil || feed.Connectors[name] != nil
		}, "%s in the console's feed", name)
		r.sawConsole = true
	}
}

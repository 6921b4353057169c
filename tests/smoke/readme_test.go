package smoke

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the commands of README's "First five minutes" work as they are printed. Method: read them from README.md, run each in bash
// against a binary built from this tree while the demo runs, and check the output. Two things differ from a reader's terminal: where
// the binary is built to, and the ports where the default ones are in use.
func TestFirstFiveMinutes(t *testing.T) {
	const pullQuery = "millstream sql -e 'SELECT"
	lines := readmeLines(t, "## First five minutes")
	expect := map[string]func(*testing.T, string){
		"go build":                       func(*testing.T, string) {},
		"millstream topic ls":            contains("text-input", "text-output"),
		"millstream consume text-output": fiveCapitals,
		"cat README.md":                  func(*testing.T, string) {},
		"millstream consume lines":       sameAs("README.md"),
		"kcat":                           tenLines,
		"millstream topic create":        func(*testing.T, string) {},
		"echo":                           contains("RUNNING"),
		"millstream consume orders":      contains(`"item":`, `"price":`),
		"millstream sql -e 'CREATE":      contains("sales"),
		pullQuery:                        contains("item\tsold\trevenue\n"),
	}
	bin := t.TempDir()
	env := []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	var addresses map[string]string
	for _, line := range lines {
		t.Run(line, func(t *testing.T) {
			check := matchingCheck(t, expect, line)
			if strings.HasPrefix(line, "kcat") {
				if _, err := exec.LookPath("kcat"); err != nil {
					t.Skip("kcat is not installed")
				}
			}
			typed := strings.ReplaceAll(line, "bin/millstream", bin+"/millstream")
			typed = strings.ReplaceAll(typed, "127.0.0.1:9092", addresses["Kafka"])
			check(t, harness.Bash(t, env, typed))
			if strings.HasPrefix(line, pullQuery) {
				awaitGrowingSales(t, func() string { return harness.Bash(t, env, typed) })
			}
		})
		if t.Failed() {
			return
		}
		if addresses == nil {
			addresses = harness.StartDemo(t, filepath.Join(bin, "millstream"))
			env = append(env, "MILLSTREAM_ADDR="+addresses["gRPC"], "MILLSTREAM_HTTP_LISTEN="+addresses["HTTP"])
		}
	}
	if len(lines) != len(expect) {
		t.Errorf("%d lines in README, %d expected", len(lines), len(expect))
	}
}

var salesRow = regexp.MustCompile(`(?m)^(?:cocoa|coffee|tea)\t([1-9]\d*)\t[1-9][\d.]*$`)

// awaitGrowingSales repeats README's query until it has a row for each of the generator's three items, and then a higher total.
func awaitGrowingSales(t *testing.T, query func() string) {
	t.Helper()
	first := 0
	harness.Await(t, time.Minute, func() bool {
		rows, sold := salesRow.FindAllStringSubmatch(query(), -1), 0
		for _, row := range rows {
			n, _ := strconv.Atoi(row[1]) // the pattern matches only digits
			sold += n
		}
		if first == 0 && len(rows) == 3 {
			first = sold
		}
		return first > 0 && sold > first
	}, "three rows of sales with growing totals")
}

// readmeLines returns the lines of all shell blocks in a section of README.
func readmeLines(t *testing.T, heading string) []string {
	t.Helper()
	_, section, _ := strings.Cut(harness.Page(t, "README.md"), heading)
	section, _, _ = strings.Cut(section, "\n## ")
	commands := strings.TrimSpace(strings.Join(harness.Blocks(section, "sh"), ""))
	if commands == "" {
		t.Fatalf("README has no commands under %q", heading)
	}
	return strings.Split(commands, "\n")
}

func matchingCheck(t *testing.T, expect map[string]func(*testing.T, string), line string) func(*testing.T, string) {
	t.Helper()
	for prefix, check := range expect {
		if strings.HasPrefix(line, prefix) {
			return check
		}
	}
	t.Fatalf("README has a line that nothing is expected of: %q", line)
	return nil
}

func contains(texts ...string) func(*testing.T, string) {
	return func(t *testing.T, out string) {
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("%q is not in:\n%s", text, out)
			}
		}
	}
}

func sameAs(file string) func(*testing.T, string) {
	return func(t *testing.T, out string) {
		if want := harness.Page(t, file); out != want {
			t.Errorf("%d bytes came back, %s has %d", len(out), file, len(want))
		}
	}
}

func fiveCapitals(t *testing.T, out string) {
	if strings.Count(out, "\n") != 5 || strings.ToUpper(out) != out || strings.TrimSpace(out) == "" {
		t.Errorf("not five lines in capitals:\n%s", out)
	}
}

func tenLines(t *testing.T, out string) {
	if strings.Count(out, "\n") != 10 {
		t.Errorf("not ten lines:\n%s", out)
	}
}

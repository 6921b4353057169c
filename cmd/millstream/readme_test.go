package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

const repository = "../.." // seen from this package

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
			check(t, bash(t, env, typed))
			if strings.HasPrefix(line, pullQuery) {
				awaitGrowingSales(t, func() string { return bash(t, env, typed) })
			}
		})
		if t.Failed() {
			return
		}
		if addresses == nil {
			addresses = startDemo(t, filepath.Join(bin, "millstream"))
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
	_, section, _ := strings.Cut(page(t, "README.md"), heading)
	section, _, _ = strings.Cut(section, "\n## ")
	commands := strings.TrimSpace(strings.Join(blocks(section, "sh"), ""))
	if commands == "" {
		t.Fatalf("README has no commands under %q", heading)
	}
	return strings.Split(commands, "\n")
}

// Goal: a reader can reach every page from the contents. Method: look for a link to each Markdown file below docs.
func TestContentsLinkEveryPage(t *testing.T) {
	contents := page(t, "docs/README.md")
	for _, name := range filesIn(t, "docs", ".md") {
		if name != "README.md" && !strings.Contains(contents, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// Goal: a user who searches docs/troubleshooting.md for an error message finds it, also after the message is reworded. Method: each
// quoted message in the first column of its tables must be in the product's source. An ellipsis stands for a variable part.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	var source strings.Builder
	for _, folder := range []string{"proto", "state", "partition", "topology", "actors", "cluster", "cmd/millstream"} {
		for _, name := range filesIn(t, folder, ".go") {
			if !strings.HasSuffix(name, "_test.go") {
				source.WriteString(page(t, folder+"/"+name))
			}
		}
	}
	rows := regexp.MustCompile("(?m)^\\| (`[^|]+)").FindAllStringSubmatch(page(t, "docs/troubleshooting.md"), -1)
	if len(rows) < 10 {
		t.Fatalf("only %d messages were found", len(rows))
	}
	for _, row := range rows {
		for _, message := range inCode.FindAllStringSubmatch(row[1], -1) {
			for part := range strings.SplitSeq(message[1], "…") {
				if !strings.Contains(source.String(), strings.TrimSpace(part)) {
					t.Errorf("docs/troubleshooting.md quotes %q, but no source file has %q", message[1], part)
				}
			}
		}
	}
}

// filesIn lists the files with a suffix below a folder of the repository, relative to that folder.
func filesIn(t *testing.T, folder, suffix string) (names []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(filepath.Join(repository, folder)), ".", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, suffix) {
			names = append(names, name)
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("%d files in %s: %v", len(names), folder, err)
	}
	return names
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

// bash types one line and returns what it prints; any other exit code than 0 fails.
func bash(t *testing.T, env []string, line string) string {
	t.Helper()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is needed to type lines of the documents")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
	cmd.Dir = repository
	cmd.Env = append(os.Environ(), env...)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", line, err, out, errs.String())
	}
	return string(out)
}

var doorLine = regexp.MustCompile(`^ +(Kafka|gRPC|HTTP) +(\S+)`)

// startDemo starts the demonstration, waits until it shows a line that came out, and returns the addresses of
// its doors by their names: Kafka, gRPC, HTTP. At the end of the test it is interrupted, has to end well, and must leave no data behind.
func startDemo(t *testing.T, binary string) (doors map[string]string) {
	t.Helper()
	tmp := t.TempDir()
	cmd := exec.Command(binary, "dev", "--demo", "--nats", "127.0.0.1:0")
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	errs, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	seen, ended := make(chan map[string]string, 1), make(chan string, 1)
	go watchDemo(errs, seen, ended)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		text := <-ended
		if err := cmd.Wait(); err != nil {
			t.Errorf("the demonstration ended with %v:\n%s", err, text)
		}
		if left, _ := os.ReadDir(tmp); len(left) > 0 {
			t.Errorf("the demonstration left %s behind", left[0].Name())
		}
	})
	select {
	case doors = <-seen:
	case text := <-ended:
		ended <- text
		t.Fatalf("the demonstration ended:\n%s", text)
	case <-time.After(time.Minute):
		_ = cmd.Process.Kill()
		t.Fatal("the demonstration showed nothing within a minute")
	}
	return doors
}

// watchDemo reads what the demonstration says: the addresses once a line has come out, and in the end all of
// it.
func watchDemo(r io.Reader, seen chan<- map[string]string, ended chan<- string) {
	var all strings.Builder
	doors, told := map[string]string{}, false
	for scan := bufio.NewScanner(r); scan.Scan(); {
		line := scan.Text()
		fmt.Fprintln(&all, line)
		if m := doorLine.FindStringSubmatch(line); m != nil && !told {
			doors[m[1]] = strings.TrimSuffix(strings.TrimPrefix(m[2], "http://"), "/metrics")
		}
		if strings.HasPrefix(line, "  out  ") && len(doors) == 3 && !told {
			told = true
			seen <- doors
		}
	}
	ended <- all.String()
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
		want, err := os.ReadFile(filepath.Join(repository, file))
		if err != nil {
			t.Fatal(err)
		}
		if out != string(want) {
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

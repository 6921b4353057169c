//go:build node || integration

package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/tests/reference"
)

// userPages are the written documents that tell users what to type.
func userPages(t *testing.T) map[string]string {
	t.Helper()
	names := slices.DeleteFunc(filesIn(t, "docs", ".md"), func(name string) bool { return strings.HasPrefix(name, "design/") })
	if len(names) < 5 {
		t.Fatalf("%d pages in docs", len(names))
	}
	pages := map[string]string{"README.md": harness.Page(t, "README.md"), "SECURITY.md": harness.Page(t, "SECURITY.md")}
	for _, n := range names {
		name := "docs/" + n
		if text := harness.Page(t, name); !strings.HasPrefix(text, reference.Marker) {
			pages[name] = text
		}
	}
	return pages
}

// firstCells returns what stands in backticks in the first cell of each row of the tables under a heading, up to the
// next heading.
func firstCells(t *testing.T, name, heading string) []string {
	t.Helper()
	_, rest, ok := strings.Cut(harness.Page(t, name), "\n"+heading+"\n")
	if !ok {
		t.Fatalf("%s has no heading %q", name, heading)
	}
	rest, _, _ = strings.Cut(rest, "\n#")
	var out []string
	for line := range strings.Lines(rest) {
		if cells := strings.Split(line, "|"); len(cells) > 2 {
			for _, m := range inCode.FindAllStringSubmatch(cells[1], -1) {
				out = append(out, m[1])
			}
		}
	}
	return out
}

var inCode = regexp.MustCompile("`([^`\n]+)`")

// Goal: the table of examples names every example, each by a command that runs it. Method: compare the table with the
// folders that hold a program; their own tests run the programs.
func TestDocumentsNameTheExamples(t *testing.T) {
	named := firstCells(t, "docs/process/topologies.md", "## Examples")
	programs, err := filepath.Glob(filepath.Join(repository, "cmd/examples/*/main.go"))
	if err != nil {
		t.Fatal(err)
	}
	var there []string
	for _, p := range programs {
		there = append(there, "go run ./cmd/examples/"+filepath.Base(filepath.Dir(p)))
	}
	same(t, "examples", named, there)
}

func same(t *testing.T, what string, told, there []string) {
	t.Helper()
	slices.Sort(told)
	slices.Sort(there)
	if !slices.Equal(told, there) {
		t.Errorf("the documents name these %s:\n%q\nand there are:\n%q", what, told, there)
	}
}

// run is one command line in this process, and what it prints.
func run(t *testing.T, words ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	p := cli.Process{Args: append([]string{"millstream"}, words...), Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs}
	if code := cli.Main(p); code != 0 {
		t.Errorf("millstream %s ends with %d: %s", strings.Join(words, " "), code, errs.String())
	}
	return out.String()
}

// Goal: the documents name no command, option or variable that is not there. Method: look each up in the help of the
// command that it is given to; what stands alone has to be in the help of some command.
func TestDocumentsNameWhatIsThere(t *testing.T) {
	h := helped{t: t, texts: map[string]string{}}
	h.all("")
	var everything strings.Builder
	for _, text := range h.texts {
		everything.WriteString(text)
	}
	options := append(optionsIn(everything.String()), "--door", "--members") // aliases that help leaves out
	everything.WriteString(harness.Page(t, "docs/reference/settings.md"))    // it has the variables of the settings
	for _, name := range filesIn(t, "cluster/connectors/exec", ".go") {      // these connectors set variables for their programs
		everything.WriteString(harness.Page(t, "cluster/connectors/exec/"+name))
	}
	checked := 0
	for name, text := range userPages(t) {
		var typed []string
		for _, block := range harness.Blocks(text, "sh") {
			for line := range strings.Lines(block) {
				typed = append(typed, strings.Split(line, " | ")...)
			}
		}
		for _, m := range inCode.FindAllStringSubmatch(text, -1) {
			typed = append(typed, m[1])
		}
		for _, line := range typed {
			words := strings.Fields(line)
			switch {
			case len(words) == 0:
			case words[0] == "millstream" && len(words) > 1:
				checked++
				if why := h.wrong(words[1:]); why != "" {
					t.Errorf("%s: %s: %s", name, line, why)
				}
			case strings.HasPrefix(words[0], "--") && !slices.Contains(options, words[0]):
				t.Errorf("%s: no command has the option %s", name, words[0])
			}
		}
		for _, v := range regexp.MustCompile(`MILLSTREAM_[A-Z_]+`).FindAllString(text, -1) {
			if !strings.Contains(everything.String(), v) {
				t.Errorf("%s: nothing reads the variable %s", name, v)
			}
		}
	}
	if checked < 50 {
		t.Errorf("only %d command lines were found", checked)
	}
	for _, wrong := range []string{"topic frobnicate", "topic ls --color", "launch"} {
		if h.wrong(strings.Fields(wrong)) == "" {
			t.Errorf("%q was taken for a command line", wrong)
		}
	}
}

// helped are the help texts by command, "topic create" for instance.
type helped struct {
	t     *testing.T
	texts map[string]string
}

// all reads the help of a command and of those below it.
func (h helped) all(command string) {
	text := run(h.t, append(strings.Fields(command), "--help")...)
	h.texts[command] = text
	for _, c := range commandsIn(text) {
		h.all(strings.TrimSpace(command + " " + c))
	}
}

// commandsIn returns the commands that a help text lists, by all their names.
func commandsIn(help string) []string {
	_, rest, ok := strings.Cut(help, "\nCOMMANDS:\n")
	if !ok {
		return nil
	}
	rest, _, _ = strings.Cut(rest, "\n\n")
	var out []string
	for line := range strings.Lines(rest) {
		names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		out = append(out, strings.Split(names, ", ")...)
	}
	return out
}

// optionsIn returns the options that a help text lists.
func optionsIn(help string) []string {
	return regexp.MustCompile(`--?[a-zA-Z][a-z0-9-]*`).FindAllString(help, -1)
}

// wrong says what a command line has that is not there, or "".
func (h helped) wrong(words []string) string {
	command := ""
	for len(words) > 0 && !strings.HasPrefix(words[0], "-") {
		next := strings.TrimSpace(command + " " + words[0])
		if _, ok := h.texts[next]; !ok {
			if len(commandsIn(h.texts[command])) > 0 && words[0] != "COMMAND" {
				return "there is no command " + next
			}
			break
		}
		command, words = next, words[1:]
	}
	options := optionsIn(h.texts[command])
	for _, w := range words {
		if w == "#" || w == ";" || w == "&&" {
			break
		}
		if isOption.MatchString(w) && !slices.Contains(options, w) {
			return command + " has no option " + w
		}
	}
	return ""
}

var isOption = regexp.MustCompile(`^--?[a-zA-Z]`) // and not -10

// Goal: what the documents say of a running member is true: the lines of the page on the command line work in their order,
// the HTTP routes answer, and the requests of the Kafka protocol are those that are served. Method: try all of it on the
// demonstration, with its own addresses in the place of those of the cluster "staging", and short measurements.
func TestDocumentsOnARunningMember(t *testing.T) {
	integration.Only(t)
	bin := t.TempDir()
	harness.Bash(t, nil, "go build -o "+bin+"/millstream ./cmd/millstream")
	doors := harness.StartDemo(t, filepath.Join(bin, "millstream"))
	env := []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + t.TempDir(),
		"MILLSTREAM_ADDR=" + doors["gRPC"], "MILLSTREAM_BROKERS=" + doors["Kafka"],
	}
	staging := strings.NewReplacer("staging:9092", doors["Kafka"], "staging:7070", doors["gRPC"], "staging:8080", doors["HTTP"])
	for _, block := range harness.Blocks(harness.Page(t, "docs/operate/command-line.md"), "sh") {
		for line := range strings.Lines(block) {
			line = staging.Replace(strings.TrimSpace(line))
			if strings.HasPrefix(line, "millstream bench consume") { // it fails without a record, which a busy machine may delay
				line += " --for 5s"
			} else if strings.HasPrefix(line, "millstream bench") {
				line += " --for 200ms"
			}
			t.Run(line, func(t *testing.T) { harness.Bash(t, env, line) })
		}
	}
	for _, route := range firstCells(t, "docs/operate/operating.md", "## Health and metrics") {
		if strings.HasPrefix(route, "/") {
			isServed(t, "http://"+doors["HTTP"]+route)
		}
	}
	var told []string
	requests := harness.Page(t, "docs/reference/kafka-requests.md")
	row := regexp.MustCompile(`\n\| \w+ \| (\d+) \| (\d+)(?: to (\d+))? \|`)
	for _, m := range row.FindAllStringSubmatch(strings.ReplaceAll(requests, "\n", "\n\n"), -1) {
		if m[3] == "" {
			m[3] = m[2]
		}
		told = append(told, m[1]+": "+m[2]+" to "+m[3])
	}
	same(t, "requests", told, kafkaRequests(t, doors["Kafka"]))
}

// isServed fails where a route is unknown; that a group or an application is not there is an answer.
func isServed(t *testing.T, url string) {
	t.Helper()
	r, err := http.Get(url)
	if err != nil {
		t.Error(err)
		return
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil || strings.HasPrefix(string(body), "404 page not found") {
		t.Errorf("%s is no route: %v", url, err)
	}
}

// kafkaRequests asks a server which requests it serves, by ApiVersions 0.
func kafkaRequests(t *testing.T, addr string) []string {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff}); err != nil {
		t.Fatal(err)
	}
	var head struct {
		Size, Correlation int32
		Error             int16
		Count             int32
	}
	if err := binary.Read(conn, binary.BigEndian, &head); err != nil || head.Count <= 0 || head.Count > 200 {
		t.Fatalf("%+v: %v", head, err)
	}
	rows := make([]struct{ Key, Min, Max int16 }, head.Count)
	if err := binary.Read(conn, binary.BigEndian, rows); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, r := range rows {
		out = append(out, fmt.Sprintf("%d: %d to %d", r.Key, r.Min, r.Max))
	}
	return out
}

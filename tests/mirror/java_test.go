//go:build integration && linux

package mirror

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/kafkaserver"
)

var javaOptions = []string{"-XX:TieredStopAtLevel=1", "-Xmx256m", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}

// application is java/Application.java, compiled.
type application struct {
	t         *testing.T
	classPath string
}

func compileApplication(t *testing.T) application {
	jars, err := kafkaserver.Jars("java", "4.4.0")
	kafkaserver.Require(t, err)
	classes := t.TempDir()
	javac := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", classes, "-cp", jars, "java/Application.java")
	check(t, resultOf(javac).err())
	return application{t, classes + string(os.PathListSeparator) + jars}
}

// runUntil ends the program in good order when its work is done, and returns the words that it has printed.
func (a application) runUntil(isDone func(words []string) error, arguments ...string) []string {
	a.t.Helper()
	dir := a.t.TempDir()
	create := func(name string) *os.File {
		f, err := os.Create(filepath.Join(dir, name))
		check(a.t, err)
		a.t.Cleanup(func() { _ = f.Close() }) // only the child writes
		return f
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		check(a.t, err)
		return string(text)
	}
	cmd := exec.CommandContext(a.t.Context(), "java", slices.Concat(javaOptions, []string{"-cp", a.classPath, "Application"}, arguments)...)
	cmd.Stdout, cmd.Stderr = create("out"), create("log")
	input, err := cmd.StdinPipe()
	check(a.t, cmp.Or(err, cmd.Start()))
	defer func() {
		if log := read("log"); a.t.Failed() {
			a.t.Logf("%s has logged:\n%s", arguments, log[max(0, len(log)-4000):])
		}
	}()
	eventually(a.t, func() error { return isDone(strings.Fields(read("out"))) })
	check(a.t, cmp.Or(input.Close(), cmd.Wait()))
	return strings.Fields(read("out"))
}

// Goal: a Java group moves and moves back without a gap or a repeat, with either protocol. Method: at each stage it finds unread records,
// among aborted ones, and must print exactly those.
func TestJavaGroupMoves(t *testing.T) {
	app := compileApplication(t)
	for _, protocol := range []string{"classic", "consumer"} {
		t.Run(protocol, func(t *testing.T) {
			w, app := newWorld(t), application{t, app.classPath}
			topic, group := w.source.create(w.prefix+"orders"), w.prefix+"billing"
			write := func(s *side) []*kgo.Record {
				committed := records(topic, 20)
				s.begin(records(topic, 3))(kgo.TryAbort)
				s.begin(committed)(kgo.TryCommit)
				return committed
			}
			reads := func(s *side, want ...[]*kgo.Record) {
				t.Helper()
				values := valuesOf(slices.Concat(want...))
				got := app.runUntil(func(got []string) error { return differ("the records", min(len(got), len(values)), len(values)) },
					"group", s.brokers, group, topic, protocol)
				check(t, differ("what the group reads", slices.Sorted(slices.Values(got)), values))
			}
			w.source.commit(group, offsetsAt(topic, 0, ""))
			w.addTwoWay()
			reads(w.source, write(w.source))
			w.awaitGroup(group, w.source)
			reads(w.side, write(w.source))
			unread := write(w.source)
			w.promote("--reverse")
			reads(w.side, unread, write(w.side))
			unread = write(w.side)
			w.endReverse()
			reads(w.source, unread, write(w.source))
		})
	}
}

// countsAreExact checks the output of the Streams application: each input once, and each key's counts 1, 2, 3 and so on.
func countsAreExact(output []printed, input []*kgo.Record) error {
	counts := map[string]int{}
	for _, r := range output {
		if counts[r.Key]++; !strings.HasSuffix(r.Payload, fmt.Sprint(" ", counts[r.Key])) {
			return fmt.Errorf("result %d of key %s is %q", counts[r.Key], r.Key, r.Payload)
		}
	}
	return differ("the inputs in the output", payloadsOf(output), valuesOf(input))
}

// Goal: that check finds a gap, a repeat and lost state. Method: one output with each.
func TestJavaChecker(t *testing.T) {
	input := []*kgo.Record{{Value: []byte("a")}, {Value: []byte("b")}}
	for results, isRight := range map[string]bool{"a 1,b 2": true, "a 1": false, "a 1,b 2,b 3": false, "a 1,b 1": false} {
		var output []printed
		for payload := range strings.SplitSeq(results, ",") {
			output = append(output, printed{Payload: payload})
		}
		if err := countsAreExact(output, input); (err == nil) != isRight {
			t.Errorf("%s: %v", results, err)
		}
	}
}

// Goal: an exactly-once Kafka Streams application, with a repartition topic and a store, moves and moves back. Method: it keeps its state
// directory for the move, and then restores from the changelog in each cluster. Its output must stay exact.
func TestJavaStreamsMoves(t *testing.T) {
	w := newWorld(t)
	app, topic, state := compileApplication(t), w.source.create(w.prefix+"orders"), t.TempDir()
	out := w.source.create(topic + "-out")
	var input []*kgo.Record
	write := func(s *side) {
		more := records(topic, 30)
		s.produce(more)
		input = append(input, more...)
	}
	processes := func(s *side, stateDir string) {
		t.Helper()
		write(s)
		app.runUntil(func([]string) error { return differ("the results", min(len(s.print(out)), len(input)), len(input)) },
			"streams", s.brokers, w.prefix+"counter", topic, stateDir)
		check(t, countsAreExact(s.print(out), input))
		write(s)
	}
	w.addTwoWay()
	processes(w.source, state)
	check(t, differ("the promoted topics", len(w.promote("--reverse")), 4))
	processes(w.side, state)
	processes(w.side, t.TempDir())
	w.endReverse()
	processes(w.source, t.TempDir())
}

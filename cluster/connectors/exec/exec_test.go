package exec

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// TestMain is the program too, when a connector starts it.
func TestMain(m *testing.M) {
	var settings map[string]string
	if json.Unmarshal([]byte(os.Getenv("MILLSTREAM_SETTINGS")), &settings) != nil {
		os.Exit(m.Run())
	}
	in := bufio.NewScanner(os.Stdin)
	if text, ok := settings["print"]; ok {
		fmt.Print(strings.ReplaceAll(text, "FROM", os.Getenv("MILLSTREAM_POSITION")))
		if settings["then"] == "crash" {
			fmt.Fprintln(os.Stderr, "out of luck")
			os.Exit(3)
		} else if settings["then"] == "listen" && in.Scan() {
			fmt.Printf(`{"value":%s}`, in.Bytes())
		}
		return
	}
	for in.Scan() {
		var r struct{ Value string }
		switch _ = json.Unmarshal(in.Bytes(), &r); r.Value {
		case "crash":
			os.Exit(1)
		case "hang":
			_, _ = io.Copy(io.Discard, os.Stdin)
		case "echo":
			fmt.Println(in.Text())
		default:
			if stray, ok := strings.CutPrefix(r.Value, "after "); ok {
				r.Value = stray + "\n" + `{"value":1}`
			}
			fmt.Println(r.Value)
		}
	}
}

// emitted is a cluster that remembers.
type emitted struct {
	connect.Cluster

	records []connect.Record
}

func (e *emitted) Emit(_ context.Context, records []connect.Record) error {
	e.records = append(e.records, records...)
	return nil
}

func taskOf(t *testing.T, p connect.Plugin, c connect.Config) connect.Task {
	c["program"], c["topic"] = "self", "out"
	task := connecttest.Task(t, p, c)
	self, err := os.Executable()
	task.Program = func(string) (connect.Program, error) {
		return connect.Program{Command: []string{self}, Env: []string{"GORACE=atexit_sleep_ms=0"}}, err
	}
	return task
}

func shown(records []connect.Record) (all []string) {
	for _, r := range records {
		if r.Bad != nil {
			all = append(all, "bad")
		} else {
			all = append(all, fmt.Sprintf("%s %s %s", r.Topic, data.AppendJSON(nil, r.Key), data.AppendJSON(nil, r.Value)))
		}
	}
	return all
}

// Goal: what a program prints becomes records, a bad line costs itself, and the program gets its source offset and hears what is
// durable.
// Method: a program that prints a text, and then the first line that it is reported.
func TestSource(t *testing.T) {
	task := taskOf(t, Source(), connect.Config{"settings.then": "listen", "secrets.print": "\ufeff" + `{"value":"FROM","key":1}` + "\r\n\n" +
		`oops` + "\n" + `{"vlaue":1}` + "\n" + `[{"value":null,"topic":"x"},{"value":2,"position":"p2"}]` + "\n"})
	r := connecttest.Read(t, Source(), task, map[string]connect.Position{where: {Where: where, At: connect.Mark{7}, Note: "p1"}})
	got := shown(r.Next(5))
	r.Ack()
	got = append(got, shown(r.Next(2))...)
	if want := []string{`out 1 "p1"`, "bad", "bad", "x null null", "out null 2", `out null {"acked":"p2"}`}; !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// Goal: the crash of a source tells why, and its half line is no record.
// Method: a program that prints one line and a half.
func TestSourceCrashes(t *testing.T) {
	task := taskOf(t, Source(), connect.Config{"format": "lines", "settings.print": "a\nhal", "settings.then": "crash"})
	r := connecttest.Read(t, Source(), task, nil)
	got := r.Next(1)
	var err error
	for err == nil {
		var more []connect.Record
		more, err = r.Read(t.Context())
		got = append(got, more...)
	}
	if len(got) != 1 || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "out of luck") {
		t.Fatal(shown(got), err)
	}
}

func write(t *testing.T, c connect.Config, values ...string) (got []string, err error) {
	task, cluster := taskOf(t, Task(), c), &emitted{}
	task.Cluster = cluster
	s := Task().Sink(task)
	var records []connect.Record
	for _, v := range values {
		records = append(records, connect.Record{Topic: "in", Key: data.Text("k"), Value: data.Text(v)})
	}
	if err = s.Open(t.Context(), nil); err == nil {
		err = s.Write(t.Context(), records)
	}
	return shown(cluster.records), errors.Join(err, s.Close())
}

// Goal: answers are written, and a record that the program rejects, crashes at or garbles costs itself only.
// Method: a program that prints the value that it gets.
func TestTask(t *testing.T) {
	got, err := write(t, connect.Config{}, `{"value":1}`, "null", "crash", `{"error":"no"}`, "not JSON", `[{"value":2,"key":3}]`, "echo")
	var refused connect.Refused
	var indexes []int
	errors.As(err, &refused)
	for _, r := range refused {
		indexes = append(indexes, r.Index)
	}
	if !slices.Equal(indexes, []int{2, 3, 4}) || !slices.Equal(got, []string{`out "k" 1`, "out 3 2", `out "k" "echo"`}) {
		t.Fatal(got, indexes, err)
	}
}

// Goal: a line of a log among the responses gives no record the answer of another. Method: lines of JSON that are no answers,
// each before the answer to one record.
func TestStrayLine(t *testing.T) {
	for _, stray := range []string{`{"level":"info"}`, `{"error":"none","level":"info"}`, `12`} {
		got, err := write(t, connect.Config{}, `{"value":2}`, "after "+stray, `{"value":3}`)
		refused, _ := errors.AsType[connect.Refused](err)
		if len(refused) != 1 || refused[0].Index != 1 || !slices.Equal(got, []string{`out "k" 2`, `out "k" 3`}) {
			t.Errorf("%s: %q, %v", stray, got, err)
		}
	}
}

// Goal: a record that crashes the program does not hold up a task whose batch ends with it. Method: the record before it shows that
// the program works, and is answered once.
func TestCrashAtTheEndOfABatch(t *testing.T) {
	got, err := write(t, connect.Config{}, "echo", "crash")
	refused, _ := errors.AsType[connect.Refused](err)
	if len(refused) != 1 || refused[0].Index != 1 || !slices.Equal(got, []string{`out "k" "echo"`}) {
		t.Fatal(got, err)
	}
}

// Goal: a program that fails at every record, or hangs, rejects none: the fault may pass.
// Method: batches in which nothing succeeds after the first failure.
func TestProgramAtFault(t *testing.T) {
	for want, values := range map[string][]string{"exit status 1": {"crash", "crash", "crash", "crash", "null"}, "not answered": {"hang"}} {
		c := connect.Config{}
		if values[0] == "hang" {
			c["timeout.ms"] = "50"
		}
		if got, err := write(t, c, values...); got != nil || errors.As(err, new(connect.Refused)) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: %v, %v", values, got, err)
		}
	}
}

// Goal: any text reaches a program as one line, and comes back as it was.
// Method: seeded keys, values and topics of the characters that matter.
func TestTextStaysText(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), []string{"\n", "\r", `"`, `\`, "}", "\x00", "é", "\u2028", "a"}
	for range 2000 {
		text := "t"
		for range random.IntN(8) {
			text += parts[random.IntN(len(parts))]
		}
		line := appendRecord(nil, &connect.Record{Topic: text, Key: data.Text(text), Value: data.Text(text)}, "")
		back, err := parseLine(line)
		if err != nil || strings.Count(string(line), "\n") != 1 ||
			back[0].Topic != text || back[0].Key.Tree != text || back[0].Value.Tree != text {
			t.Fatalf("%q: %s, %v", text, line, err)
		}
	}
}

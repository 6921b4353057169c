//go:build node || integration

package api_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// The traces of a line with two words, and of one of these behind the repartition topic.
const (
	twoWords = "done: read 1>1 passed, check 1>1 passed, drop 1>1 passed, part 1>1 passed, split 1>2 passed, groupBy-7 2>2 passed, " +
		"n-repartition-sink 2>2 written"
	oneWord = "done: n-repartition-source 1>1 passed, count 1>1 stored, changes 1>1 passed, write 1>1 written"
)

// Goal: counts are exact, by operator and by topic, in reports and in metrics. Method: lines that take each way through filter,
// branch, flat-map, repartition and aggregation.
func TestCounts(t *testing.T) {
	t.Parallel()
	w := startTraced(t, cluster.Config{})
	w.addTopics(1, "lines", "loud", "counts")
	w.run(counting())
	for _, v := range []string{"a b c", "# no", "fire!", "why?", "a b", "", "#"} {
		w.write(lineRecord(v))
	}
	w.counts("w", "read 7>7, check 7>6, drop 6>4, part 4>4, shout 1>1, alarm 1>1, split 3>5, groupBy-7 5>5, n-repartition-sink 5>5, "+
		"n-repartition-source 5>5, count 5>5, changes 5>5, write 5>5; "+
		"lines 7, w-n-repartition 5, counts 5, loud 1, w-dead-letter 1, w-n-repartition 5")
	w.await("true", func() string {
		u := w.ListApps()[0].Usage
		return fmt.Sprint(u.CPUSeconds > 0 && u.MemoryBytes > 0 && u.DiskBytes > 0)
	})
	if in := w.report("w").Inputs; in[0].Internal || !in[1].Internal {
		t.Errorf("the inputs are %+v", in)
	}
	w.says("GET", "/metrics", `millstream_app_operator_in_records_total{app="w",operator="drop"} 6`,
		`millstream_app_operator_out_records_total{app="w",operator="drop"} 4`, `millstream_app_input_records_total{app="w",topic="lines"} 7`,
		`millstream_app_output_records_total{app="w",topic="loud"} 1`, `millstream_app_cpu_seconds_total{app="w"}`,
		`millstream_app_memory_bytes{app="w"}`, `millstream_app_disk_bytes{app="w"}`)
}

// Goal: a trace tells what became of a record, and where there is none the response says why. Method: one record of each fate,
// each written right after the switch.
func TestTraces(t *testing.T) {
	t.Parallel()
	w := startTraced(t, cluster.Config{})
	w.addTopics(1, "lines", "loud", "counts")
	w.run(counting())
	next := topology.NewBuilder("next")
	topology.From(next, textTopic("loud"), topology.Named("read")).ForEach(func(_, _ string) {}, topology.Named("listen"))
	w.run(next)
	early := w.write(lineRecord("# early"))
	w.await("true", func() string {
		return fmt.Sprint(strings.Contains(w.ask("GET", tracePath(early), nil), "switch tracing on before"))
	})
	w.says("GET", "/api/v1/topics/lines/trace", `"until_ms":0`, `"records":[]`)

	w.says("POST", "/api/v1/topics/lines/trace", `"applications":["next","w"]`, `"untold":[]`)
	words := w.follow(w.write(lineRecord("a b")), twoWords)
	if want := []string{"w-n-repartition/0@0", "w-n-repartition/0@1"}; !slices.Equal(words, want) {
		t.Fatalf("the words went to %v", words)
	}
	if out := w.follow(words[1], oneWord); !slices.Equal(out, []string{"counts/0@1"}) {
		t.Errorf("the second count went to %v", out)
	}
	w.follow(w.write(lineRecord("#")), "done: read 1>1 passed, check 1>1 passed, drop 1>0 filtered")
	dead := w.follow(w.write(lineRecord("?")), "done: read 1>1 passed, check 1>0 dead letter process error")
	if !slices.Equal(dead, []string{"w-dead-letter/0@0"}) {
		t.Errorf("the dead letter went to %v", dead)
	}
	loud := w.follow(w.write(lineRecord("!")),
		"done: read 1>1 passed, check 1>1 passed, drop 1>1 passed, part 1>1 passed, shout 1>1 passed, alarm 1>1 written")
	w.follow(loud[0], "done: read 1>1 passed, listen 1>0 consumed")
	w.says("GET", tracePath(early), `"state":"unknown"`, "while tracing was off")
	w.says("GET", tracePath(words[0]), `"stores":["n"]`, `"place":"trace_client_test.go:`)
	w.says("GET", "/api/v1/topics/lines/trace", `"records":[{"partition":0,"offset":4},{"partition":0,"offset":3},`)

	check(t, w.PauseApp(t.Context(), "w"))
	waiting := w.write(lineRecord("c d"))
	w.says("GET", tracePath(waiting), `"state":"pending"`, "is paused")
	check(t, w.ResumeApp(t.Context(), "w"))
	w.follow(waiting, twoWords)

	w.says("GET", tracePath("counts/0@0"), `200 {"applications":[]}`)
	w.says("GET", tracePath("lines/0@99"), "OFFSET_OUT_OF_RANGE")
	w.says("GET", tracePath("lines/1@0"), "404 ", "has no partition 1")
	w.says("GET", tracePath("lines/0@-1"), "400 ", "non-negative integers")
	w.says("POST", "/api/v1/topics/none/trace", "404 ")
	w.says("GET", "/api/v1/apps/none/graph", "404 ")
}

// Goal: a late record is told as late, and the results that a record's time sets free are not told as its own. Method: three records
// for windows with final results.
func TestTracesOfWindows(t *testing.T) {
	t.Parallel()
	w := startTraced(t, cluster.Config{})
	w.addTopics(1, "lines", "counts")
	b, named := topology.NewBuilder("w"), topology.Named
	topology.CountWindowed(topology.From(b, textTopic("lines"), named("read")).GroupByKey(), topology.Tumbling(time.Minute),
		topology.WindowKV("n", serde.String, serde.Int64), topology.EmitFinal(), named("count")).ToStream(named("changes")).
		To(topology.Topic[topology.Windowed[string], int64]{Name: "counts"}, named("write"))
	w.run(b)
	w.says("POST", "/api/v1/topics/lines/trace", "200 ")
	then := time.Now().Add(-time.Hour).UnixMilli()
	w.follow(w.write(lineRecord("a").Timed(then)), "done: read 1>1 passed, count 1>0 stored")
	w.follow(w.write(lineRecord("a").Timed(then+600_000)),
		"done: read 1>1 passed, count 1>0 stored, then count 0>1 passed, then changes 1>1 passed, then write 1>1 written")
	w.follow(w.write(lineRecord("a").Timed(then)), "done: read 1>1 passed, count 1>0 late")
	w.follow(w.write(client.Record{Topic: "lines", Value: []byte("a")}.Timed(then)), "done: read 1>1 passed, count 1>0 skipped null key")
}

// Goal: counts and traces go on behind a call that ends later. Method: the call waits for the test.
func TestAsync(t *testing.T) {
	t.Parallel()
	w := startTraced(t, cluster.Config{})
	w.addTopics(1, "lines", "loud")
	b, named, answer := topology.NewBuilder("w"), topology.Named, make(chan string, 1)
	topology.Async(topology.From(b, textTopic("lines"), named("read")), "slow", 1,
		func(ctx context.Context, _ topology.Record[string, string]) (string, error) {
			select {
			case v := <-answer:
				return v, nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}, named("call"), topology.CallTimeout(limit)).To(textTopic("loud"), named("write"))
	w.run(b)
	w.says("POST", "/api/v1/topics/lines/trace", "200 ")
	at := w.write(lineRecord("a"))
	w.follow(at, "pending: read 1>1 passed, call 1>0 waiting")
	w.counts("w", "read 1>1, call 1>0, write 0>0; lines 1, loud 0")
	answer <- "A"
	if out := w.follow(at, "done: read 1>1 passed, call 1>1 passed, write 1>1 written"); !slices.Equal(out, []string{"loud/0@0"}) {
		t.Errorf("the result went to %v", out)
	}
	w.counts("w", "read 1>1, call 1>1, write 1>1; lines 1, loud 1")
}

// Goal: a query of SQL is counted and traced as any application. Method: a filter, and three rows of which it keeps two.
func TestSQL(t *testing.T) {
	t.Parallel()
	w := startTraced(t, cluster.Config{SQL: &statements.Config{}})
	_, err := w.SQL().Execute(t.Context(), statements.Request{Text: `
		CREATE STREAM lines (n INT) WITH (KAFKA_TOPIC='lines', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM big WITH (KAFKA_TOPIC='big') AS SELECT n * 2 AS m FROM lines WHERE n > 1 EMIT CHANGES;`})
	check(t, err)
	w.await("1", func() string { return fmt.Sprint(len(w.AppReports())) })
	w.says("POST", "/api/v1/topics/lines/trace", "200 ")
	var at []string
	for n := range 3 {
		at = append(at, w.write(client.Record{Topic: "lines", Value: fmt.Appendf(nil, `{"N":%d}`, n+1)}))
	}
	w.await("[big/0@1]", func() string {
		_, out := w.traceOf(at[2])
		return fmt.Sprint(out)
	})
	if words, _ := w.traceOf(at[0]); !strings.HasSuffix(words, "1>0 filtered") {
		t.Errorf("the first row: %s", words)
	}
	r := w.AppReports()[0]
	filters := slices.DeleteFunc(slices.Clone(r.Operators), func(o app.Operator) bool { return o.In == o.Out })
	if len(filters) != 1 || filters[0].In != 3 || filters[0].Out != 2 || r.Inputs[0].Records != 3 || r.Outputs[0].Records != 2 {
		t.Errorf("counted: %+v", r)
	}
}

// Goal: graph, counts and traces are those of the whole cluster, also at a node that runs nothing. Method: two nodes share the
// tasks, and the third is asked.
func TestTracesInACluster(t *testing.T) {
	t.Parallel()
	one := startTraced(t, cluster.Config{Link: "127.0.0.1:0"})
	joining := cluster.Config{Link: "127.0.0.1:0", Join: []string{one.LinkAddr().String()}}
	two, w := startTraced(t, joining), startTraced(t, joining)
	w.addTopics(2, "lines", "loud", "counts")
	one.run(counting())
	two.run(counting())
	w.await("map[1:2 2:2]", func() string {
		var all []app.Report
		w.ask("GET", "/apps", &all)
		tasks := map[record.MemberID]int{}
		for _, r := range all {
			for _, t := range r.Tasks {
				if t.State == app.TaskRunning && t.MovesTo == 0 {
					tasks[t.Member]++
				}
			}
		}
		return fmt.Sprint(tasks)
	})
	w.says("GET", "/api/v1/apps/w/graph", `{"from":"part","to":"shout"}`, `{"from":"part","to":"split"}`,
		`{"from":"n-repartition-sink","to":"n-repartition-source","topic":"w-n-repartition"}`,
		`{"name":"count","kind":"count","subtopology":1,"place":"trace_client_test.go:`, `"topics":[],"stores":["n"]}`,
		`"topics":["lines"],"stores":[]}`)
	w.says("POST", "/api/v1/topics/lines/trace", `"untold":[]`)
	for p, text := range []string{"a b", "c d"} {
		r := lineRecord(text)
		r.Partition = record.Partition(p)
		for _, word := range w.follow(w.write(r), twoWords) {
			if out := w.follow(word, oneWord); len(out) != 1 {
				t.Errorf("%s went to %v", word, out)
			}
		}
	}
	w.counts("w", "read 2>2, check 2>2, drop 2>2, part 2>2, shout 0>0, alarm 0>0, split 2>4, groupBy-7 4>4, n-repartition-sink 4>4, "+
		"n-repartition-source 4>4, count 4>4, changes 4>4, write 4>4; lines 2, w-n-repartition 4, counts 4, loud 0, w-n-repartition 4")
}

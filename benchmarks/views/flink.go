package main

import (
	"bufio"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed flink/Queries.java
var flinkProgram []byte

// flink is the JVM that runs flink/Queries.java.
type flink struct {
	*bench
	pid, jobs int
	input     io.Writer
	output    *bufio.Scanner
}

func (b *bench) runFlink() {
	queries := slices.DeleteFunc(slices.Clone(nexmarkQueries), func(q nexmarkQuery) bool {
		return q.flink == notInFlink || !b.selected.MatchString("flink/"+q.name)
	})
	if _, err := os.Stat(b.flink); err != nil || len(queries) == 0 {
		b.out.Note("left out: Flink, which is not selected or not installed")
		return
	}
	b.restartNode()
	f, stop := b.startFlink()
	defer stop()
	f.declare("side_input", "id BIGINT, label VARCHAR")
	for name, columns := range nexmarkStreams {
		f.declare(name, columns+timeColumns)
	}
	f.run(nexmarkQueries[0])
	f.run(nexmarkQueries[4])
	for n := range b.Repetitions {
		for _, q := range queries {
			b.out.Add("flink/"+q.name, n, f.run(q))
		}
	}
}

func (b *bench) startFlink() (_ *flink, stop func()) {
	program := filepath.Join(b.dir, "Queries.java")
	b.check(os.WriteFile(program, flinkProgram, 0o600))
	java := exec.Command("java", "-Xmx2g", "-XX:+UseParallelGC", "-cp", filepath.Join(b.flink, "*"), program, b.node.Kafka, b.dir)
	java.Stderr = os.Stderr
	input, err1 := java.StdinPipe()
	output, err2 := java.StdoutPipe()
	b.check(errors.Join(err1, err2, java.Start()))
	return &flink{bench: b, pid: java.Process.Pid, input: input, output: bufio.NewScanner(output)},
		func() { _, _ = java.Process.Kill(), java.Wait() }
}

func (f *flink) declare(topic, columns string) {
	_, err := fmt.Fprintf(f.input, "CREATE TABLE %s (%s) WITH ('connector' = 'kafka', 'topic' = '%[1]s', 'format' = 'json', "+
		"'properties.bootstrap.servers' = '%[3]s', 'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset')\n",
		topic, strings.ReplaceAll(columns, "VARCHAR", "STRING"), f.node.Kafka)
	f.check(err)
}

func (f *flink) expect(line string) error {
	for f.output.Scan() {
		if f.output.Text() == line {
			return nil
		}
	}
	return errors.New("the JVM has ended")
}

func (f *flink) run(q nexmarkQuery) map[string]float64 {
	f.jobs++
	topic := fmt.Sprint("flink_", f.jobs)
	f.exec("CREATE STREAM " + topic + " (unused INT) WITH (PARTITIONS = 2)")
	_, err := fmt.Fprintf(f.input, "%s\t%s\t%s\n", topic, q.key, q.forFlink())
	f.check(errors.Join(err, f.expect("running")))
	before, finished := f.cpu(f.pid, f.node.Pid()), make(chan error, 1)
	go func() { finished <- f.expect("finished") }()
	peak := f.peakMegabytes(f.pid, q.name, func() bool { return len(finished) > 0 })
	f.check(<-finished)
	figures := map[string]float64{"events_per_cpu_s": perCPUSecond(f.events, f.cpu(f.pid, f.node.Pid())-before), "memory_mb": peak}
	figures["rows"] = f.rowsOf(topic)
	f.exec("DROP STREAM " + topic + " DELETE TOPIC")
	return figures
}

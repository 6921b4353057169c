package main

import (
	"bufio"
	"context"
	_ "embed" // the launcher
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

//go:embed PerfTest.java
var perfLauncher []byte

const perfTopic = "perf-test"

func perfJars() (string, error) { return kafkaserver.Jars("tools", "4.4.0") }

// noPerfTool says why kafka-producer-perf-test cannot be run; it is empty where it can.
func noPerfTool() string {
	if _, err := perfJars(); err != nil {
		return err.Error()
	}
	return ""
}

// perfTool runs kafka-producer-perf-test repeatedly in one JVM. In a new JVM a run of seconds would measure the JIT compiler.
type perfTool struct {
	settings settings
	pid      int // 0 while it does not run
	in       io.Writer
	out      *os.File
	lines    *bufio.Scanner
	end      func()
	digests  map[string]uint64 // by the command that gave them
}

func (p *perfTool) start() error {
	jars, err := perfJars()
	if err != nil {
		return err
	}
	source := filepath.Join(p.settings.Dir, "PerfTest.java")
	if err := os.WriteFile(source, perfLauncher, 0o600); err != nil {
		return err
	}
	java := exec.Command("java", slices.Concat(kafkaserver.ScriptJVM, []string{
		"-Xmx512m", "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars, source,
	})...)
	out, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }() // the child has its own
	java.Stdout, java.Stderr = w, w
	if p.in, err = java.StdinPipe(); err == nil {
		p.end, err = p.settings.children.begin(func() (func(), error) {
			return func() { _, _, _ = java.Process.Kill(), java.Wait(), out.Close() }, java.Start()
		})
	}
	if err != nil {
		return errors.Join(err, out.Close())
	}
	p.pid, p.out, p.lines, p.digests = java.Process.Pid, out, bufio.NewScanner(out), map[string]uint64{}
	return nil
}

// ask runs a command of PerfTest.java, and returns the last line that it printed. A JVM that fails is ended.
func (p *perfTool) ask(command string) (last string, err error) {
	_, err = fmt.Fprintln(p.in, command)
	if err = errors.Join(err, p.out.SetReadDeadline(time.Now().Add(5*time.Minute))); err == nil {
		var said []string
		for p.lines.Scan() {
			if p.lines.Text() == "done" {
				return last, nil
			}
			last = p.lines.Text()
			if len(said) < 20 {
				said = append(said, last)
			}
		}
		err = errors.Join(fmt.Errorf("it did not finish, and printed %q", said), p.lines.Err())
	}
	p.end()
	p.pid = 0
	return "", fmt.Errorf("kafka-producer-perf-test %s: %w", command, err)
}

// send runs the tool once with its defaults, and returns the rate that it reports.
func (p *perfTool) send(brokers []string, records int64, valueBytes int) (perSecond float64, err error) {
	summary, err := p.ask(fmt.Sprintf("--bootstrap-server %s --topic %s --num-records %d --record-size %d --throughput -1",
		strings.Join(brokers, ","), perfTopic, records, valueBytes))
	if err != nil {
		return 0, err
	}
	var sent int64
	if _, err := fmt.Sscanf(summary, "%d records sent, %f records/sec", &sent, &perSecond); err != nil || sent != records {
		return 0, fmt.Errorf("kafka-producer-perf-test was to send %d records, and ended with %q", records, summary)
	}
	return perSecond, nil
}

// digest is the sum of the checksums of the values that one run sends.
func (p *perfTool) digest(records int64, valueBytes int) (uint64, error) {
	command := fmt.Sprint("digest ", records, " ", valueBytes)
	if sum, ok := p.digests[command]; ok {
		return sum, nil
	}
	line, err := p.ask(command)
	if err != nil {
		return 0, err
	}
	sum, err := strconv.ParseUint(line, 10, 64)
	if err == nil {
		p.digests[command] = sum
	}
	return sum, err
}

// produce makes the tool write l.Records records after a shorter run that is not measured, and reads all of them back.
func (p *perfTool) produce(ctx context.Context, s drive.Server, l drive.Load) (map[string]float64, error) {
	door, runs := s.Door.(spreadDoor), []int64{max(l.Records/8, 1)}
	if p.pid == 0 {
		if err := p.start(); err != nil {
			return nil, err
		}
		runs = append(runs, l.Records, runs[0]) // the JVM compiles the tool
	}
	if err := door.Create(ctx, l.Partitions, perfTopic); err != nil {
		return nil, fmt.Errorf("create the topic: %w", err)
	}
	for _, records := range runs {
		if _, err := p.send(door.brokers, records, l.ValueBytes); err != nil {
			return nil, err
		}
	}
	before, err := measure.CPU(p.pid)
	if err != nil {
		return nil, err
	}
	figures, err := drive.Outside(s, l, func() (*load.Written, error) {
		rate, err := p.send(door.brokers, l.Records, l.ValueBytes)
		return &load.Written{Records: l.Records, Took: time.Duration(float64(l.Records) / rate * float64(time.Second))}, err
	})
	if err != nil {
		return nil, err
	}
	after, err := measure.CPU(p.pid)
	if err != nil {
		return nil, err
	}
	figures["client_cpu_s_per_m"] = (after - before).Seconds() / float64(l.Records) * 1e6
	return figures, p.readBack(ctx, door, l, append(runs, l.Records))
}

// readBack compares the topic with what the runs have sent. The tool's values have no sequence, so their order is not checked.
func (p *perfTool) readBack(ctx context.Context, door spreadDoor, l drive.Load, runs []int64) error {
	var sent, read int64
	var want, got uint64
	for _, records := range runs {
		sum, err := p.digest(records, l.ValueBytes)
		if err != nil {
			return err
		}
		sent, want = sent+records, want+sum
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	held, err := load.Kafka{Brokers: door.brokers}.Length(ctx, perfTopic)
	if err != nil {
		return err
	}
	held -= int64(l.Partitions)
	if held != sent { // Create has written one record to each
		return &drive.Invalid{Err: fmt.Errorf("%d records were acknowledged, and the topic has %d", sent, held)}
	}
	r, err := door.reader(perfTopic)
	if err != nil {
		return err
	}
	defer r.Close()
	for read < sent && err == nil {
		err = r.Read(ctx, func(value []byte) error {
			read, got = read+1, got+uint64(crc32.ChecksumIEEE(value))
			return nil
		})
	}
	switch {
	case err != nil:
		return &drive.Invalid{Err: fmt.Errorf("after %d of %d records: %w", read, sent, err)}
	case got != want:
		return &drive.Invalid{Err: fmt.Errorf("the checksums of %d records add up to %d, those of the sent ones to %d", read, got, want)}
	}
	return nil
}

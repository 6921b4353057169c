package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// The subjects.
const (
	onKafka        = "Kafka/job"
	onKafkaExact   = "Kafka/job, exactly once"
	streams        = "Kafka/Kafka Streams"
	streamsNoCache = "Kafka/Kafka Streams, every update"
	streamsExact   = "Kafka/Kafka Streams, exactly once"
	onServer       = "Millstream/job"
	inNode         = "Millstream/inside the member"
)

const (
	module   = "github.com/millstream-io/millstream/"
	allParts = "kafka,millstream"
)

// settings are the sizes of a run.
type settings struct {
	measure.Settings
	lines int // of a round
	words int // distinct words
	warm  int // warm-up rounds, which are not reported
	parts string

	dir string // of this run
	job string // the built program
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.lines, "lines", 200_000, "lines of eight words in a round")
	flag.IntVar(&c.words, "words", 10_000, "different words")
	flag.IntVar(&c.warm, "warm", 4, "rounds before those that are measured")
	flag.StringVar(&c.parts, "parts", allParts, "which parts run")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) (err error) {
	parts := strings.Split(c.parts, ",")
	for _, name := range parts {
		if !slices.Contains(strings.Split(allParts, ","), name) {
			return fmt.Errorf("-parts: %q is none of %s", name, allParts)
		}
	}
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.lines, c.words, c.warm = 2000, 50, 0
	}
	if c.dir, err = os.MkdirTemp(c.Dir, "jobs-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.dir)) }()
	if c.job, err = harness.Build(c.dir, module+"benchmarks/jobs/job"); err != nil {
		return err
	}
	out := measure.NewResults(w, fmt.Sprintf("word count as a job, %d lines a round, %d rounds to warm up", c.lines, c.warm), c.Dir)
	if slices.Contains(parts, "kafka") {
		if err := c.onKafka(out); err != nil {
			return err
		}
	}
	if slices.Contains(parts, "millstream") {
		if err := errors.Join(c.onServer(out), c.inNode(out)); err != nil {
			return err
		}
	}
	out.Table()
	for _, pair := range [][2]string{{onKafka, streams}, {onKafka, streamsNoCache}, {onKafkaExact, streamsExact}} {
		out.Ratio("lines_per_cpu_s", pair[0], pair[1], "≥ 3")
		out.Ratio("resident_mb", pair[0], pair[1], "≤ 0.2")
		out.Ratio("lines_per_s", pair[0], pair[1], "")
	}
	out.Ratio("lines_per_s", onServer, inNode, "≥ 0.6")
	return nil
}

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/jobs/rounds"
	"github.com/millstream-io/millstream/benchmarks/measure"
)

// settings say how long each trial lasts.
type settings struct {
	measure.Settings
	warmUp     time.Duration
	seconds    time.Duration // measured
	paced      time.Duration // measured end to end
	records    int64         // of the trials that have a number of records
	rate       float64       // of the trials end to end, records a second
	warmRounds int           // of Kafka's warm-up
	set        string
	only       *regexp.Regexp
	out        string
	binary     string // of Millstream's nodes
	baseline   string // another binary, which takes turns with it
	profiles   string // the directory for CPU profiles

	profileAs string // how the paths of this turn's profiles begin

	self     string // this program, which is also the servers
	children *children
	apache   *apache
	perfTool *perfTool
	counting map[string]*rounds.Job // the subjects of the word count that are at work
}

func main() {
	if len(os.Args) > 1 && roles[os.Args[1]] != nil {
		if err := roles[os.Args[1]](os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, os.Args[1]+":", err)
			os.Exit(1)
		}
		return
	}
	var c settings
	only := ""
	c.Register(flag.CommandLine)
	flag.StringVar(&c.set, "set", allSet, "all; kafka: the table beside Apache Kafka, in shorter trials; replicated: three nodes of each")
	flag.DurationVar(&c.seconds, "for", 0, "how long each trial is measured (default 5s; 2s in the sets kafka and replicated)")
	flag.Int64Var(&c.records, "records", 0, "records of the trials that have a number of them (default 1000000; kafka 500000; replicated 200000)")
	flag.IntVar(&c.warmRounds, "warm", 1, "run Kafka's warm-up `N` times")
	flag.StringVar(&only, "only", "", "only the trials and servers, TRIAL/DURABILITY/SERVER, that match `REGEXP`")
	flag.StringVar(&c.out, "out", "", "write the output to `FILE` too")
	flag.StringVar(&c.binary, "binary", "", "run Millstream's nodes from the binary at `PATH` (default: the code that this program has)")
	flag.StringVar(&c.baseline, "baseline", "", "in the set replicated, also measure three nodes of the binary at `PATH`")
	flag.StringVar(&c.profiles, "cpuprofile", "", "in the set replicated, write a CPU profile of each node and turn into `DIR`")
	measure.Main(func(out io.Writer) (err error) {
		if c.only, err = regexp.Compile(only); err != nil {
			return err
		}
		if c.self, err = os.Executable(); err != nil {
			return err
		}
		if c.out != "" {
			f, err := os.Create(c.out)
			if err != nil {
				return err
			}
			defer f.Close()
			out = io.MultiWriter(out, f)
		}
		return run(c, out)
	})
}

// The sets of trials and subjects.
const (
	allSet        = "all"
	kafkaSet      = "kafka"
	replicatedSet = "replicated"
)

// sized fills in how long the trials are, as far as the command line does not say.
func (c settings) sized() (settings, error) {
	c.rate, c.binary = 5000, cmp.Or(c.binary, c.self)
	switch c.set {
	case allSet:
		c.warmUp, c.seconds, c.records = time.Second, cmp.Or(c.seconds, 5*time.Second), cmp.Or(c.records, 1_000_000)
		c.paced = c.seconds
	case kafkaSet:
		c.warmUp, c.seconds, c.records = time.Second/2, cmp.Or(c.seconds, 2*time.Second), cmp.Or(c.records, 500_000)
		c.paced = 2 * c.seconds // the slowest hundredth needs more records than a rate
	case replicatedSet:
		c.warmUp, c.seconds, c.records = time.Second/2, cmp.Or(c.seconds, 2*time.Second), cmp.Or(c.records, 200_000)
		c.paced, c.rate = 2*c.seconds, 2000
	default:
		return c, fmt.Errorf("-set: %q is none of %s, %s and %s", c.set, allSet, kafkaSet, replicatedSet)
	}
	if (c.profiles != "" || c.baseline != "") && c.set != replicatedSet {
		return c, fmt.Errorf("-cpuprofile and -baseline work only with -set %s", replicatedSet)
	}
	if c.Quick {
		c.warmUp, c.seconds, c.paced, c.records, c.rate = 50*time.Millisecond, 200*time.Millisecond, 200*time.Millisecond, 2000, 500
	}
	return c, nil
}

func run(c settings, w io.Writer) error {
	c, err := c.sized()
	if err != nil {
		return err
	}
	if c.profiles != "" {
		if err := os.MkdirAll(c.profiles, 0o750); err != nil {
			return fmt.Errorf("-cpuprofile: %w", err)
		}
	}
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	c.children = &children{}
	defer c.children.endOnSignal()()
	defer c.children.endAll()
	if c.Dir, _, err = c.children.directory(c.Dir); err != nil {
		return err
	}
	c.counting = map[string]*rounds.Job{}
	c.apache, c.perfTool = &apache{settings: c}, &perfTool{settings: c}
	out := measure.NewResults(w, "Millstream beside its peers", c.Dir)
	out.Note("set %s, n = %d: %s of warm-up and %s measured, end to end %s; %d stored records", c.set, c.Repetitions,
		c.warmUp, c.seconds, c.paced, c.records)
	for _, s := range slices.Concat(c.servers(), c.threes()) {
		out.Note("%s: %s, %s", s.name, s.what, s.skipped())
	}
	c.noteConditions(out)
	for _, t := range c.trials() {
		c.inTurns(out, t)
	}
	out.Table()
	return c.conclude(out)
}

// noteConditions tells what is left out, and the options that change the figures.
func (c settings) noteConditions(out *measure.Results) {
	if c.binary != c.self {
		out.Note("Millstream's nodes are %s", c.binary)
	}
	if c.warmRounds != 1 && !c.Quick {
		out.Note("Kafka's warm-up runs %d times", c.warmRounds)
	}
	if c.profiles != "" {
		out.Note("Millstream's nodes are profiled, which costs them CPU")
	}
	if c.set == replicatedSet {
		if why := noPerfTool(); why != "" {
			out.Note("kafka-producer-perf-test: left out: %s", why)
		}
		return
	}
	if why := noStreams(); why != "" {
		out.Note("%s: left out: %s", kafkaStreams, why)
	}
	out.Note("jetstream fast-batch: left out, nats.go %s has no client for it", natsVersion)
}

// inTurns does all repetitions of a trial, in each of them every subject, and another one first.
func (c settings) inTurns(out *measure.Results, t trial) {
	subjects, begin := t.subjects(c), time.Now()
	if len(subjects) == 0 {
		return
	}
	if i := slices.IndexFunc(subjects, peer.isApache); i >= 0 && t.other == nil && !c.Quick {
		warm := t
		warm.load.Reads = 10
		if _, err := warm.do(c, subjects[i]); err != nil { // the JVM compiles what this load needs
			out.Note("%s, to warm up: %v", t.subject(subjects[i]), err)
		}
	}
	for n := range c.Repetitions {
		for i := range subjects {
			c.repeat(out, t, subjects[(i+n)%len(subjects)], n)
		}
	}
	out.Note("%s took %s", t.name, time.Since(begin).Round(time.Second))
}

// repeat does one trial with one server once. What goes wrong is noted, and does not end the others.
func (c settings) repeat(out *measure.Results, t trial, s peer, n int) {
	name := t.subject(s)
	if !c.Quick { // nobody pays for what the one before has left, in this process or in the file system
		runtime.GC()
		if err := measure.SyncAll(c.Dir); err != nil {
			out.Note("before %s: %v", name, err)
		}
	}
	if c.profiles != "" {
		c.profileAs = filepath.Join(c.profiles, fmt.Sprintf("%s-turn%d", strings.ReplaceAll(t.name, "/", "-"), n))
	}
	var figures map[string]float64
	var err error
	if c.set == replicatedSet && !s.isApache() {
		figures, err = c.apache.idle(func() (map[string]float64, error) { return t.do(c, s) })
	} else {
		figures, err = t.do(c, s)
	}
	var invalid *drive.Invalid
	switch {
	case errors.As(err, &invalid):
		if figures == nil {
			figures = map[string]float64{}
		}
		figures[invalidFigure] = 1
		out.Note("%s: %v", name, invalid)
	case err != nil:
		figures = map[string]float64{failedFigure: 1}
		out.Note("%s: FAILED: %v", name, err)
	}
	out.Add(name, n, figures)
}

// What is noted in the place of a figure.
const (
	invalidFigure = "INVALID"
	failedFigure  = "FAILED"
)

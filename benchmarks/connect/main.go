package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// The subjects, and the directions in which each is measured.
const (
	ours       = "millstream"
	worker     = "apache worker"
	withBroker = "apache worker and broker"

	inward  = "file to topic"
	outward = "topic to file"
)

// lineBytes is the size of a line including its newline.
const lineBytes = 100

type settings struct {
	measure.Settings
	records int

	binary string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.records, "records", 3_000_000, "lines of the file")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.records = 5000
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	files := filepath.Join(dir, "files")
	if err := os.Mkdir(files, 0o755); err != nil {
		return err
	}
	if err := writeLines(filepath.Join(files, inputName), c.records); err != nil {
		return err
	}
	out := measure.NewResults(w, "a file to a topic and back, compared with Apache Kafka Connect", c.Dir)
	starts := []func(dir, files string) (*system, error){c.startOurs, startApache}
	for n := range c.Repetitions {
		for _, start := range starts {
			s, err := start(dir, files)
			if errors.Is(err, kafkaserver.ErrMissing) {
				out.Note("left out: %v", err)
				starts = starts[:1]
				continue
			}
			if err == nil {
				err = s.repetition(out, n, c.records)
			}
			if err != nil {
				return err
			}
		}
	}
	out.Table()
	compare(out)
	return nil
}

func compare(out *measure.Results) {
	for _, way := range []string{inward, outward} {
		for _, other := range []string{withBroker, worker} {
			out.Ratio("records_per_cpu_s", way+"/"+ours, way+"/"+other, "≥ 5")
			out.Ratio("resident_mb", way+"/"+ours, way+"/"+other, "≤ 0.1")
			out.Ratio("anon_mb", way+"/"+ours, way+"/"+other, "")
		}
		out.Ratio("records_per_s", way+"/"+ours, way+"/"+withBroker, "")
	}
}

// writeLines writes numbered lines of random letters.
func writeLines(path string, n int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w, random := bufio.NewWriter(f), rand.New(rand.NewPCG(1, 1))
	var line []byte
	for i := range n {
		for line = fmt.Appendf(line[:0], "%d ", i); len(line) < lineBytes-1; {
			line = append(line, byte('a'+random.IntN(26)))
		}
		_, _ = w.Write(append(line, '\n')) // Flush returns the error
	}
	return errors.Join(w.Flush(), f.Close())
}

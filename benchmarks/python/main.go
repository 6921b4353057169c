package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// The subjects. A worker is always exactly-once.
const (
	worker          = "worker"
	quixExactlyOnce = "quixstreams exactly-once"
	quixAtLeastOnce = "quixstreams at-least-once"
)

type settings struct {
	measure.Settings
	cards, perCard int
	root           string // of the checkout
	binary         string
}

func main() {
	c := settings{root: "."}
	c.Register(flag.CommandLine)
	flag.IntVar(&c.cards, "cards", 10_000, "keys")
	flag.IntVar(&c.perCard, "per-card", 100, "payments for each card, a multiple of 5")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func interpreter(environment string) string {
	return filepath.Join(os.Getenv("CI_TOOLS"), "python", environment, "bin", "python")
}

func installed() error {
	for _, environment := range []string{"newest", "quixstreams"} {
		if _, err := os.Stat(interpreter(environment)); err != nil {
			return fmt.Errorf("the Python environment is not in $CI_TOOLS; `.ci/install python/%s` puts it there", environment)
		}
	}
	return nil
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.cards, c.perCard = 100, commits
	}
	if c.cards < 1 || c.perCard < 1 || c.perCard%commits != 0 {
		return errors.New("-cards must be positive, and -per-card a multiple of 5")
	}
	if c.root, err = filepath.Abs(c.root); err != nil {
		return err
	}
	if err := installed(); err != nil {
		return err
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, fmt.Sprintf("Python with state: %d payments of %d cards", c.cards*c.perCard, c.cards), c.Dir)
	for n := range c.Repetitions {
		if err := c.repetition(out, n, filepath.Join(dir, fmt.Sprint(n))); err != nil {
			return err
		}
	}
	out.Table()
	for _, every := range []int{1, c.perCard} {
		out.Ratio("messages_per_s", label(worker, every), label(quixExactlyOnce, every), "at least 2")
		out.Ratio("messages_per_s", label(worker, every), label(quixAtLeastOnce, every), "")
		out.Ratio("messages_per_cpu_s", label(worker, every), label(quixExactlyOnce, every), "")
	}
	return nil
}

func label(subject string, every int) string { return fmt.Sprintf("%s/emits 1 in %d", subject, every) }

func (c settings) repetition(out *measure.Results, n int, dir string) error {
	node, err := harness.Start(harness.NodeCommand(c.binary, filepath.Join(dir, "data")))
	if err != nil {
		return err
	}
	defer node.Kill()
	if err := c.producePayments(node.Kafka); err != nil {
		return err
	}
	for _, every := range []int{1, c.perCard} {
		for i, subject := range []string{quixExactlyOnce, quixAtLeastOnce, worker} {
			t := trial{settings: c, node: node, dir: dir, subject: subject, every: every, name: fmt.Sprintf("totals-%d-%d", every, i)}
			figures, err := t.run()
			if err != nil {
				return fmt.Errorf("%s: %w", label(subject, every), err)
			}
			out.Add(label(subject, every), n, figures)
		}
	}
	return nil
}

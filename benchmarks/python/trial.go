package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	partitions = 4
	commits    = 5 // of Quix Streams in a trial: at the default size, close to its default interval of 5 s
	patience   = 5 * time.Minute
)

// producePayments writes the input. A card's nth payment is n cents, so its totals show any loss, duplicate or change of order.
func (c settings) producePayments(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("payments"))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, "payments"); err != nil {
		return err
	}
	rng, produced := rand.New(rand.NewPCG(1, 2)), kgo.AbortingFirstErrPromise(client)
	for n := range c.perCard {
		for _, card := range rng.Perm(c.cards) {
			value := fmt.Sprintf(`{"cents":%d,"merchant":"merchant-%d","country":"NZ"}`, n+1, rng.IntN(100_000))
			client.Produce(ctx, kgo.KeyStringRecord(strconv.Itoa(card), value), produced.Promise())
		}
	}
	return produced.Err()
}

// trial is one subject's pass over the payments.
type trial struct {
	settings
	node    *harness.Process
	dir     string
	subject string
	every   int    // payments of a card for each result
	name    string // of the application and its output topic
}

func (t trial) command() *exec.Cmd {
	scripts, every := filepath.Join(t.root, "benchmarks", "python"), strconv.Itoa(t.every)
	cmd := exec.Command(interpreter("newest"), filepath.Join(scripts, "worker.py"), t.node.GRPC, t.name, every)
	if guarantee, ok := strings.CutPrefix(t.subject, "quixstreams "); ok {
		cmd = exec.Command(interpreter("quixstreams"), filepath.Join(scripts, "quix.py"), t.node.Kafka, t.name, every,
			strconv.Itoa(t.cards*t.perCard/commits), guarantee)
	}
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(t.root, "cluster", "client", "python", "src"))
	cmd.Dir, cmd.Stderr = t.dir, os.Stderr
	return cmd
}

func (t trial) run() (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(t.node.Kafka), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, nil, t.name); err != nil {
		return nil, err
	}
	client.AddConsumeTopics(t.name)
	cmd := t.command()
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
	defer func() { cancel(); _ = cmd.Wait() }() // its error is the kill
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("wait for its start: %w", err)
	}

	before, err1 := t.sample(cmd.Process.Pid)
	err2 := t.checkTotals(ctx, client)
	after, err3 := t.sample(cmd.Process.Pid)
	memory, err4 := measure.ResidentMemory(cmd.Process.Pid)
	messages, python, node := float64(t.cards*t.perCard), after.python-before.python, after.node-before.node
	return map[string]float64{
		"messages_per_s":     messages / after.at.Sub(before.at).Seconds(),
		"messages_per_cpu_s": messages / max(python+node, time.Millisecond).Seconds(),
		"python_cpu_us":      float64(python.Microseconds()) / messages,
		"node_cpu_us":        float64(node.Microseconds()) / messages,
		"python_resident_mb": float64(memory) / 1e6,
	}, errors.Join(err1, err2, err3, err4)
}

// sample is the CPU time of both processes at one moment.
type sample struct {
	at           time.Time
	python, node time.Duration
}

func (t trial) sample(pid int) (sample, error) {
	python, err1 := measure.CPU(pid)
	node, err2 := measure.CPU(t.node.Pid())
	return sample{time.Now(), python, node}, errors.Join(err1, err2)
}

// checkTotals waits for all results, and compares each with the sum of the card's payments so far.
func (t trial) checkTotals(ctx context.Context, client *kgo.Client) error {
	var want [][]byte
	for n := t.every; n <= t.perCard; n += t.every {
		want = append(want, fmt.Appendf(nil, `{"count":%d,"cents":%d}`, n, n*(n+1)/2))
	}
	seen := make([]int, t.cards)
	for missing := t.cards * len(want); missing > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d results are missing: %w", missing, err)
		}
		for r := range fetches.RecordsAll() {
			card, err := strconv.Atoi(string(r.Key))
			if err != nil || seen[card] == len(want) || !bytes.Equal(r.Value, want[seen[card]]) {
				return fmt.Errorf("INVALID: card %s has the result %s", r.Key, r.Value)
			}
			seen[card]++
			missing--
		}
	}
	return nil
}

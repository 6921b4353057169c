package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
)

// partitions of either topic, and so the number of tasks.
const partitions = 4

var (
	worker = flag.String("worker", "", "be the worker with this `name`, until the standard input ends")
	kill   = flag.Bool("kill", false, "kill the second worker instead of stopping it")
)

func main() { venue.Main("converter", run) }

func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	topo, err := Converter(*worker)
	if err != nil {
		return err
	}
	if *worker != "" {
		return work(ctx, v, topo)
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	converted, err := venue.Follow(v, AsAvro)
	if err != nil {
		return err
	}
	defer converted.Close()
	t := &traffic{venue: v, converted: converted, out: out}

	stopFirst := start(ctx, v, "first", false)
	if err := t.until(ctx, "one process", map[string]int{"first": 4}); err != nil {
		return err
	}
	stopSecond := start(ctx, v, "second", *kill)
	if err := t.until(ctx, "a second one is started", map[string]int{"first": 2, "second": 2}); err != nil {
		return err
	}
	if err := t.send(ctx); err != nil { // so that the worker ends with records in flight
		return err
	}
	if err := stopSecond(); err != nil {
		return err
	}
	if err := t.until(ctx, "the second one ends", map[string]int{"first": 4}); err != nil {
		return err
	}
	fmt.Fprintln(out, "every login was converted once, and in order")
	return stopFirst()
}

// work runs a worker. It ends when its standard input closes, and therefore with the program that started it.
func work(ctx context.Context, v *venue.Venue, topo *topology.Topology) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the worker
		stop()
	}()
	config := v.Config()
	config.SessionTimeout = 6 * time.Second // the minimum that Kafka allows by default
	return host.Run(ctx, config, topo)
}

// start starts this program again, as a worker.
func start(ctx context.Context, v *venue.Venue, name string, kill bool) (stop func() error) {
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	return v.Process(ctx, "worker "+name, exec.Command(self, "-address", v.Address(), "-worker", name), kill)
}

// traffic is a steady stream of logins, in rounds of one for each partition.
type traffic struct {
	venue     *venue.Venue
	converted *venue.Reader[string, Converted]
	out       io.Writer
	sent      int64             // rounds
	seen      [partitions]int64 // converted logins received
}

// users has one user for each partition.
var users = func() (users [partitions]string) {
	for n := 0; slices.Contains(users[:], ""); n++ {
		name := fmt.Sprint("user-", n)
		users[record.PartitionFor([]byte(name), partitions)] = name
	}
	return users
}()

// send writes a round.
func (t *traffic) send(ctx context.Context) error {
	var round []topology.Record[string, Login]
	for _, user := range users {
		round = append(round, topology.Record[string, Login]{Key: user, Value: Login{t.sent, "phone"}})
	}
	t.sent++
	return venue.Send(ctx, t.venue, AsJSON, round...)
}

// receive waits for all logins sent so far, and returns for each worker how many partitions it converted last.
func (t *traffic) receive(ctx context.Context) (map[string]int, error) {
	var last [partitions]string
	for slices.Min(t.seen[:]) < t.sent {
		next, err := t.converted.Next(ctx, 1)
		if err != nil {
			return nil, err
		}
		r := next[0]
		if r.Value.Number != t.seen[r.Partition] {
			return nil, fmt.Errorf("login %d of %s arrived instead of %d", r.Value.Number, r.Key, t.seen[r.Partition])
		}
		t.seen[r.Partition]++
		last[r.Partition] = r.Value.Worker
	}
	tasks := map[string]int{}
	for _, worker := range last {
		tasks[worker]++
	}
	return tasks, nil
}

// until keeps sending rounds until the tasks are distributed as in want, and prints that.
func (t *traffic) until(ctx context.Context, when string, want map[string]int) error {
	err := venue.Until(ctx, fmt.Sprint("tasks that are shared as ", want), func(ctx context.Context) (bool, error) {
		if err := t.send(ctx); err != nil {
			return false, err
		}
		tasks, err := t.receive(ctx)
		return maps.Equal(tasks, want), err
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(t.out, when)
	for _, worker := range slices.Sorted(maps.Keys(want)) {
		fmt.Fprintf(t.out, "  %-6s  %d tasks\n", worker, want[worker])
	}
	return nil
}

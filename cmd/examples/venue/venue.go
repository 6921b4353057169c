package venue

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/topology"
)

// Patience is how long an example waits for anything.
const Patience = time.Minute

// Venue is the connection to the server on which an example runs. Topics, Start and Go must be called from one goroutine.
type Venue struct {
	address string
	reset   bool
	client  *kgo.Client
	dir     string // temporary; each host has a directory in it
	hosts   atomic.Int64
	fail    context.CancelCauseFunc // ends the context of the example
	claimed map[string]bool         // topics that hold nothing of an earlier run
	apps    map[string]bool         // the same for applications
	stops   []func() error
}

// Main runs an example until it ends or Ctrl-C is pressed. It parses the command line: -address, -reset, and the flags that the
// example has declared. An error goes to the standard error, and the exit code is 1 then.
func Main(name string, run func(ctx context.Context, v *Venue, out io.Writer) error) {
	v := &Venue{claimed: map[string]bool{}, apps: map[string]bool{}}
	flag.StringVar(&v.address, "address", "localhost:9092", "`host:port` of Millstream's Kafka listener, or of a Kafka broker")
	flag.BoolVar(&v.reset, "reset", false, "first delete the topics and groups that an earlier run of this example has left")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "%s takes options only, and not %q: the server is named with -address\n", name, flag.Arg(0))
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := v.play(ctx, run)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}

func (v *Venue) play(ctx context.Context, run func(context.Context, *Venue, io.Writer) error) (err error) {
	if v.client, err = v.dial(kgo.ProducerLinger(0)); err != nil {
		return err
	}
	defer v.client.Close()
	ping, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := v.client.Ping(ping); err != nil {
		return fmt.Errorf("no server answers at %s: %w; start one with `millstream dev`, or name another with -address", v.address, err)
	}
	if v.dir, err = os.MkdirTemp("", "millstream-example-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(v.dir)) }()
	ctx, v.fail = context.WithCancelCause(ctx)
	defer v.fail(nil)
	if err = run(ctx, v, os.Stdout); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx) // the reason why it ended
	}
	for _, stop := range slices.Backward(v.stops) {
		if failed := stop(); err == nil {
			err = failed
		}
	}
	return err
}

// dial returns a client that quickly discovers newly created topics.
func (v *Venue) dial(opts ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(v.address, ",")...), kgo.UnknownTopicRetries(-1),
		kgo.MetadataMinAge(2*pollInterval), kgo.RetryBackoffFn(func(int) time.Duration { return 2 * pollInterval }))...)
	if err != nil {
		return nil, fmt.Errorf("-address %s: %w", v.address, err)
	}
	return cl, nil
}

// Address returns the server's address.
func (v *Venue) Address() string { return v.address }

// Config returns the configuration of a new host, with an empty directory that is removed when the example ends. The host logs
// only warnings and errors.
func (v *Venue) Config() host.Config {
	return host.Config{
		Address: v.address, Dir: filepath.Join(v.dir, fmt.Sprint("host-", v.hosts.Add(1))),
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}

// Start runs a topology in this process, as host.Run does, and returns at once. stop ends the job, waits until it has
// committed, and returns its error; it may be called again, or never.
func (v *Venue) Start(ctx context.Context, topo *topology.Topology) (stop func() error) {
	return v.Go(ctx, "job "+topo.App(), func(ctx context.Context) error { return host.Run(ctx, v.Config(), topo) })
}

// Go is Start for anything that runs until its context ends, such as a host that also serves queries, or another process.
func (v *Venue) Go(ctx context.Context, name string, run func(context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var job sync.WaitGroup
	var err error
	job.Go(func() {
		if failed := run(ctx); failed != nil && (ctx.Err() == nil || !errors.Is(failed, context.Canceled)) {
			err = fmt.Errorf("%s: %w", name, failed)
			v.fail(err)
		}
	})
	stop = func() error {
		cancel()
		job.Wait()
		return err
	}
	v.stops = append(v.stops, stop)
	return stop
}

// pollInterval is the polling interval.
const pollInterval = 10 * time.Millisecond

// Until polls so until it returns true or an error. what completes the sentence "waited in vain for".
func Until(ctx context.Context, what string, so func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Patience, fmt.Errorf("waited %s in vain for %s", Patience, what))
	defer cancel()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if ok, err := so(ctx); ctx.Err() == nil && (ok || err != nil) {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

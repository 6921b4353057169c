package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/jobs/tally"
)

func main() {
	c := host.Config{Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	flag.StringVar(&c.Address, "address", "", "of the server")
	flag.StringVar(&c.Dir, "dir", "", "directory for state stores")
	flag.StringVar(&c.Listen, "listen", "", "address for queries from other instances")
	flag.StringVar(&c.HTTP, "http", "", "address for metrics and health checks")
	flag.DurationVar(&c.SessionTimeout, "session", 0, "session time-out")
	app := flag.String("app", "tally", "name of the application")
	exact := flag.Bool("exact", false, "work exactly once")
	fragile := flag.Bool("fragile", false, "run tally.Fragile instead")
	flag.Parse()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the input
		os.Exit(2)
	}()
	if err := run(c, *app, *exact, *fragile); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(c host.Config, app string, exact, fragile bool) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var said atomic.Int64 // the quarter of a second in which it last printed
	topo, err := tally.Build(app, exact, func() {
		if now := time.Now().UnixMilli() / 250; said.Swap(now) != now {
			fmt.Fprintln(os.Stderr, "working")
		}
	})
	if fragile {
		topo, err = tally.Fragile(app)
	}
	if err != nil {
		return err
	}
	return host.Run(ctx, c, topo)
}

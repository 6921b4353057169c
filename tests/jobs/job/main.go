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
	flag.StringVar(&c.Dir, "dir", "", "for the rows of stores")
	flag.StringVar(&c.Listen, "listen", "", "address for queries of other copies")
	flag.DurationVar(&c.SessionTimeout, "session", 0, "session time-out")
	app := flag.String("app", "tally", "name of the application")
	exact := flag.Bool("exact", false, "work exactly once")
	flag.Parse()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error is an end too
		os.Exit(2)
	}()
	if err := run(c, *app, *exact); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(c host.Config, app string, exact bool) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var said atomic.Int64 // in which quarter of a second last
	topo, err := tally.Build(app, exact, func() {
		if now := time.Now().UnixMilli() / 250; said.Swap(now) != now {
			fmt.Fprintln(os.Stderr, "working")
		}
	})
	if err != nil {
		return err
	}
	return host.Run(ctx, c, topo)
}

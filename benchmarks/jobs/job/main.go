package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/millstream-io/millstream/benchmarks/jobs/words"
	"github.com/millstream-io/millstream/cluster/host"
)

func main() {
	var c host.Config
	flag.StringVar(&c.Address, "address", "", "of the server")
	flag.StringVar(&c.Dir, "dir", "", "directory for state stores")
	app := flag.String("app", "", "name of the application")
	exact := flag.Bool("exact", false, "work exactly once")
	flag.Parse()
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the input
		stop()
	}()
	topo, err := words.Count(*app, *exact)
	if err == nil {
		err = host.Run(ctx, c, topo)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

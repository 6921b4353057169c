package main

import (
	"os"

	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
)

func main() {
	all := everything()
	os.Exit(cli.Main(cli.Process{
		Args: os.Args, Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Connect: &all,
	}))
}

func everything() worker.Config {
	c := plugins.Light()
	c.Elsewhere = nil
	return c
}

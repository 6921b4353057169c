package main

import (
	"flag"
	"io"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

type settings struct {
	measure.Settings
	megabytes int // of the file
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.megabytes, "mb", 1024, "megabytes of the file")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

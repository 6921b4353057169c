package servertest

import (
	"os"

	"github.com/millstream-io/millstream/cmd/millstream/cli"
)

// Member runs a node and exits the process, if the command line is that of a node. TestMain calls it first.
func Member() {
	if len(os.Args) > 1 && os.Args[1] == "server" {
		os.Exit(cli.Main(cli.Process{Args: os.Args, Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}))
	}
}

package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/millstream-io/millstream/tests/compatibility"
)

func main() {
	commit := flag.String("commit", "", "the commit that is checked out there")
	flag.Parse()
	if err := write(flag.Arg(0), *commit); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(released, commit string) error {
	sources, err := compatibility.Programs(released, commit)
	if err != nil {
		return err
	}
	for folder, source := range sources {
		name := commit + "_" + strings.ReplaceAll(folder, "/", "_") + "_test.go"
		if err := os.WriteFile(filepath.Join("tests/compatibility/released", name), source, 0o644); err != nil {
			return err
		}
	}
	return nil
}

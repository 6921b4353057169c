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
	public, err := compatibility.ReadPublic(".")
	if err != nil {
		return err
	}
	packages, err := compatibility.Load(released, public.Packages())
	if err != nil {
		return err
	}
	for i, folder := range public.Packages() {
		if folder == "proto/api/v1" {
			continue // generated from the contract, whose list lies beside it
		}
		text, err := compatibility.Program(public, packages[i], commit)
		if err != nil {
			return fmt.Errorf("write a program for %s: %w", folder, err)
		}
		name := commit + "_" + strings.ReplaceAll(folder, "/", "_") + "_test.go"
		if err := os.WriteFile(filepath.Join("tests/compatibility/released", name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

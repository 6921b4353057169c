package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/stored"
	"github.com/millstream-io/millstream/topology/connect"
)

func main() {
	name, c := "", cluster.Config{BucketBytes: 1 << 20}
	switch {
	case len(os.Args) == 2:
		name = os.Args[1]
	case len(os.Args) == 3 && os.Args[2] == "linked":
		name, c.Link = os.Args[1]+"-linked", "127.0.0.1:0"
	case len(os.Args) == 3 && os.Args[2] == "transactions":
		name, c.GRPC = os.Args[1]+"-transactions", "127.0.0.1:0"
	case len(os.Args) == 3 && slices.Contains([]string{"streams", "markers", "erasure"}, os.Args[2]):
		name, c.NATS = os.Args[1]+"-"+os.Args[2], "127.0.0.1:0"
	case len(os.Args) == 3 && os.Args[2] == "access":
		name = os.Args[1] + "-access"
	case len(os.Args) == 3 && os.Args[2] == "schemas":
		name, c.Schemas = os.Args[1]+"-schemas", languages.All()
	case len(os.Args) == 3 && os.Args[2] == "sql":
		name, c.SQL = os.Args[1]+"-sql", &statements.Config{}
	case len(os.Args) == 3 && os.Args[2] == "connect":
		name, c.Connect = os.Args[1]+"-connect", &worker.Config{Plugins: []connect.Plugin{file.Source(), file.Sink()}}
	default:
		fmt.Fprintln(os.Stderr, "usage: write COMMIT [linked|transactions|streams|markers|erasure|access|schemas|sql|connect]")
		os.Exit(2)
	}
	if err := write(name, c); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// write makes two archives: the directory as a killed member leaves it, and as one that was closed does.
func write(name string, c cluster.Config) error {
	temp, err := os.MkdirTemp("", "stored")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	dir := filepath.Join(temp, "data")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c.DataDir = dir
	if c.Connect != nil {
		c.Connect.Files = filepath.Join(temp, "files")
		if err := os.Mkdir(c.Connect.Files, 0o700); err != nil {
			return err
		}
	}
	m, err := cluster.Start(ctx, c)
	if err != nil {
		return err
	}
	pack := func(w stored.Written) error {
		if err := errors.Join(stored.Pack(name+"-killed.tar.zst", dir, w), m.Close()); err != nil {
			return err
		}
		return stored.Pack(name+".tar.zst", dir, w)
	}
	w, err := stored.Fill(ctx, m)
	if err == nil && strings.HasSuffix(name, "-markers") {
		err = mark(ctx, m, &w)
	}
	if err == nil && strings.HasSuffix(name, "-erasure") {
		err = thin(ctx, m, &w)
	}
	if err == nil && strings.HasSuffix(name, "-access") {
		err = permit(ctx, m, &w)
	}
	if err == nil && c.Schemas != nil {
		err = register(ctx, m, &w)
	}
	if err == nil && c.SQL != nil {
		err = define(ctx, m)
	}
	if err == nil && c.Connect != nil {
		err = copyLines(ctx, m, c.Connect.Files, &w)
	}
	switch {
	case err != nil:
	case m.GRPCAddr() != "": // only transactions need that door
		err = transact(ctx, m, w, pack)
	case c.NATS != "":
		err = stream(ctx, m, w, pack)
	default:
		err = pack(w)
	}
	return errors.Join(err, m.Close())
}

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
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

const everything = "markers erasure access schemas sql connect streams transactions"

// features maps a command-line argument to what an archive holds in addition to the records and the application of stored.Fill.
var features = map[string]string{
	"tiered": "tiered", "workers": "workers",
	"linked": "linked", "transactions": "transactions", "streams": "streams", "markers": "markers streams", "erasure": "erasure streams",
	"shares": "shares", "jobs": "jobs", "actors": "actors",
	"access": "access", "schemas": "schemas", "sql": "sql", "connect": "connect", "node": everything, "cluster": everything + " three",
	"operations": "linked operations", "capture": "capture", "views": "views", "consumers": "consumers", "settings": "settings",
}

// contents is the set of features of one archive.
type contents []string

func (c contents) has(feature string) bool { return slices.Contains(c, feature) }

func main() {
	if len(os.Args) != 2 && (len(os.Args) != 3 || features[os.Args[2]] == "") {
		fmt.Fprintf(os.Stderr, "usage: write COMMIT [%s]\n", strings.Join(slices.Sorted(maps.Keys(features)), "|"))
		os.Exit(2)
	}
	if err := write(strings.Join(os.Args[1:], "-"), strings.Fields(features[os.Args[len(os.Args)-1]])); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// write makes two archives: the directory as killed nodes leave it, and as nodes that were closed do.
func write(name string, what contents) error {
	temp, err := os.MkdirTemp("", "stored")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	dir, files := filepath.Join(temp, "data"), filepath.Join(temp, "files")
	if err := os.Mkdir(files, 0o700); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if what.has("operations") {
		if err := recoverSurvivor(ctx, dir); err != nil {
			return err
		}
	}
	nodes, err := stored.StartNodes(ctx, what.config(dir, files), what.has("three"))
	if err != nil {
		return err
	}
	m := nodes[0]
	pack := func(w stored.Written) error {
		if err := errors.Join(stored.Pack(name+"-killed.tar.zst", dir, w), nodes.Close()); err != nil {
			return err
		}
		return stored.Pack(name+".tar.zst", dir, w)
	}
	// Deliveries and a transaction must still be open when the files are copied, so these two call what follows them.
	if inner := pack; what.has("streams") {
		pack = func(w stored.Written) error { return stream(ctx, m, w, inner) }
	}
	if inner := pack; what.has("transactions") {
		pack = func(w stored.Written) error { return transact(ctx, m, w, inner) }
	}
	w, err := what.fill(ctx, m, files)
	if err == nil {
		err = pack(w)
	}
	return errors.Join(err, nodes.Close())
}

func (c contents) config(dir, files string) cluster.Config {
	config := cluster.Config{DataDir: dir, BucketBytes: 1 << 20}
	for _, feature := range c {
		switch feature {
		case "linked":
			config.Link = "127.0.0.1:0"
		case "transactions", "workers":
			config.GRPC = "127.0.0.1:0"
		case "consumers":
			config.Kafka = "127.0.0.1:0"
		case "shares", "jobs":
			config.Kafka = "127.0.0.1:0"
		case "streams":
			config.NATS = "127.0.0.1:0"
		case "schemas":
			config.Schemas = languages.All()
		case "sql", "views":
			config.SQL = &statements.Config{}
		case "connect":
			config.Connect = &worker.Config{Files: files, Plugins: []connect.Plugin{file.Source(), file.Sink()}}
		case "tiered":
			config.ObjectStore.URL = filepath.Join(dir, stored.ObjectsDir)
		case "capture":
			config.Connect = &worker.Config{Plugins: []connect.Plugin{shop.Plugin()}}
		}
	}
	return config
}

func (c contents) fill(ctx context.Context, m *cluster.Member, files string) (stored.Written, error) {
	w, err := stored.Fill(ctx, m)
	for _, feature := range c {
		if err != nil {
			break
		}
		switch feature {
		case "consumers":
			err = beginHandover(ctx, m)
		case "shares":
			err = shareRecords(ctx, m)
		case "jobs":
			err = startJob(ctx, m, files)
		case "actors":
			err = leaveActors(ctx, m)
		case "workers":
			err = registerWorkers(ctx, m)
		case "markers":
			err = mark(ctx, m, &w)
		case "erasure":
			err = compactAndErase(ctx, m, &w)
		case "access":
			err = addACLs(ctx, m, &w)
		case "settings":
			err = addSettings(ctx, m)
		case "schemas":
			err = register(ctx, m, &w)
		case "sql":
			err = define(ctx, m)
		case "views":
			err = defineViews(ctx, m)
		case "connect":
			err = copyLines(ctx, m, files, &w)
		case "operations":
			err = configureBalancer(ctx, m)
		case "tiered":
			err = tier(ctx, m, &w)
		case "capture":
			err = captureShop(ctx, m)
		}
	}
	return w, err
}

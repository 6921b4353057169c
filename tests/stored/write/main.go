package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/stored"
	"github.com/millstream-io/millstream/topology/connect"
)

// everything is what a release gets, in the order in which it is written.
const everything = "balancer markers erasure access schemas sql connect streams transactions " +
	"settings tiered archive capture views postgres actors workers journals shares mails billing jobs consumers backup"

// features maps a command-line argument to what an archive holds in addition to the records and the application of stored.Fill.
var features = map[string]string{
	"node": everything + " linked", "cluster": everything + " three",
	"tiered": "tiered", "workers": "workers",
	"linked": "linked", "transactions": "transactions", "streams": "streams", "markers": "markers streams", "erasure": "erasure streams",
	"shares": "shares", "jobs": "jobs", "actors": "actors",
	"access": "access", "schemas": "schemas", "sql": "sql", "connect": "connect",
	"operations": "linked operations balancer", "capture": "capture", "views": "views", "consumers": "consumers", "settings": "settings",
	"publishing": "publishing",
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
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	defer func() { stopWorker() }()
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
		if err := what.finish(ctx, m, dir, w); err != nil {
			return err
		}
		log.Println("packing")
		if err := errors.Join(stored.Pack(name+"-killed.tar.zst", dir, w), nodes.Close(), checkTimersPending(w)); err != nil {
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
	var plugins []connect.Plugin
	for _, feature := range c {
		switch feature {
		case "linked":
			config.Link = "127.0.0.1:0"
		case "transactions", "workers", "journals":
			config.GRPC = "127.0.0.1:0"
		case "consumers", "billing", "shares", "mails", "jobs":
			config.Kafka = "127.0.0.1:0"
		case "streams", "publishing":
			config.NATS = "127.0.0.1:0"
		case "schemas":
			config.Schemas = languages.All()
		case "sql", "views":
			config.SQL = &statements.Config{}
		case "tiered", "archive":
			config.ObjectStore.URL = filepath.Join(dir, stored.ObjectsDir)
		case "connect":
			plugins = append(plugins, file.Source(), file.Sink())
		case "capture":
			plugins = append(plugins, shop.Plugin())
		case "postgres":
			plugins = append(plugins, postgres.Source())
		}
	}
	if plugins != nil {
		config.Connect = &worker.Config{Files: files, Plugins: plugins, Env: os.LookupEnv}
	}
	return config
}

func (c contents) fill(ctx context.Context, m *cluster.Member, files string) (stored.Written, error) {
	w, err := stored.Fill(ctx, m)
	if err != nil {
		return w, err
	}
	writers := map[string]func() error{
		"access":     func() error { return addACLs(ctx, m, &w) },
		"actors":     func() error { return leaveActors(ctx, m) },
		"balancer":   func() error { return configureBalancer(ctx, m) },
		"billing":    func() error { return consumeInvoices(ctx, m, &w) },
		"capture":    func() error { return captureShop(ctx, m) },
		"connect":    func() error { return copyLines(ctx, m, files, &w) },
		"consumers":  func() error { return beginHandover(ctx, m) },
		"erasure":    func() error { return compactAndErase(ctx, m, &w) },
		"archive":    func() error { return tierArchive(ctx, m, &w) },
		"jobs":       func() error { return startJob(ctx, m, files) },
		"journals":   func() error { return writeJournals(ctx, m, &w) },
		"mails":      func() error { return shareMails(ctx, m, &w) },
		"markers":    func() error { return mark(ctx, m, &w) },
		"postgres":   func() error { return capturePostgres(ctx, m, &w) },
		"publishing": func() error { return usePublishing(ctx, m) },
		"schemas":    func() error { return register(ctx, m, &w) },
		"settings":   func() error { return addSettings(ctx, m) },
		"shares":     func() error { return shareRecords(ctx, m) },
		"sql":        func() error { return define(ctx, m) },
		"tiered":     func() error { return tier(ctx, m, &w) },
		"views":      func() error { return defineViews(ctx, m) },
		"workers":    func() error { return registerWorkers(ctx, m) },
	}
	for _, feature := range c {
		if write, has := writers[feature]; has { // the others only configure the nodes, or belong to packing
			log.Println("writing", feature)
			if err := write(); err != nil {
				return w, fmt.Errorf("write %s: %w", feature, err)
			}
		}
	}
	return w, nil
}

// finish does what must come last before the files are copied.
func (c contents) finish(ctx context.Context, m *cluster.Member, dir string, w stored.Written) error {
	if err := setPendingTimers(ctx, m, w); err != nil {
		return fmt.Errorf("set timers: %w", err)
	}
	if !c.has("backup") {
		return nil
	}
	_, err := m.Backup(ctx, backup.Options{URL: filepath.Join(dir, stored.BackupsDir)})
	return err
}

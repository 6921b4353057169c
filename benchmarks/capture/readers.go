package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

const (
	perTransaction = 100
	pollEvery      = 20 * time.Millisecond
	limit          = 10 * time.Minute // of one reader
)

const table = "CREATE TABLE orders (id bigint PRIMARY KEY, customer int, total numeric(10,2), placed timestamptz, note text)"

// fill inserts rows of about 100 bytes.
const fill = `DO $$ BEGIN FOR i IN 0..%d LOOP
	INSERT INTO orders SELECT n, n %% 9973, n %% 1000 / 10.0, now(), md5(n::text) || ' was ordered'
		FROM generate_series(i * %[2]d + 1, i * %[2]d + %[2]d) n;
	COMMIT;
END LOOP; END $$`

func (c settings) repetition(t *standalone.TB, out *measure.Results, n int, dir string) error {
	program, db := servers.PostgresProgram(t, "pg_recvlogical"), servers.Postgres(t)
	db.Exec(t, table+"; CREATE PUBLICATION orders FOR TABLE orders")
	db.Exec(t, "SELECT pg_create_logical_replication_slot(db || n, 'pgoutput') FROM current_database() db, "+
		"unnest('{_alone,_log,_copy,_native}'::text[]) n")
	db.Exec(t, fmt.Sprintf(fill, c.rows/perTransaction-1, perTransaction))
	end := db.Rows(t, "SELECT pg_current_wal_flush_lsn()")[0][0]

	file := filepath.Join(dir, "log")
	receive := exec.Command(program, "--dbname", db.URL(), "--slot", db.Name+"_alone", "--start", "--endpos", end, "--no-loop",
		"--file", file, "--option", "proto_version=1", "--option", "publication_names=orders")
	begin := time.Now()
	if said, err := receive.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", alone, err, said)
	}
	out.Add(c.build+alone, n, c.figures(time.Since(begin), receive.ProcessState.UserTime()+receive.ProcessState.SystemTime()))
	if info, err := os.Stat(file); err != nil || info.Size() < int64(c.rows)*100 {
		return errors.Join(err, fmt.Errorf("INVALID: %s has not written all rows", alone))
	}

	data := filepath.Join(dir, "data")
	node, err := harness.Start(harness.NodeCommand(c.binary, data))
	if err != nil {
		return err
	}
	defer func() {
		node.Kill()
		_, _ = os.RemoveAll(data), os.Remove(file) // leftovers make the next repetition fail
	}()
	for _, way := range [][3]string{{ours, "log", "no_data"}, {snapshot, "snapshot", "initial"}} {
		figures, err := c.capture(node, db, way[1], way[2])
		if err != nil {
			return fmt.Errorf("%s: %w", way[0], err)
		}
		out.Add(c.build+way[0], n, figures)
	}
	if err := c.copies(t, out, n, node, db); err != nil {
		return err
	}
	db.Exec(t, "DROP TABLE orders; SELECT pg_drop_replication_slot(current_database() || '_alone')")
	return nil
}

// capture runs a connector until its topic has all rows, then deletes the connector and its slot.
func (c settings) capture(node *harness.Process, db *servers.Database, name, mode string) (map[string]float64, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Kafka), kgo.MetadataMinAge(pollEvery))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	admin, topic := kadm.NewClient(client), name+".public.orders"
	_, err = admin.CreateTopic(ctx, 1, 1, nil, topic)
	before, again := measure.CPU(node.Pid())
	begin := time.Now()
	if err = errors.Join(err, again, c.create(node, name, source(db, name, mode))); err != nil {
		return nil, err
	}
	var arrived int64
	for tick := time.Tick(pollEvery); arrived < int64(c.rows); {
		if <-tick; ctx.Err() != nil {
			return nil, fmt.Errorf("%d rows have arrived within %s", arrived, limit)
		}
		ends, _ := admin.ListEndOffsets(ctx, topic) // a new topic may not be known yet
		end, _ := ends.Lookup(topic, 0)
		arrived = end.Offset
	}
	took := time.Since(begin)
	after, err := measure.CPU(node.Pid())
	if arrived > int64(c.rows) {
		err = errors.Join(err, fmt.Errorf("INVALID: %d records for %d rows", arrived, c.rows))
	}
	_, again = connectworker.Call(node.HTTP, http.MethodDelete, "/connectors/"+name, nil)
	return c.figures(took, after-before), errors.Join(err, again)
}

// create starts a connector with the chosen converter.
func (c settings) create(node *harness.Process, name string, config map[string]string) error {
	if c.converter != "" {
		config["key.converter"], config["value.converter"] = c.converter, c.converter
	}
	return connectworker.Create(node.HTTP, name, config)
}

func (c settings) figures(took, cpu time.Duration) map[string]float64 {
	cpu = max(cpu, 10*time.Millisecond) // the resolution of the kernel's counter
	return map[string]float64{"rows_per_s": float64(c.rows) / took.Seconds(), "rows_per_cpu_s": float64(c.rows) / cpu.Seconds()}
}

func source(db *servers.Database, name, mode string) map[string]string {
	return map[string]string{
		"connector.class": ours, "database.hostname": "127.0.0.1", "database.port": db.Port, "database.dbname": db.Name,
		"database.user": db.User, "database.password": servers.DatabasePassword, "topic.prefix": name, "snapshot.mode": mode,
		"slot.name": db.Name + "_" + name, "publication.name": "orders",
	}
}

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const rowsPerInsert = 10

// workload is one repetition on one system.
type workload struct {
	settings
	system                  string
	tableOptions, awaitView string

	out        *measure.Results
	repetition int
	conn       *pgconn.PgConn
}

func (w *workload) run(url string) (err error) {
	ctx := context.Background()
	if w.conn, err = pgconn.Connect(ctx, url); err != nil {
		return err
	}
	defer func() { _ = w.conn.Close(ctx) }()
	for _, step := range []func(context.Context) error{w.copyFrom, w.copyTo, w.update, w.insert, w.check} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("%s: %w", w.system, err)
		}
	}
	return nil
}

func (w *workload) exec(ctx context.Context, texts ...string) error {
	for _, text := range texts {
		if _, err := w.conn.Exec(ctx, text).ReadAll(); err != nil {
			return err
		}
	}
	return nil
}

func (w *workload) copyFrom(ctx context.Context) error {
	if err := w.exec(ctx, "CREATE TABLE t (id bigint PRIMARY KEY, n int, name text, at timestamp)"+w.tableOptions); err != nil {
		return err
	}
	var rows bytes.Buffer
	for id := range w.rows {
		fmt.Fprintf(&rows, "%d\t0\tcustomer number %[1]d\t2026-01-01 10:%02d:00\n", id, id%60)
	}
	return w.timeCopy("copy from", func() (pgconn.CommandTag, error) { return w.conn.CopyFrom(ctx, &rows, "COPY t FROM STDIN") })
}

func (w *workload) copyTo(ctx context.Context) error {
	if err := w.exec(ctx, "CREATE MATERIALIZED VIEW v AS SELECT * FROM t", w.awaitView, "SELECT * FROM v WHERE id = 0"); err != nil {
		return err
	}
	for _, subject := range []string{"copy to", "copy to again"} {
		err := w.timeCopy(subject, func() (pgconn.CommandTag, error) {
			return w.conn.CopyTo(ctx, io.Discard, "COPY (SELECT * FROM v) TO STDOUT (FORMAT binary)")
		})
		if err != nil {
			return err
		}
	}
	return w.exec(ctx, "DROP MATERIALIZED VIEW v", "SELECT * FROM t WHERE id = 0") // only a node would maintain the view
}

func (w *workload) timeCopy(subject string, transfer func() (pgconn.CommandTag, error)) error {
	began := time.Now()
	tag, err := transfer()
	if err != nil {
		return err
	}
	if tag.RowsAffected() != int64(w.rows) {
		return fmt.Errorf("INVALID: %s of %d rows", tag, w.rows)
	}
	w.out.Add(w.system+"/"+subject, w.repetition, map[string]float64{"rows_per_s": float64(w.rows) / time.Since(began).Seconds()})
	return nil
}

func (w *workload) update(ctx context.Context) error {
	r := rand.New(rand.NewPCG(uint64(w.repetition), 0))
	return w.timeEach(ctx, "update", "UPDATE t SET n = n + 1 WHERE id = $1", func(int) int { return r.IntN(w.rows) })
}

func (w *workload) insert(ctx context.Context) error {
	var rows []string
	for i := range rowsPerInsert {
		rows = append(rows, fmt.Sprintf("($1::bigint + %d, 1)", i))
	}
	text := "INSERT INTO t (id, n) VALUES " + strings.Join(rows, ", ")
	return w.timeEach(ctx, "insert", text, func(i int) int { return w.rows + i*rowsPerInsert })
}

func (w *workload) timeEach(ctx context.Context, name, text string, parameter func(i int) int) error {
	if _, err := w.conn.Prepare(ctx, name, text, nil); err != nil {
		return err
	}
	took, figures := make([]time.Duration, w.statements), map[string]float64{}
	for i := range took {
		began := time.Now()
		if _, err := w.conn.ExecPrepared(ctx, name, [][]byte{[]byte(strconv.Itoa(parameter(i)))}, nil, nil).Close(); err != nil {
			return err
		}
		took[i] = time.Since(began)
	}
	measure.Latencies(figures, took)
	w.out.Add(w.system+"/"+name, w.repetition, figures)
	return nil
}

func (w *workload) check(ctx context.Context) error {
	results, err := w.conn.Exec(ctx, "SELECT sum(n) FROM t").ReadAll()
	if want := strconv.Itoa(w.statements * (1 + rowsPerInsert)); err == nil && string(results[0].Rows[0][0]) != want {
		return fmt.Errorf("INVALID: the sum is %s instead of %s", results[0].Rows[0][0], want)
	}
	return err
}

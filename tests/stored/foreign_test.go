//go:build integration

package stored

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// Goal: the Python actors that 0.3.0 stored continue, and its views follow PostgreSQL. Method: each archive and each restored backup
// gets a worker, and a database with the rows of that time.
func TestStoredRelease3WithPythonAndPostgres(t *testing.T) {
	for _, archive := range []string{release3 + "-node", release3 + "-cluster"} {
		t.Run(archive, func(t *testing.T) {
			t.Parallel()
			t.Run("closed", func(t *testing.T) { checkWithPythonAndPostgres(t, unpackRelease(t, archive)) })
			t.Run("killed", func(t *testing.T) { checkWithPythonAndPostgres(t, unpackRelease(t, archive+"-killed")) })
			t.Run("restored", func(t *testing.T) { checkWithPythonAndPostgres(t, restoreRelease(t, archive)) })
		})
	}
}

func checkWithPythonAndPostgres(t *testing.T, d *releaseData) {
	db := servers.Postgres(t)
	db.Exec(t, strings.Join(d.Captured.History, ";"))
	variables := map[string]string{
		"PGHOST": "127.0.0.1", "PGPORT": db.Port, "PGDATABASE": db.Name, "PGUSER": db.User, "PGPASSWORD": servers.DatabasePassword,
	}
	c := d.config(t)
	c.Connect.Env = func(name string) (string, bool) { return variables[name], variables[name] != "" }
	d.with(t, c, func(ctx context.Context, first, middle, last *cluster.Member) {
		var checks sync.WaitGroup
		defer checks.Wait()
		checks.Go(func() {
			t.Run("python", func(t *testing.T) { d.Journals[PythonJournal].goesOnInPython(t, ctx, first, last) })
		})
		t.Run("postgres", func(t *testing.T) {
			if d.restored {
				resumePaused(t, ctx, middle, d.Captured.Connector)
			}
			d.Captured.moveTo(t, ctx, middle, db)
			d.Captured.follows(t, ctx, last, db)
		})
	})
}

// goesOnInPython connects a worker to one node and asks another. The blocked message fails again, until it is skipped.
func (j *Journal) goesOnInPython(t *testing.T, ctx context.Context, workerNode, m *cluster.Member) {
	harness.LaunchProgram(t, harness.Python(t, "journal.py", workerNode.GRPCAddr()))
	stillBlocked := func() error {
		f, err := j.BlockingFailure(ctx, m)
		if err == nil && f != j.Failure {
			err = fmt.Errorf("the blocked message is %+v, and was %+v", f, j.Failure)
		}
		return err
	}
	await(t, ctx, stillBlocked)
	j.goesOnWhileBlocked(t, ctx, m)
	await(t, ctx, stillBlocked)
	skip, err := m.SkipRecord(ctx, j.App, j.Failure.Topic, j.Failure.Partition, j.Failure.Offset, true)
	if err != nil {
		t.Fatal(err)
	}
	j.goesOnUnblocked(t, ctx, m)
	dead, err := Read(ctx, m.Client(), skip.DeadLetter, 1)
	if err != nil || len(dead) != 1 || !strings.Contains(string(dead[0].Value), Poison) {
		t.Errorf("the dead letters are %+v, %v", dead, err)
	}
}

// moveTo has the connector follow another server. Its stored offsets name the server that is gone, so it must first refuse this one.
// It then starts over without a snapshot, so the views can only be right by their stored state.
func (x *Captured) moveTo(t *testing.T, ctx context.Context, m *cluster.Member, db *servers.Database) {
	w, who := m.Connect(), caller.Who{}
	await(t, ctx, func() error {
		s, err := w.Status(ctx, who, x.Connector)
		if err == nil && (len(s.Tasks) != 1 || s.Tasks[0].State != report.Failed || !strings.Contains(s.Tasks[0].Trace, "the offsets are of")) {
			err = fmt.Errorf("the connector does not refuse the server: %+v", s)
		}
		return err
	})
	// Slots belong to the server, which the tests share.
	_, err := w.Patch(ctx, who, x.Connector, map[string]*string{"snapshot.mode": new("no_data"), "slot.name": &db.Name})
	if err := errors.Join(err, w.Stop(ctx, who, x.Connector)); err != nil {
		t.Fatal(err)
	}
	await(t, ctx, func() error { // until the task has ended
		_, err := w.ResetOffsets(ctx, who, x.Connector)
		return err
	})
	if err := w.Resume(ctx, who, x.Connector); err != nil {
		t.Fatal(err)
	}
	session := db.Session(t)
	await(t, ctx, func() error {
		streaming := session.Rows(t, "SELECT 1 FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL AND slot_name = '"+db.Name+"'")
		if len(streaming) == 0 {
			return errors.New("the connector has no slot")
		}
		return nil
	})
}

// follows changes rows of both tables so that the results need rows from before the archive: the largest and latest orders go, a
// customer moves with its orders, and orders without a customer get one. The control is the views' earlier rows.
func (x *Captured) follows(t *testing.T, ctx context.Context, m *cluster.Member, db *servers.Database) {
	x.holds(t, ctx, m)
	db.Exec(t, `DELETE FROM orders WHERE id = 13; UPDATE customers SET region = 'south' WHERE id = 3;
		INSERT INTO customers VALUES (5, 'east'); UPDATE orders SET total = 0.5 WHERE id = 12;
		INSERT INTO orders VALUES (30, 1, 7.77, '2024-01-02')`)
	for _, before := range x.Views {
		now := before
		now.Rows = db.Rows(t, now.Query)
		await(t, ctx, func() error { return now.Compare(ctx, m) })
		if before.Compare(ctx, m) == nil {
			t.Errorf("the changes leave %s as it was", now.Name)
		}
	}
}

//go:build integration

package node

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

// writtenCluster is three nodes with PostgreSQL listeners.
type writtenCluster struct {
	*harness.Cluster
	t         *testing.T
	addresses [3]atomic.Pointer[string]
	done      atomic.Int64 // statements
}

func startWritten(t *testing.T) *writtenCluster {
	c := &writtenCluster{Cluster: harness.NewCluster(t), t: t}
	c.Options = append(c.Options, "--postgres-listen", "127.0.0.1:0")
	c.start(0, 1, 2)
	return c
}

func (c *writtenCluster) start(which ...int) {
	c.Start(which...)
	for _, i := range which {
		c.addresses[i].Store(new(c.Servers[i].Postgres()))
	}
}

// session moves on to the next node when its own has gone.
type session struct {
	*writtenCluster
	node   int
	conn   *pgconn.PgConn
	warned bool // of a part of a statement
}

func (s *session) connect(ctx context.Context) error {
	config, err := pgconn.ParseConfig("postgres://test@" + *s.addresses[s.node%3].Load() + "/millstream?sslmode=disable")
	if err != nil {
		return err
	}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		s.warned = s.warned || strings.Contains(n.Message, "a part of one")
	}
	s.conn, err = pgconn.ConnectConfig(ctx, config)
	return err
}

// try returns the first value of the last result, or "".
func (s *session) try(text string) (value string, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*limit)
	defer cancel()
	err = backoff.Retry(ctx, backoff.Policy{Min: time.Millisecond, Max: 100 * time.Millisecond}, func() (again bool, err error) {
		if s.conn == nil || s.conn.IsClosed() {
			s.node++
			err = s.connect(ctx)
		}
		return err != nil, err
	})
	if err != nil {
		return "", err
	}
	results, err := s.conn.Exec(ctx, text).ReadAll()
	if err == nil && len(results[len(results)-1].Rows) > 0 {
		value = string(results[len(results)-1].Rows[0][0])
	}
	return value, err
}

func (s *session) must(text string) string {
	s.t.Helper()
	value, err := s.try(text)
	if err != nil {
		s.t.Fatalf("%s: %v", text, err)
	}
	return value
}

// repeat has each session make its steps, and kills and restarts each node once meanwhile. A step is repeated, with inDoubt, only if its
// connection has ended: a node that lives must find out what became of its statement.
func (c *writtenCluster) repeat(sessions, steps int, step func(s *session, number, step int, inDoubt bool) error) {
	var running sync.WaitGroup
	defer running.Wait()
	for number := range sessions {
		running.Go(func() {
			s, inDoubt := &session{writtenCluster: c, node: number}, false
			for i := 1; i <= steps && !c.t.Failed(); {
				err := step(s, number, i, inDoubt)
				if _, refused := errors.AsType[*pgconn.PgError](err); err != nil && (refused || s.conn == nil || !s.conn.IsClosed()) {
					c.t.Errorf("session %d, step %d: %v", number, i, err)
				}
				if inDoubt = err != nil; !inDoubt {
					i++
					c.done.Add(1)
				}
			}
		})
	}
	for victim := range 3 {
		due := int64(sessions * steps * (victim + 1) / 5)
		_ = backoff.Retry(c.t.Context(), backoff.Policy{Min: time.Millisecond, Max: 20 * time.Millisecond}, func() (bool, error) {
			return c.done.Load() < due && !c.t.Failed(), nil
		})
		c.Servers[victim].Kill()
		c.start(victim)
	}
}

// Goal: concurrent statements lose no update, and none is applied twice, while nodes are killed. Method: eight sessions on three nodes add
// 1 to one row a thousand times. Each also counts its own statements in the row, and so sees any that is lost or doubled at once.
func TestCounterUnderKills(t *testing.T) {
	c := startWritten(t)
	admin, columns := &session{writtenCluster: c}, ""
	for number := range 8 {
		columns += fmt.Sprintf(", s%d int DEFAULT 0", number)
	}
	admin.must("CREATE TABLE counter (id int PRIMARY KEY, n int DEFAULT 0" + columns + "); INSERT INTO counter VALUES (1)")
	c.repeat(8, 1000, func(s *session, number, step int, inDoubt bool) error {
		text := fmt.Sprintf("UPDATE counter SET n = n + 1, s%d = s%[1]d + 1 WHERE id = 1", number)
		if inDoubt {
			text += fmt.Sprintf(" AND s%d < %d", number, step)
		}
		own, err := s.try(fmt.Sprintf("%s RETURNING s%d", text, number))
		if err == nil && own != strconv.Itoa(step) && (!inDoubt || own != "") {
			return fmt.Errorf("the row has counted %q", own)
		}
		return err
	})
	if n := (&session{writtenCluster: c}).must("SELECT n FROM counter"); n != "8000" {
		t.Errorf("the counter is %s", n)
	}
}

// Goal: a statement over several partitions is atomic and isolated, also if its node is killed. Method: each statement adds 1 to a
// third of the rows, whose keys it also changes, so those must stay equal, and none may be missed.
func TestTransactionsUnderKills(t *testing.T) {
	c := startWritten(t)
	admin := &session{writtenCluster: c}
	admin.must(`CREATE TABLE many (id int PRIMARY KEY, team int, n int DEFAULT 0) WITH (PARTITIONS = 5);
		INSERT INTO many SELECT g, g % 3 FROM generate_series(1, 30) g ON CONFLICT DO NOTHING`)
	var doubts atomic.Int64
	const sessions, steps = 6, 60
	c.repeat(sessions, steps, func(s *session, number, _ int, inDoubt bool) error {
		if inDoubt {
			doubts.Add(1)
		}
		_, err := s.try(fmt.Sprintf("UPDATE many SET n = n + 1, id = id + 30 WHERE team = %d", number%3))
		return err
	})
	admin = &session{writtenCluster: c}
	admin.must("UPDATE many SET n = n") // it waits for what is still open
	if shape := admin.must("SELECT count(*) || ' rows, ' || count(DISTINCT (team, n)) || ' values' FROM many"); shape != "30 rows, 3 values" {
		t.Error(shape)
	}
	applied, _ := strconv.ParseInt(admin.must("SELECT sum(n) / 10 FROM many"), 10, 64)
	if applied < sessions*steps || applied > sessions*steps+doubts.Load() {
		t.Errorf("%d statements are applied, of %d and %d in doubt", applied, sessions*steps, doubts.Load())
	}
}

package main

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
)

// The steps of define. Windows and joins are kept for a century, and so are their changelogs.
var sqlSteps = []string{`
CREATE STREAM clicks (visitor VARCHAR KEY, page VARCHAR, cents DECIMAL(8, 2));
CREATE TABLE visitors (id VARCHAR PRIMARY KEY, name VARCHAR);
CREATE TABLE hourly AS SELECT page, count(*) AS n, SUM(cents) AS cents, COUNT_DISTINCT(visitor) AS visitors FROM clicks
  WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 36500 DAYS) GROUP BY page;
CREATE STREAM named AS SELECT v.name, c.page FROM clicks c JOIN visitors v ON c.visitor = v.id;
CREATE STREAM answered AS SELECT c.page, r.word FROM clicks c JOIN replies r WITHIN 36500 DAYS ON c.visitor = r.visitor;
CREATE STREAM resting AS SELECT page FROM clicks;
PAUSE resting;
INSERT INTO visitors (id, name, ROWTIME) VALUES ('a', 'Ann', '2024-01-01T09:00:00')`, `
INSERT INTO clicks (visitor, page, cents, ROWTIME) VALUES
  ('a', '/', 1.25, '2024-01-01T10:00:00'), ('b', '/', 2.5, '2024-01-01T10:01:00')`,
}

// define leaves declarations, one of them by its first use, a windowed aggregate, two joins and a paused query, with all records read.
func define(ctx context.Context, m *cluster.Member) error {
	for _, name := range []string{"clicks", "visitors", "replies", "hourly", "named", "answered", "resting"} {
		if _, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 2, Configs: map[string]string{
			"retention.ms": "-1",
		}}); err != nil {
			return err
		}
	}
	reply := client.Record{Topic: "replies", Value: []byte(`{"visitor":"nobody","word":"first"}`)}
	if _, err := m.Client().Produce(ctx, reply.Timed(time.Date(2024, 1, 1, 9, 0, 0, 0, time.UTC).UnixMilli())); err != nil {
		return err
	}
	for _, text := range sqlSteps {
		if _, err := m.SQL().Execute(ctx, statements.Request{Text: text}); err != nil {
			return err
		}
		if err := awaitQueries(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

// awaitQueries waits until no query lags in several consecutive polls: the files of a node are copied while it runs.
func awaitQueries(ctx context.Context, m *cluster.Member) error {
	for quiet := 0; quiet < 10; quiet++ {
		results, err := m.SQL().Execute(ctx, statements.Request{Text: "SHOW QUERIES EXTENDED"})
		if err != nil {
			return err
		}
		for _, q := range results[0].Queries {
			if q.LagRecords > 0 {
				quiet = 0
			}
		}
		<-time.After(time.Second)
	}
	return nil
}

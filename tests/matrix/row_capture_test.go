//go:build integration && linux

package matrix

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/servers"
)

var _ = addRow(row{
	name: "capture", title: "Captured tables", group: connectors,
	passesFields: true,
	new:          func(p *place) feature { return &capture{capturedTable: capturedTable{connector{p}}} },
	reactions:    captureReactions,
})

// capturing is any feature with a captured table.
type capturing interface {
	startOver() error
	typeCommand(beginning string, more ...string) error
}

var captureReactions = []reaction{pausedByRestore, {
	to: at("restore", "recover", "source-restore", "source-snapshot"), says: `"FAILED".*to begin again with a snapshot`,
	effect: "The connector fails, because the replication slot no longer fits its offset. Readers in SQL are warned.",
	remedy: "As its error says: stop it, reset its offsets, trim its topics, resume it, and take a snapshot with `--truncate`.",
	fix:    fixOf(capturing.startOver), sometimes: true, before: readersAreWarned,
}, {
	to: at("incompatible-schema"), says: `connect: .*rewritten by ALTER TABLE`,
	effect: "The connector and readers in SQL get a warning.", remedy: "`millstream connect snapshot NAME TABLE`",
	fix: fixOf(func(c capturing) error { return c.typeCommand("connect snapshot") }), before: readersAreWarned,
}}

// capture applies the change events of its topic, as a consumer that keeps up would.
type capture struct {
	capturedTable
	trimmed map[string]item // the rows as of the last trim
}

var _ interface {
	separateReader
	inputMemory
	trimWatcher
	evolvable
	breakable
} = (*capture)(nil)

func (c *capture) forgetInput() { c.trimmed = nil }

// reader is nil, because the connector writes the topic.
func (c *capture) reader() pausable { return nil }

func (c *capture) read(ctx context.Context) (tally, error) {
	rows, err := c.applyTopic(ctx, c.trimmed)
	return tallyOfRows(rows), err
}

func (c *capture) beforeTrim() error {
	rows, err := c.applyTopic(c.ctx, c.trimmed)
	if err == nil {
		if err = c.compareRows(rows); err == nil {
			c.trimmed = rows
		}
	}
	return err
}

// capturedTable is a table of the source database, and its connector. Each item is inserted and then updated. It also replaces one row
// with a negative id, so that a missed delete shows.
type capturedTable struct{ connector }

func (c capturedTable) table() string    { return c.name }
func (c capturedTable) topic() string    { return c.name + ".public." + c.name }
func (c capturedTable) inputs() []string { return []string{c.topic()} }

// createInputs leaves the topic to the connector.
func (c capturedTable) createInputs() error { return nil }

func (c capturedTable) create() error {
	_, err := query(c.source, "CREATE TABLE %s (id bigint PRIMARY KEY, bucket bigint, weight bigint)", c.name)
	if err != nil {
		return err
	}
	return c.createWith("postgres-cdc", map[string]string{
		"database.hostname": "127.0.0.1", "database.port": c.source.Port, "database.dbname": c.source.Name, "database.user": c.source.User,
		"database.password": servers.DatabasePassword, "topic.prefix": c.name, "table.include.list": "public." + c.name,
		"topic.creation.default.partitions": partitions,
	})
}

func (c capturedTable) send(_ context.Context, i item) error {
	note := ""
	if i.Note != "" {
		note = ", note = '" + i.Note + "'"
	}
	_, err := query(c.source, `DELETE FROM %[1]s WHERE id < 0;
		INSERT INTO %[1]s VALUES (%[2]d, %[3]d, 0), (-1 - %[2]d, %[3]d, %[4]d);
		UPDATE %[1]s SET weight = %[4]d%[5]s WHERE id = %[2]d`, c.name, i.ID, i.Bucket, i.Weight, note)
	return err
}

// truth has the last item twice, because of the row with the negative id.
func (c capturedTable) truth() (tally, error) {
	sums, err := query(c.source, "SELECT bucket, sum(weight) FROM %s GROUP BY bucket", c.name)
	t := tally{}
	for _, columns := range sums {
		bucket, _ := strconv.ParseInt(columns[0], 10, 64) // they are numbers
		total, _ := strconv.ParseInt(columns[1], 10, 64)
		t.addSum(bucket, total)
	}
	return t, err
}

func (c capturedTable) held(context.Context) (tally, error) { return c.truth() }

func (c capturedTable) evolveSchema() error {
	_, err := query(c.source, "ALTER TABLE %s ADD COLUMN IF NOT EXISTS note text", c.name)
	return err
}

func (c capturedTable) breakSchema() error {
	_, err := query(c.source, "ALTER TABLE %s ALTER COLUMN id TYPE integer, ALTER COLUMN weight TYPE numeric(30) USING weight * 2", c.name)
	return err
}

// beforeTrim returns an error while the topic lacks a change.
func (c capturedTable) beforeTrim() error {
	rows, err := c.applyTopic(c.ctx, nil)
	return errors.Join(err, c.compareRows(rows))
}

func (c capturedTable) compareRows(rows map[string]item) error {
	truth, err := c.truth()
	return errors.Join(err, compareExactly(tallyOfRows(rows), truth))
}

func (c capturedTable) startOver() error {
	return inOrder(c.pause, c.resetOffsets, func() error { return c.admin.trimAll(c.topic()) }, c.resume, func() error {
		return retry(c.ctx, c.beforeTrim) // the snapshot is complete
	}, func() error { return c.command("snapshot", "public."+c.name, "--truncate") })
}

// misleadChecker changes the table while its connector is stopped.
func (c capturedTable) misleadChecker() error {
	return inOrder(func() error { return retry(c.ctx, c.beforeTrim) }, c.pause, func() error {
		return retry(c.ctx, c.checkSlotIsIdle)
	}, func() error { return c.send(c.ctx, c.item(c.next())) })
}

func (c capturedTable) checkSlotIsIdle() error {
	active, err := query(c.source, "SELECT slot_name FROM pg_replication_slots WHERE active AND slot_name LIKE '%%%s%%'", c.name)
	if len(active) > 0 {
		return fmt.Errorf("the connector still reads from %v", active)
	}
	return err
}

type changeEvent struct {
	Op    string
	After item
}

// applyTopic orders the changes of different partitions by their timestamps, which are the times of the commits.
func (c capturedTable) applyTopic(ctx context.Context, before map[string]item) (map[string]item, error) {
	records, err := c.admin.records(ctx, c.topic())
	rows := map[string]item{}
	maps.Copy(rows, before)
	for _, r := range byTime(records) {
		var change changeEvent
		if r.Value != nil {
			if err := json.Unmarshal(r.Value, &change); err != nil {
				return nil, fmt.Errorf("%s: %w", r.Value, err)
			}
		}
		switch change.Op {
		case "t":
			clear(rows)
		case "", "d":
			delete(rows, string(r.Key))
		default:
			rows[string(r.Key)] = change.After
		}
	}
	return rows, err
}

// byTime merges partitions, and keeps the order within each.
func byTime(records []*kgo.Record) (merged []*kgo.Record) {
	var queues [][]*kgo.Record
	for i, r := range records {
		if i == 0 || r.Partition != records[i-1].Partition {
			queues = append(queues, nil)
		}
		queues[len(queues)-1] = append(queues[len(queues)-1], r)
	}
	for range records {
		first := -1
		for i, q := range queues {
			if len(q) > 0 && (first < 0 || q[0].Timestamp.Before(queues[first][0].Timestamp)) {
				first = i
			}
		}
		merged, queues[first] = append(merged, queues[first][0]), queues[first][1:]
	}
	return merged
}

func tallyOfRows(rows map[string]item) tally {
	t := tally{}
	for _, row := range rows {
		t.addSum(row.Bucket, row.Weight)
		t.addNote(row)
	}
	return t
}

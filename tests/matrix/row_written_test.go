//go:build integration && linux

package matrix

import (
	"context"
	"fmt"
	"strings"
)

var _ = addRow(row{
	name: "written", title: "Tables that SQL writes", group: queries, isStorage: true, isKeyed: true, isLater: true,
	new: func(p *place) feature { return writtenTable{compactedTopic{p}} },
	reactions: []reaction{{
		to: at("trim"), says: "refused: POLICY_VIOLATION", lasts: true, effect: "A trim is rejected.",
	}, {
		to: at("retention"), says: "refused: .*only compacted", lasts: true, effect: "Retention does not apply.",
	}},
})

// writtenTable inserts each item as a draft beside a row that it deletes again, and completes it with an UPDATE.
type writtenTable struct{ compactedTopic }

func (w writtenTable) create() error {
	return w.sql("CREATE TABLE IF NOT EXISTS %s (id BIGINT PRIMARY KEY, bucket BIGINT, weight BIGINT CHECK (weight >= 0))", w.name)
}

func (w writtenTable) send(_ context.Context, i item) error {
	return w.do("sql", "-e", fmt.Sprintf(`INSERT INTO %[1]s VALUES (%[2]d, %[3]d, 0), (-1, 0, 0) ON CONFLICT DO NOTHING;
		UPDATE %[1]s SET weight = weight + %[4]d WHERE id = %[2]d AND weight = 0; DELETE FROM %[1]s WHERE id = -1`,
		w.name, i.ID, i.Bucket, i.Weight))
}

func (w writtenTable) held(ctx context.Context) (tally, error) { return w.read(ctx) }

func (w writtenTable) read(context.Context) (tally, error) {
	out, err := w.admin.run("", "sql", "--output", "json", "-e", "SELECT id, bucket, weight FROM "+w.name+" WHERE weight > 0")
	t := tally{}
	for line := range strings.Lines(out.results) {
		t.addItem([]byte(line))
	}
	return t, err
}

//go:build integration && linux

package matrix

import (
	"context"
	"fmt"
)

var _ = addRow(row{
	name: "view", title: "Materialized views of captured tables", group: queries,
	new: func(p *place) feature { return views{capturedTable{connector{p}}} },
	reactions: append([]reaction{resetRefused, resultInDoubt, {
		to: at("trim", "retention"), says: `query: .*has missed records`, also: `input deleted before it was read`, lasts: true,
		effect: "They and their readers get a warning.", remedy: "`millstream connect snapshot NAME TABLE --truncate` builds them again.",
		fix: fixOf(func(v views) error { return v.typeCommand("connect snapshot") }), before: readersAreWarned,
	}, {
		to: at("recreate"), says: `query: .*create the view again`, fix: fixOf(views.rebuild), before: readersAreWarned,
		effect: "The connector reads the table again. The views have the state `ERROR`, and their readers are warned.",
		remedy: "Drop the views, and create them again.",
	}}, captureReactions...),
})

// views has a view of a captured table, and a view of that view.
type views struct{ capturedTable }

func (v views) table() string { return v.name + "_sums" }

func (v views) create() error { return inOrder(v.capturedTable.create, v.createViews) }

func (v views) createViews() error {
	return v.sql(`SET 'dialect' = 'postgres';
		CREATE MATERIALIZED VIEW IF NOT EXISTS %[1]s_parts AS SELECT bucket, id > 0 AS is_item, sum(weight) AS total FROM %[1]s GROUP BY 1, 2;
		CREATE MATERIALIZED VIEW IF NOT EXISTS %[1]s_sums AS SELECT bucket, sum(total) AS total FROM %[1]s_parts GROUP BY 1`, v.name)
}

func (v views) rebuild() error {
	return inOrder(func() error { return v.sql("DROP MATERIALIZED VIEW IF EXISTS %s_parts CASCADE", v.name) }, v.createViews)
}

func (v views) read(context.Context) (tally, error) {
	parts, err := v.selectSums(v.name + "_parts")
	if err != nil {
		return nil, err
	}
	sums, err := v.selectSums(v.name + "_sums")
	if difference := compareExactly(sums, parts); err == nil && difference != nil {
		err = fmt.Errorf("of the view that it reads, %w", difference)
	}
	return sums, err
}

// reader returns what pauses the first view, and leaves the connector running.
func (v views) reader() pausable { return viewReader{v.place} }

type viewReader struct{ *place }

func (v viewReader) pause() error        { return v.admin.sql("PAUSE %s_parts", v.name) }
func (v viewReader) resume() error       { return v.admin.sql("RESUME %s_parts", v.name) }
func (v viewReader) resetOffsets() error { return v.resetGroupsOfQueries() }

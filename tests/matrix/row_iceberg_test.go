//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/lakereaders"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

var _ = addRow(row{
	name: "appended", title: "Appended Iceberg tables", group: connectors,
	passesFields: true, redelivers: true, needsStore: true, isLater: true,
	new: func(p *place) feature { return newIcebergTable(p) },
	reactions: append(tableReactions(), reaction{
		to: sinkInputRecreated.to, says: sinkInputRecreated.says, also: sinkInputRecreated.also, lasts: true,
		effect: "They read the new topic from its start, and their connector warns that unread records are lost until you accept that.",
	}, reaction{
		to: missedInput.to, says: missedInput.says, also: `deleted records of topic .* before the sink read them`, counts: missedInput.counts,
		loses: true, lasts: true,
		effect: "They go on without those records, and their connector warns until you accept that. Raise the retention.",
	}, reaction{
		to: at("reset"), says: `has records twice`, fix: fixOf(icebergTable.rebuildAsPrinted),
		effect: "They have the records twice, and their connector warns of that.",
		remedy: "Build the table again with the warning's commands, or dismiss the warning.",
	}),
})

var _ = addRow(row{
	name: "upserted", title: "Upserted Iceberg tables", group: connectors,
	passesFields: true, isKeyed: true, needsStore: true, isLater: true,
	new: func(p *place) feature { return upsertedTable{newIcebergTable(p)} },
	reactions: append(tableReactions(), reaction{
		to: at("trim", "retention"), says: "refused: (POLICY_VIOLATION|.*only compacted)", lasts: true, // as for any compacted topic
	}, reaction{
		to: at("reset"), says: `was not emptied`, fix: fixOf(upsertedTable.rebuildAsPrinted),
		effect: "They are not emptied, so they keep rows whose deletes the sink has missed, and their connector warns of that.",
		remedy: "Build the table again with the warning's commands, or dismiss the warning.",
	}, reaction{
		to: at("recreate"), says: `may keep rows that nothing will delete`, fix: fixOf(upsertedTable.emptyAsAdvised), after: hasOnlyItsInput,
		effect: "They keep the rows of the old topic, and their connector warns of that.",
		remedy: "Run the warning's commands, and empty the copy with `millstream iceberg rm`.",
	}),
})

// anyTable is the feature of either row.
type anyTable interface{ rebuildAsPrinted() error }

func tableReactions() []reaction {
	rebuild := fixOf(anyTable.rebuildAsPrinted)
	return []reaction{pausedByRestore, sinkContinues, sinkCannotOrder, becomesDeadLetter, {
		to: at("restore"), says: `"FAILED".*dropped or not restored`, fix: rebuild, after: hasOnlyItsInput,
		effect: "A backup has no tables, so their connector fails once it is resumed.",
		remedy: "Build the table again from its topic, with the error's commands.",
	}, {
		to: at("recover"), says: `cannot be continued.*build it again`, fix: rebuild, before: isReadableOrSaysWhy, after: hasOnlyItsInput,
		effect: "The cluster has a new id, so their connector stops. They stay readable, unless the survivor has missed over ten commits.",
		remedy: "Build the table again from its topic, with the error's commands. To keep the old rows, give the new table another name.",
	}}
}

func isReadableOrSaysWhy(c *cell) error {
	if strings.Contains(strings.Join(c.heard(), ""), "lacks a file") {
		return nil
	}
	_, err := c.result()
	return err
}

func hasOnlyItsInput(c *cell) error {
	result, err := c.result()
	input, inputErr := c.holdings()
	for id := range result {
		if input[id] == 0 {
			err = fmt.Errorf("the table has item %d, which its topic lacks", id)
		}
	}
	return errors.Join(err, inputErr)
}

// icebergTable is in the built-in catalog, and gets a commit every second instead of every minute. DuckDB reads it.
type icebergTable struct {
	connector
	duckDB *lakereaders.Reader
}

func newIcebergTable(p *place) icebergTable {
	balancer := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: p.admin.anyUp() + httpPort}) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	})
	p.t.Cleanup(balancer.Close)
	return icebergTable{connector{p}, lakereaders.DuckDB(p.t, lakereaders.Catalog{
		URI: balancer.URL + "/iceberg", Token: p.admin.name + ":" + adminPassword,
		S3Endpoint: p.store.Endpoint, S3AccessKey: seaweedfs.S3AccessKey, S3SecretKey: seaweedfs.S3SecretKey,
	})}
}

func (i icebergTable) fullName() string { return i.name + "." + i.name }

func (i icebergTable) create() error {
	return i.createWith("iceberg-sink", map[string]string{"topics": i.name, "iceberg.control.commit.interval-ms": "1000"})
}

func (i icebergTable) read(context.Context) (tally, error) {
	found, err := i.duckDB.SQL("SELECT to_json(t)::VARCHAR AS item FROM lake." + i.fullName() + " t")
	t := tally{}
	for _, columns := range found {
		t.addItem([]byte(columns["item"].(string)))
	}
	return t, err
}

var rebuildCommands = regexp.MustCompile("`millstream (connect stop .*?)`; if the table exists, run `millstream (.*?)`.*?" +
	"`millstream (.*?)` and `millstream (.*?)`")

func (i icebergTable) rebuildAsPrinted() error {
	printed := rebuildCommands.FindStringSubmatch(i.lastHeard)
	if printed == nil {
		return errors.New("the status has no commands")
	}
	i.giveUpLosses()
	for _, command := range printed[1:] {
		if strings.HasPrefix(command, "iceberg rm") && matches("does not exist", fmt.Sprint(i.admin.do("iceberg", "describe", i.fullName()))) {
			continue
		}
		if err := i.admin.insist(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

// upsertedTable copies a compacted topic. Each item replaces a row that is no item, and another such row is deleted again.
type upsertedTable struct{ icebergTable }

func (u upsertedTable) createInputs() error { return compactedTopic{u.place}.createInputs() }

func (u upsertedTable) emptyAsAdvised() error {
	u.giveUpLosses()
	remove := func() error { return u.admin.insist("iceberg", "rm", u.fullName(), "--yes") }
	return inOrder(u.pause, remove, u.resetOffsets, u.resume)
}

func (u upsertedTable) send(ctx context.Context, i item) error {
	const stray = `{"id":-1,"bucket":-1,"weight":-1}`
	scratch := []byte(scratchKey + i.ownKey())
	return u.produce(ctx,
		&kgo.Record{Topic: u.name, Key: scratch, Value: []byte(stray)},
		&kgo.Record{Topic: u.name, Key: scratch},
		&kgo.Record{Topic: u.name, Key: []byte(i.ownKey()), Value: []byte(stray)},
		&kgo.Record{Topic: u.name, Key: []byte(i.ownKey()), Value: i.text()})
}

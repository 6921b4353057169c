package worker

// Plain JSON has no types, so a sink asks the connector that captures a topic for those of its rows.

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// capturedRow is iceberg.Services.CapturedRow for a sink: the columns are named as after its transforms.
func (w *Worker) capturedRow(ctx context.Context, sink *setup, topic string, after time.Time) (*data.Schema, error) {
	if err := w.ports.CatchUp(ctx); err != nil { // this node may have a new connector's records before its definition
		return nil, fmt.Errorf("look for the connectors that write topic %s: %w", topic, err)
	}
	mayWrite := func(d *defined) bool {
		return (d.Config["transforms"] != "" || d.prefixes(topic)) && w.mayWrite(d, topic)
	}
	all := w.describe(ctx, after, mayWrite)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	chain, _ := transform.NewChain(sink.config, w.transforms) // the task uses its own, which had no problems
	var rows []*data.Schema
	for _, d := range w.catalog().sorted() {
		found, ok := all[d.name]
		if !ok || !mayWrite(d) {
			continue
		}
		if found.err != nil && w.hasWritten(ctx, d, found, topic) {
			return nil, w.undescribed(sink.owner, d, topic, found.err)
		}
		for _, sample := range found.rows[topic] {
			_ = chain.ApplyToSample(&sample, true) // a step that rejects nulls may still take the records
			if row := transform.RowSchema(sample); row != nil {
				rows = append(rows, row)
			}
		}
	}
	return unionOf(topic, rows)
}

// undescribed has the name and the error of a connector only if the sink's owner may see it.
func (w *Worker) undescribed(owner definition.Owner, d *defined, topic string, err error) error {
	if !(requester{owner: owner}).owns(d.owner) && w.ports.Allows(owner, access.Alter, theCluster) != nil {
		return fmt.Errorf("another user's connector captures topic %s, and cannot read the types of its columns: the node's log says why", topic)
	}
	return fmt.Errorf("connector %s, which captures topic %s, cannot read the types of its columns: %v", d.name, topic, err)
}

// prefixes reports whether a topic may be that of a captured table before any transform.
func (d *defined) prefixes(topic string) bool {
	prefix := d.topicPrefix()
	return strings.HasPrefix(topic, prefix) || strings.Contains(prefix, "${")
}

// hasWritten needs no database. It keeps a connector that is out of order from stopping the sinks of other topics.
func (w *Worker) hasWritten(ctx context.Context, d *defined, last description, topic string) bool {
	if prefix := d.topicPrefix(); len(last.rows[topic]) > 0 || strings.HasPrefix(topic, prefix+".") {
		return true
	}
	l := w.captureListing(ctx, []string{topic}, func(other *defined) bool { return other.name == d.name })
	return slices.ContainsFunc(slices.Concat(l.tables, l.others[topic]), func(t capturestate.Table) bool {
		return t.Connector == d.name && t.Topic == topic
	})
}

// unionOf returns a row with the columns of all tables that share a topic, or nil if there is none.
func unionOf(topic string, rows []*data.Schema) (*data.Schema, error) {
	if len(rows) == 0 {
		return nil, nil
	} else if len(rows) == 1 {
		return rows[0], nil
	}
	union := &data.Schema{Type: data.TypeStruct, Optional: true}
	for _, row := range rows {
		for _, f := range row.Fields {
			column := *f.Schema
			column.Optional, column.Default = true, nil // another table may lack it
			i := slices.IndexFunc(union.Fields, func(other data.Field) bool { return other.Name == f.Name })
			if i < 0 {
				union.Fields = append(union.Fields, data.Field{Name: f.Name, Schema: &column})
			} else if !reflect.DeepEqual(union.Fields[i].Schema, &column) {
				return nil, fmt.Errorf("the tables that are captured into topic %s have different types in column %.200q: route them to "+
					"topics of their own, or capture them with a converter that writes schemas", topic, f.Name)
			}
		}
	}
	return union, nil
}

// topicPrefix is that of a connector that captures changes, under the setting's present name or its earlier one.
func (d *defined) topicPrefix() string {
	return strings.TrimSpace(cmp.Or(d.Config["topic.prefix"], d.Config["database.server.name"]))
}

package iceberg

// An empty array or object of plain JSON has no type, and Iceberg has no column without one. The records that follow it often reveal the
// type. Otherwise the row has null there, and the table warns.

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// subjectEmpty is stored. All columns share it, since their names may be data.
	subjectEmpty = "empty"
	// maxLookAhead bounds the records that are searched for one column.
	maxLookAhead = 500
)

func (t *target) warnOfEmpty(e *edit, column string) {
	if t.Ledger.Warnings[subjectEmpty] != "" {
		return
	}
	remedy := "declare all fields of the topic in SQL, set " + sqlSetting + ", and " + rebuildWords
	if e.Op != "" && t.Ledger.Upsert {
		remedy = "once those fields have had values, set truncate.enabled=true, and run `millstream connect snapshot` with --truncate"
	} else if e.Op != "" { // SQL declares no envelope
		remedy = "in queries, take null there for empty"
	}
	t.Ledger.Warn(subjectEmpty, fmt.Sprintf("has null in place of empty arrays or objects, such as in the column %.100q, because no value "+
		"had shown their type yet: %s", column, remedy))
}

// learnTypes evolves a column in which the last encoded row has lost an empty value. It reports whether that has changed the column.
func (t *target) learnTypes(ctx context.Context, e *edit, row *columns.Row) (learned bool, _ error) {
	at := slices.IndexFunc(t.encoder.Losses, func(l columns.Loss) bool { return l.What == columns.LostEmpty })
	if at < 0 || row.Schema != nil || !t.evolves() || t.sink.router.field != nil {
		return false, nil
	}
	column := t.encoder.Losses[at].Column
	if t.untyped[column] || len(t.untyped) >= maxLookAhead {
		return false, nil
	}
	was, lastID := t.Fields()
	is := t.evolvedByLater(e, column, columns.Evolved{Fields: was, LastID: lastID})
	if _, err := columns.NewEncoder(is.Fields).Append(nil, row); err != nil || reflect.DeepEqual(is.Fields, was) {
		if t.untyped == nil {
			t.untyped = map[string]bool{}
		}
		t.untyped[column] = true
		return false, nil
	}
	t.encoder, t.schemas = nil, nil
	t.version++
	return true, t.alter(ctx, is)
}

// evolvedByLater leaves out the records that would be rejected, or would have the table rewritten.
func (t *target) evolvedByLater(e *edit, column string, is columns.Evolved) columns.Evolved {
	for i := range min(len(e.later), maxLookAhead) {
		r := &e.later[i]
		value := r.Value
		if e.Op != "" && t.Ledger.Upsert {
			value, _ = change.Row(value)
		}
		members, _ := value.Tree.(data.Object)
		at := slices.IndexFunc(members, func(m data.Member) bool { return columns.NameOf(m.Name) == column })
		if at < 0 || r.Topic != e.Topic || value.Schema != nil || slices.ContainsFunc(r.Headers, change.IsTypesHeader) {
			continue
		}
		next, err := columns.Evolve(is.Fields, is.LastID, &columns.Row{Members: members[at : at+1], Plain: true}, columns.Options{})
		if err == nil && !next.Retyped {
			is = next
		}
	}
	return is
}

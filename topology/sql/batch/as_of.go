package batch

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// readVersions makes the right side return each version of a table's rows. A version ends with two more values: the time from which
// it is valid, and the time at which it was replaced or deleted, or NULL.
func (j *joiner) readVersions(n *rel.Node) {
	scan, ok := n.Op.(*rel.Scan)
	if !ok || !scan.Source.Table {
		j.q.fail(syntax.Codef("0A000", n.Pos, "FOR SYSTEM_TIME AS OF needs a table"))
		return
	}
	request, columns, key := historyRequest(scan)
	from, until := len(request.Fields), len(request.Fields)+1
	j.left.time, j.right.time = *j.op.AsOf, from
	j.oneTableKey = !slices.ContainsFunc(key, func(column int) bool {
		return !slices.ContainsFunc(j.op.Keys, func(k rel.JoinKey) bool { return k.Right == column })
	})
	history, sameKey, order := j.q.scan(request), j.q.groupKey(columns, key), j.q.groupKey(columns, append(key, from))
	j.right.run = func(emit sink) error {
		account := j.q.account("FOR SYSTEM_TIME AS OF")
		defer account.release()
		rows, err := j.q.sorted(history, order, unlimited, account)
		for i := 0; i < len(rows) && err == nil; i++ {
			r, deleted := rows[i], rows[i][until].True()
			rows[i], r[until] = nil, row.Value{}
			account.shrink(Size(r))
			if i+1 < len(rows) && sameKey.equal(r, rows[i+1]) {
				r[until] = rows[i+1][from]
			}
			if !deleted && r[until] != r[from] {
				err = j.q.send(emit, r)
			}
		}
		return err
	}
}

// historyRequest adds the table's key to the fields of a scan. It also returns the columns up to the time, and those of the key.
func historyRequest(scan *rel.Scan) (r Request, columns []row.Column, key []int) {
	r = Request{Source: scan.Source, Fields: slices.Clone(scan.Fields), History: true}
	fields, keyFields := scan.Source.Fields(), scan.Source.KeyColumns()
	if scan.Source.WindowMs > 0 {
		keyFields = append(keyFields, len(fields)-2) // WINDOWSTART
	}
	for _, field := range keyFields {
		if !slices.Contains(r.Fields, field) {
			r.Fields = append(r.Fields, field)
		}
		key = append(key, slices.Index(r.Fields, field))
	}
	for _, field := range r.Fields {
		columns = append(columns, fields[field])
	}
	return r, append(columns, row.Column{Type: row.Of(row.BigInt)}), key
}

// validAt reports whether a version that began no later than a time was still valid then.
func validAt(version row.Row, at row.Value) bool {
	until := version[len(version)-1]
	return at.Set && (!until.Set || at.Int() < until.Int())
}

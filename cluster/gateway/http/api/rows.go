package api

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/rows"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// A response ends, with a cursor, when it has this many rows or has scanned this many bytes.
const (
	usualRows, maxRows = 100, 10_000
	maxScannedBytes    = 8 << 20
)

type shownRow struct {
	Key           string           `json:"key"`
	Value         string           `json:"value"`
	Partition     record.Partition `json:"partition"`
	TimestampMs   int64            `json:"timestamp_ms"`
	WindowStartMs *int64           `json:"window_start_ms,omitempty"`
	WindowEndMs   *int64           `json:"window_end_ms,omitempty"`
}

func (c call) readRows() error {
	if err := c.Throttle(router.Fetch); err != nil {
		return err
	}
	pages := &pager{c: c}
	q, prefix, err := c.rowQuery(pages)
	if err != nil {
		return err
	}
	limit, err := c.number("limit", usualRows)
	if err != nil {
		return err
	}
	if pages.at, err = parseRowCursor(c.query.Get("cursor")); err != nil {
		return err
	}
	found, behindLast := []shownRow{}, pages.at
	for r, err := range q.Rows(c.Context()) {
		if err != nil {
			return err
		}
		c.Count(router.Fetch, len(r.Key)+len(r.Value))
		if !bytes.HasPrefix(r.Key, prefix) {
			continue
		}
		if len(found) == min(max(limit, 1), maxRows) {
			pages.at, pages.cut = behindLast, true
			break
		}
		row := shownRow{
			Key: string(rows.Text(q.Store.KeyFormat, r.Key)), Value: string(rows.Text(q.Store.ValueFormat, r.Value)),
			Partition: r.Partition, TimestampMs: r.Time.UnixMilli(),
		}
		if q.Windowed() {
			row.WindowStartMs, row.WindowEndMs = new(r.Start.UnixMilli()), new(r.End.UnixMilli())
		}
		found, behindLast = append(found, row), pages.at
	}
	return c.JSON(http.StatusOK, map[string]any{"rows": found, "cursor": pages.cursor()})
}

func (c call) rowQuery(pages *pager) (q rows.Query, prefix []byte, _ error) {
	q = rows.Query{Querier: pages, App: c.PathValue("app")}
	graph, err := c.Port.DrawApp(c.Who, q.App, "json")
	if err != nil {
		return q, nil, err
	}
	var names []string
	if q.Store, names, err = rows.Store(graph, c.PathValue("store")); err != nil {
		return q, nil, err
	} else if q.Store.Name == "" {
		return q, nil, fault.New(fault.UnknownStore, "application %q has no store %q", q.App, c.PathValue("store")).WithHint("it has %q", names)
	}
	keys := []*[]byte{&q.Key, &prefix, &q.Lo, &q.Hi}
	for i, name := range []string{"key", "prefix", "from", "to"} {
		if text := c.query.Get(name); text != "" && err == nil {
			*keys[i], err = rows.ParseKey(q.Store.KeyFormat, text)
		}
	}
	times := []*time.Time{&q.Since, &q.Until}
	for i, name := range []string{"since", "until"} {
		if text := c.query.Get(name); text != "" && err == nil {
			var ok bool
			if *times[i], ok = seek.ParseTime(strings.ReplaceAll(text, " ", "+"), c.Now().UTC()); !ok {
				err = invalid("%s=%.60q is no time", name, text).WithHint("2026-01-31T12:00:00Z, 2026-01-31, or -1h")
			}
		}
	}
	if err != nil {
		return q, nil, err
	}
	switch bounded := q.Lo != nil || q.Hi != nil; {
	case q.Key != nil && (prefix != nil || bounded) || prefix != nil && bounded:
		return q, nil, invalid("key, prefix and a range of keys exclude each other").WithHint("give one of them")
	case q.Windowed() && bounded:
		return q, nil, invalid("from and to are for stores without windows").WithHint("since and until bound windows, key and prefix their keys")
	case !q.Windowed() && (!q.Since.IsZero() || !q.Until.IsZero()):
		return q, nil, invalid("since and until are for stores of windows").WithHint("from and to bound keys")
	case !q.Windowed() && prefix != nil:
		q.Lo, q.Hi = prefix, prefixEnd(prefix)
	}
	p, err := c.number("partition", int(query.AnyPartition))
	q.Options = []topology.QueryOption{topology.OnPartition(record.Partition(p))}
	return q, prefix, err
}

// prefixEnd returns the first key after all keys with a prefix; nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for n := len(prefix) - 1; n >= 0; n-- {
		if prefix[n] < 0xff {
			return append(bytes.Clone(prefix[:n]), prefix[n]+1)
		}
	}
	return nil
}

// pager fetches pages from the port and hands them on row by row, so that it knows the cursor after each row.
type pager struct {
	c       call
	at      query.Cursor // after the last row that was handed on
	page    query.Page   // the rows that are left
	begun   bool
	scanned int
	cut     bool // there may be more rows after at
}

// QueryRow implements topology.Querier.
func (p *pager) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	return p.c.Port.QueryRow(ctx, p.c.Who, g)
}

// QueryPage implements topology.Querier.
func (p *pager) QueryPage(ctx context.Context, s query.Scan) (_ query.Page, err error) {
	for len(p.page.Rows) == 0 {
		if p.begun {
			p.at, p.cut = p.page.Next, p.page.More && p.scanned > maxScannedBytes
			if p.cut || !p.page.More {
				return query.Page{}, nil
			}
		}
		if s.MaxBytes = p.reserve(); p.begun && s.MaxBytes < query.DefaultPageBytes { // under pressure the response ends early
			p.cut = true
			return query.Page{}, nil
		}
		s.From, p.begun = p.at, true
		if p.page, err = p.c.Port.QueryPage(ctx, p.c.Who, s); err != nil {
			return query.Page{}, err
		}
	}
	row := p.page.Rows[0]
	p.page.Rows, p.at = p.page.Rows[1:], query.Cursor{Partition: row.Partition, After: listed(row.Key)}
	p.scanned += len(row.Key) + len(row.Value) + query.RowOverhead
	return query.Page{Rows: []query.Row{row}, Window: p.page.Window, More: true}, nil
}

// reserve takes memory for the next page, its text and its JSON, and returns the size of the page.
func (p *pager) reserve() int {
	const copies = 3
	return max(int(p.c.Memory().Reserve(copies*query.DefaultPageBytes))/copies, budget.Allowance/copies)
}

// cursor is "" at the end. Otherwise it is the partition, and after a dot the row key after which the scan continues.
func (p *pager) cursor() string {
	switch {
	case !p.cut:
		return ""
	case p.at.After == nil:
		return fmt.Sprint(p.at.Partition)
	}
	return fmt.Sprint(p.at.Partition, ".", base64.RawURLEncoding.EncodeToString(p.at.After))
}

func parseRowCursor(text string) (at query.Cursor, _ error) {
	if text == "" {
		return at, nil
	}
	number, key, hasKey := strings.Cut(text, ".")
	n, err := strconv.ParseUint(number, 10, 31)
	at.Partition = record.Partition(n)
	if err == nil && hasKey {
		at.After, err = base64.RawURLEncoding.DecodeString(key)
	}
	if err != nil {
		return at, invalid("cursor=%.60q is not the cursor of a state store", text).
			WithHint("give the cursor of the previous response, with the same parameters")
	}
	return at, nil
}

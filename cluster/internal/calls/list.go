package calls

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/query"
)

// PageBytes ends a page early, well below the default message limit of gRPC clients.
const PageBytes = 1 << 20

// ListActors implements call.Caller.
func (c Session) ListActors(ctx context.Context, scan call.Scan) (call.Page, error) {
	t, err := c.resolve(ctx, scan.App, scan.Type, access.Read)
	if err != nil {
		return call.Page{}, err
	}
	if scan.Limit < 0 {
		return call.Page{}, fault.New(fault.InvalidRequest, "the limit %d is negative", scan.Limit)
	}
	l := lister{s: c.s, t: t, prefix: scan.Prefix, limit: min(cmp.Or(scan.Limit, call.DefaultLimit), call.MaxLimit), actors: []call.Snapshot{}}
	if l.at, err = parseCursor(scan.Cursor); err != nil {
		return call.Page{}, err
	}
	is := c.s.status(ctx, t.App)
	if is.status == call.Stopped {
		return call.Page{}, checkRunning(t.App, is.status)
	}
	page, err := l.page(ctx)
	if !is.queryable && errors.Is(err, fault.UnknownApp) {
		return page, fault.New(fault.InvalidRequest, "the stores of application %q cannot be reached from here", t.App).
			WithHint("read an actor by its id")
	}
	return page, queryError(t, err)
}

// lister fills one page.
type lister struct {
	s      *Service
	t      call.Type
	prefix string
	limit  int

	at     query.Cursor
	actors []call.Snapshot
	bytes  int
}

func (l *lister) full() bool { return len(l.actors) >= l.limit || l.bytes >= PageBytes }

func (l *lister) page(ctx context.Context) (call.Page, error) {
	for int(l.at.Partition) < l.t.Partitions {
		if l.full() {
			return call.Page{Actors: l.actors, Next: formatCursor(l.at)}, nil
		}
		if err := l.advance(ctx); err != nil {
			return call.Page{}, err
		}
	}
	return call.Page{Actors: l.actors}, nil
}

// advance adds actors of the cursor's partition, and moves the cursor.
func (l *lister) advance(ctx context.Context) error {
	states, err := l.s.c.Stores.QueryPage(ctx, query.Scan{
		Target: stateStore(l.t), Partition: l.at.Partition, From: l.at,
		Lo: []byte(l.prefix), Hi: []byte(l.prefix + "\xff"), // UTF-8 has no such byte
	})
	if err != nil {
		return err
	}
	timers := query.Page{More: true}
	for _, row := range states.Rows {
		if l.full() {
			return nil
		}
		a := call.Snapshot{ID: string(row.Key)}
		if _, a.State, err = mailbox.DecodeState(row.Value); err != nil {
			return err
		}
		if a.Timers, err = l.timers(ctx, &timers, a.ID); err != nil {
			return err
		}
		l.actors, l.at.After = append(l.actors, a), row.Key
		l.bytes += len(row.Key) + len(row.Value)
	}
	if !states.More {
		l.at = query.Cursor{Partition: l.at.Partition + 1}
	}
	return nil
}

// timers returns the timers of ascending ids. ahead holds the rows that have been read for the later ones.
func (l *lister) timers(ctx context.Context, ahead *query.Page, id string) (_ []call.Timer, err error) {
	key := mailbox.TimersKey(id)
	for len(ahead.Rows) > 0 && string(ahead.Rows[0].Key) < string(key) {
		ahead.Rows = ahead.Rows[1:]
	}
	if len(ahead.Rows) == 0 && ahead.More {
		*ahead, err = l.s.c.Stores.QueryPage(ctx, query.Scan{
			Target: systemStore(l.t), Partition: l.at.Partition, Lo: key, Hi: mailbox.TimersKey(l.prefix + "\xff"),
		})
	}
	if len(ahead.Rows) == 0 || string(ahead.Rows[0].Key) != string(key) {
		return nil, err
	}
	l.bytes += len(ahead.Rows[0].Value)
	return decodeTimers(ahead.Rows[0].Value)
}

func formatCursor(at query.Cursor) string {
	return fmt.Sprint(at.Partition, ".", base64.RawURLEncoding.EncodeToString(at.After))
}

func parseCursor(text string) (at query.Cursor, _ error) {
	number, id, _ := strings.Cut(cmp.Or(text, "0"), ".")
	partition, err := strconv.ParseUint(number, 10, 31)
	if err == nil && id != "" {
		at.After, err = base64.RawURLEncoding.DecodeString(id)
	}
	if err != nil {
		return at, fault.New(fault.InvalidRequest, "the cursor %.60q is invalid", text).WithHint("use that of the previous page")
	}
	at.Partition = record.Partition(partition)
	return at, nil
}

package relay

// The second form of the scan of a state store; see protobuf.go. Keys and values keep the difference between nil and empty: a nil
// bound is no bound, and an empty one is the first key.

import (
	"time"

	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

func queryPageToProto(q queryPage, now time.Time) *peerv1.QueryPageRequest {
	s := q.Scan
	return &peerv1.QueryPageRequest{
		Caller: whoToProto(q.Who), TimeoutNs: deadlineToProto(q.Deadline, now),
		App: s.App, Store: s.Store, Kind: uint32(s.Kind), KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat,
		Lo: s.Lo, Hi: s.Hi, Of: s.Of, Partition: int32(s.Partition), Reverse: s.Reverse,
		From: cursorToProto(s.From), MaxBytes: int64(s.MaxBytes), Wait: s.Wait,
	}
}

func queryPageFromProto(p *peerv1.QueryPageRequest, now time.Time) queryPage {
	scan := query.Scan{
		Target: query.Target{App: p.App, Store: p.Store, Kind: plan.StoreKind(p.Kind), KeyFormat: p.KeyFormat, ValueFormat: p.ValueFormat},
		Lo:     p.Lo, Hi: p.Hi, Of: p.Of, Partition: record.Partition(p.Partition), Reverse: p.Reverse,
		From: cursorFromProto(p.From), MaxBytes: int(p.MaxBytes), Wait: p.Wait,
	}
	return queryPage{Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), Scan: scan}
}

func pageToProto(page query.Page, _ time.Time) *peerv1.QueryPageResponse {
	rows := mapped(page.Rows, func(r query.Row) *peerv1.QueryPageResponse_Row {
		return &peerv1.QueryPageResponse_Row{Partition: int32(r.Partition), Key: r.Key, Value: r.Value, WindowNs: int64(r.Window)}
	})
	return &peerv1.QueryPageResponse{Rows: rows, Next: cursorToProto(page.Next), More: page.More, WindowNs: int64(page.Window)}
}

func pageFromProto(p *peerv1.QueryPageResponse, _ time.Time) query.Page {
	rows := mapped(p.Rows, func(r *peerv1.QueryPageResponse_Row) query.Row {
		return query.Row{Partition: record.Partition(r.Partition), Key: r.Key, Value: r.Value, Window: time.Duration(r.WindowNs)}
	})
	return query.Page{Rows: rows, Next: cursorFromProto(p.Next), More: p.More, Window: time.Duration(p.WindowNs)}
}

func cursorToProto(c query.Cursor) *peerv1.StoreCursor {
	return &peerv1.StoreCursor{Partition: int32(c.Partition), After: c.After}
}

func cursorFromProto(p *peerv1.StoreCursor) query.Cursor {
	return query.Cursor{Partition: record.Partition(p.GetPartition()), After: p.GetAfter()}
}

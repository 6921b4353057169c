package grpc

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

// maxTargetBytes bounds the names that identify a state store, because the error for each key may repeat them.
const maxTargetBytes = 4 << 10

// rows serves apiv1.Rows.
type rows struct {
	apiv1.UnsafeRowsServer
	d *door
}

// GetRows implements apiv1.RowsServer.
func (s *rows) GetRows(r *apiv1.GetRowsRequest, out apiv1.Rows_GetRowsServer) error {
	if len(r.Keys) > query.MaxGets {
		return fault.New(fault.InvalidRequest, "%d keys in one request, at most %d are taken", len(r.Keys), query.MaxGets).
			WithHint("request fewer at a time")
	}
	if n := proto.Size(r.Target); n > maxTargetBytes {
		return fault.New(fault.InvalidRequest, "the target has %d bytes, at most %d are taken", n, maxTargetBytes).
			WithHint("check the names of the application and the store")
	}
	who := whoOf(out.Context())
	if err := s.d.payUp(out.Context(), who, aRead); err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(out.Context(), s.d.by(out.Context()))
	defer cancel()
	gets, of := make([]query.Get, len(r.Keys)), targetOf(r.Target)
	for i, k := range r.Keys {
		gets[i] = query.Get{Target: of, Row: k.Row, Owner: k.Owner, Partition: partitionOr(k.Partition)}
	}
	for part := range s.d.port.QueryRows(ctx, who, gets) {
		if err := ctx.Err(); err != nil {
			return err
		}
		answers := make([]*apiv1.RowAnswer, len(part))
		for i, a := range part {
			answers[i] = &apiv1.RowAnswer{Index: uint32(a.Index), Error: wire.ErrorOf(a.Err)}
			if a.Err == nil {
				answers[i].Row = rowOf(a.Got)
			}
		}
		m := &apiv1.GetRowsResponse{Answers: answers}
		if s.d.metered() {
			s.d.used(who, listener.Use{Fetched: proto.Size(m)})
		}
		if err := out.Send(m); err != nil {
			return err
		}
	}
	return ctx.Err()
}

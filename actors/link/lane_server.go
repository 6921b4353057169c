package link

import (
	"context"
	"errors"
	"fmt"
	"io"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
)

var errNoGreeting = errors.New("a lane begins without a greeting")

// lanes is the gRPC service for inbound lanes.
type lanes struct {
	peerv1.UnimplementedLinkServer
	t *transport
}

// Carry serves one lane.
func (s *lanes) Carry(stream rpc.BidiStreamingServer[peerv1.Batch, Greeting]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	from := callerOf(stream.Context())
	if first.Greeting == nil {
		s.t.in.Refused(from, errNoGreeting)
		return status.Error(codes.InvalidArgument, errNoGreeting.Error())
	}
	if both := min(first.Greeting.Framing, s.t.framing); both > 0 { // the node is validated on the framed lanes that it dials next
		return stream.Send(&Greeting{Framing: both, ClockUs: s.t.o.Now().UnixMicro()})
	}
	v, mine, err := s.t.in.Greet(first.Greeting, from)
	if err != nil {
		code := codes.FailedPrecondition
		if errors.As(err, new(notAdmitted)) {
			code = codes.PermissionDenied // no other error uses this code
		}
		return status.Error(code, err.Error())
	}
	if err := stream.Send(mine); err != nil {
		v.End(fmt.Errorf("greet: %w", err))
		return err
	}
	// Only returning from this function interrupts a pending receive.
	ended := make(chan error, 1)
	s.t.serving.Go(func() { ended <- takeAll(stream, v) })
	select {
	case err = <-ended:
		v.End(err)
	case <-v.Done():
		err = v.Err()
	}
	if err == nil {
		return nil
	}
	return status.Error(codes.Aborted, err.Error())
}

// callerOf returns the remote address.
func callerOf(ctx context.Context) string {
	if p, ok := grpcpeer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return "unknown"
}

// takeAll delivers the batches of a lane until it ends.
func takeAll(stream rpc.ServerStream, v *InboundLane) error {
	for {
		var p rawBatch
		switch err := stream.RecvMsg(&p); {
		case errors.Is(err, io.EOF), stream.Context().Err() != nil:
			return nil
		case err != nil:
			return plain(err)
		}
		if err := v.Take(p.data); err != nil {
			return err
		}
	}
}

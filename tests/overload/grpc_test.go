//go:build integration && linux

package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

var grpcProtocol = protocol{
	name: "grpc",
	greet: overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
		return readOnce(v, records, &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: chores.name}}})
	}),
	read: overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
		start := &apiv1.FetchStart{Form: apiv1.Form_FORM_BATCHES, CreditBytes: 1 << 30, MaxMessageBytes: 16 * mib}
		for p := range backlog.partitions {
			from := &apiv1.Position{At: &apiv1.Position_Offset{}}
			start.Partitions = append(start.Partitions, &apiv1.FetchPartition{Topic: backlog.name, Partition: int32(p), From: from})
		}
		stream, err := records.Fetch(v.ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Start{Start: start}}) // Recv has the error
		v.stallInApplication()
		for err == nil {
			_, err = stream.Recv()
		}
		return err
	}),
	largest: overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
		return publish(v, records, slices.Repeat([]*apiv1.Record{{Value: filler[:recordBytes]}}, batchRecords))
	}),
	largestBytes: batchRecords * recordBytes,
	expensive: map[string]request{
		"largest-reads": overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
			r := &apiv1.ReadRequest{MaxBytes: 16 * mib}
			for p := range backlog.partitions {
				r.Partitions = append(r.Partitions, &apiv1.ReadPartition{Topic: backlog.name, Partition: int32(p)})
			}
			var calls sync.WaitGroup
			errs := make([]error, 4)
			for i := range errs {
				calls.Go(func() { errs[i] = readOnce(v, records, r) })
			}
			calls.Wait()
			return cmp.Or(errs...)
		}),
		"compressed-batch": overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
			return readOnce(v, records, &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: packed.name}}})
		}),
		// An empty record has two bytes on the wire, and far more when it is decoded.
		"empty-records": overGRPC(func(v *visitor, records apiv1.RecordsClient) error {
			return publish(v, records, slices.Repeat([]*apiv1.Record{{}}, 900_000))
		}),
	},
}

// grpcOptions returns the options of a connection with the visitor's habit. A reader can stall in two places, and every other visitor
// takes each: a frozen process leaves its socket unread, with wide windows; a stuck application leaves gRPC's window full.
func (v *visitor) grpcOptions() []grpc.DialOption {
	window := int32(64 * mib)
	if v.stalls && v.number%2 == 1 {
		window = 64 << 10
		v.stallsAbove.Store(true)
	}
	return []grpc.DialOption{
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) { return v.dial(address) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent(v.name), grpc.WithNoProxy(),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: patience, MaxDelay: patience}, MinConnectTimeout: patience}),
	}
}

// stallInApplication blocks a visitor that stalls above its socket, until it is to read again.
func (v *visitor) stallInApplication() {
	for v.stallsAbove.Load() && !v.awaitThaw() {
	}
}

func overGRPC(use func(*visitor, apiv1.RecordsClient) error) request {
	return func(v *visitor) error {
		conn, err := grpc.NewClient("passthrough:///"+v.node.GRPC(), v.grpcOptions()...)
		if err != nil {
			return err
		}
		context.AfterFunc(v.ctx, func() { _ = conn.Close() }) // it fails only when it is closed twice
		return grpcError(use(v, apiv1.NewRecordsClient(conn)))
	}
}

func grpcError(err error) error {
	switch status.Code(err) {
	case codes.ResourceExhausted, codes.DeadlineExceeded:
		return fmt.Errorf("%w: %w", errRefused, err)
	case codes.Unavailable, codes.Canceled:
		return fmt.Errorf("%w: %w", errDisconnected, err)
	}
	return err
}

// partitionError converts the error of one partition of a response.
func partitionError(e *apiv1.Error) error {
	if e == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", cmp.Or(kafkaError(int16(e.KafkaCode)), errors.New(e.Code)), e.Message)
}

func readOnce(v *visitor, records apiv1.RecordsClient, r *apiv1.ReadRequest) error {
	response, err := records.Read(v.ctx, r)
	if err != nil {
		return err
	}
	for _, p := range response.Partitions {
		if len(p.Data.GetRecords()) > 0 {
			return nil
		}
		err = cmp.Or(err, partitionError(p.Error))
	}
	return cmp.Or(err, errors.New("a read has no records"))
}

func publish(v *visitor, records apiv1.RecordsClient, batch []*apiv1.Record) error {
	response, err := records.Publish(v.ctx, &apiv1.PublishRequest{Topic: sink.name, Records: batch})
	if err != nil {
		return err
	}
	return partitionError(response.Appended[0].Error)
}

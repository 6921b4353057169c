//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
)

// Goal: gRPC's health service reports the state of /readyz for the node and for each service that reflection lists, sends changes
// to watchers, and knows no other names. Method: ask for all names before and after the storage engine is fenced; watch one of
// them over it.
func TestHealthOverGRPC(t *testing.T) {
	m := startWatched(t, Config{HTTP: ":0", GRPC: ":0"})
	ctx, cancel := context.WithTimeout(t.Context(), watchLimit)
	defer cancel()
	conn, err := grpc.NewClient(m.GRPCAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}()
	names, health := append(listed(ctx, t, conn), ""), healthv1.NewHealthClient(conn)
	if !slices.Contains(names, "millstream.api.v1.Records") || !slices.Contains(names, "grpc.health.v1.Health") {
		t.Fatalf("reflection lists %v", names)
	}
	watch, err := health.Watch(ctx, &healthv1.HealthCheckRequest{Service: names[0]})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want healthv1.HealthCheckResponse_ServingStatus, readyz int) {
		t.Helper()
		if r, err := watch.Recv(); err != nil || r.Status != want {
			t.Fatalf("watched: %v %v, want %s", r, err, want)
		}
		if code, body := ask(t, m.HTTPAddr(), "/readyz"); code != readyz {
			t.Errorf("/readyz says %d %q", code, body)
		}
		for _, name := range names {
			if r, err := health.Check(ctx, &healthv1.HealthCheckRequest{Service: name}); err != nil || r.Status != want {
				t.Errorf("%q: %v %v, want %s", name, r, err, want)
			}
		}
		all, err := health.List(ctx, &healthv1.HealthListRequest{})
		if err != nil || len(all.Statuses) != len(names) || all.Statuses[""].Status != want {
			t.Errorf("listed: %v %v", all, err)
		}
	}
	expect(healthv1.HealthCheckResponse_SERVING, 200)
	broken := errors.New("input/output error")
	m.status.NoteFenced(broken)
	expect(healthv1.HealthCheckResponse_NOT_SERVING, 503)
	if _, err := health.Check(ctx, &healthv1.HealthCheckRequest{Service: "nobody"}); status.Code(err) != codes.NotFound {
		t.Errorf("an unknown service: %v", err)
	}
}

// listed are the services that reflection names.
func listed(ctx context.Context, t *testing.T, conn *grpc.ClientConn) (names []string) {
	t.Helper()
	s, err := reflectionv1.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
	if err == nil {
		err = s.Send(&reflectionv1.ServerReflectionRequest{
			MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	answer, err := s.Recv()
	if err := errors.Join(err, s.CloseSend()); err != nil {
		t.Fatal(err)
	}
	for _, one := range answer.GetListServicesResponse().Service {
		names = append(names, one.Name)
	}
	return names
}

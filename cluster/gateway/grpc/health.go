package grpc

import (
	"context"
	"sync"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

const (
	watchInterval = time.Second            // how often readiness is checked for Watch calls
	healthTTL     = 100 * time.Millisecond // how long a result is cached for all callers
	checkTimeout  = 2 * time.Second        // of one check; after it the node counts as not ready
)

const (
	serving    = healthv1.HealthCheckResponse_SERVING
	notServing = healthv1.HealthCheckResponse_NOT_SERVING
	noService  = healthv1.HealthCheckResponse_SERVICE_UNKNOWN
)

// health implements gRPC's health service. The node as a whole, which has the empty name, and each of its services are as ready
// as /readyz says.
type health struct {
	healthv1.UnimplementedHealthServer
	ready    func(context.Context) []string
	services func() map[string]rpc.ServiceInfo

	end    func() // marks the gateway as closing; idempotent
	ending chan struct{}

	mu   sync.Mutex // held during a readiness check
	at   time.Time
	last healthv1.HealthCheckResponse_ServingStatus
}

func newHealth(s *rpc.Server, ready func(context.Context) []string) *health {
	h := &health{ready: ready, services: s.GetServiceInfo, ending: make(chan struct{})}
	h.end = sync.OnceFunc(func() { close(h.ending) })
	return h
}

// Check implements the service. Error: NOT_FOUND for a service that is not offered.
func (h *health) Check(ctx context.Context, r *healthv1.HealthCheckRequest) (*healthv1.HealthCheckResponse, error) {
	now := h.of(ctx, r.Service)
	if now == noService {
		return nil, status.Errorf(codes.NotFound, "this node has no service %q", r.Service)
	}
	return &healthv1.HealthCheckResponse{Status: now}, nil
}

// List implements the service. An unauthenticated caller gets only the state of the node as a whole.
func (h *health) List(ctx context.Context, _ *healthv1.HealthListRequest) (*healthv1.HealthListResponse, error) {
	now := &healthv1.HealthCheckResponse{Status: h.of(ctx, "")}
	all := map[string]*healthv1.HealthCheckResponse{"": now}
	for name := range h.services() {
		if !isStranger(ctx) {
			all[name] = now
		}
	}
	return &healthv1.HealthListResponse{Statuses: all}, nil
}

// Watch implements the service: it sends the current state, and then each change.
func (h *health) Watch(r *healthv1.HealthCheckRequest, s healthv1.Health_WatchServer) error {
	look := time.NewTicker(watchInterval)
	defer look.Stop()
	said, ending := healthv1.HealthCheckResponse_UNKNOWN, h.ending
	for {
		if now := h.of(s.Context(), r.Service); now != said {
			if err := s.Send(&healthv1.HealthCheckResponse{Status: now}); err != nil {
				return err
			}
			said = now
		}
		select {
		case <-s.Context().Done():
			return status.FromContextError(s.Context().Err()).Err()
		case <-ending:
			ending = nil
		case <-look.C:
		}
	}
}

// of returns the state of a service; "" is the whole node.
func (h *health) of(ctx context.Context, service string) healthv1.HealthCheckResponse_ServingStatus {
	if _, known := h.services()[service]; !known && service != "" {
		return noService
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	select {
	case <-h.ending:
		return notServing
	default:
	}
	if h.at.IsZero() || time.Since(h.at) >= healthTTL {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout) // other callers wait for this result too
		defer cancel()
		h.last = serving
		if len(h.ready(ctx)) > 0 {
			h.last = notServing
		}
		h.at = time.Now()
	}
	return h.last
}

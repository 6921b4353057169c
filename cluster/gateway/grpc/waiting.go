package grpc

// A request stays charged while its call waits, and the client chooses how long a Read, a Take or a health Watch does. So a call that can
// be repeated is aborted once it has sent no response for budget.Grace, if others need the memory of its request. A Read then responds
// with what it has, and other calls fail with a retriable error. Writes wait only for the node, and are left alone.

import (
	"context"
	"strings"
	"time"

	rpc "google.golang.org/grpc"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/fault"
)

// handle runs the handler of a unary call, so that reviewWait can end it.
func (s *callMemory) handle(ctx context.Context, request any, handler rpc.UnaryHandler) (any, error) {
	s.c.mu.Lock()
	reviewed := s.mayEndEarly()
	s.c.mu.Unlock()
	if !reviewed {
		return handler(ctx, request)
	}
	ctx, cancel := s.untilAborted(ctx)
	defer cancel()
	response, err := handler(ctx, request)
	if err != nil {
		return nil, s.causeOf(err)
	}
	return response, nil
}

// The methods below need the connection's lock.

func (s *callMemory) mayEndEarly() bool {
	if s.request <= budget.Allowance || s.ofWorker() { // a worker's requests are writes
		return false
	}
	return repeatable(s.method) || !strings.HasPrefix(s.method, ownMethods)
}

func (s *callMemory) reviewWait() {
	switch {
	case !s.mayEndEarly():
		return
	case s.receiving || s.waitingSince.IsZero():
		s.waitingSince = time.Now()
	case time.Since(s.waitingSince) >= budget.Grace && s.requests.Needed():
		s.abort(fault.New(fault.ThrottlingQuotaExceeded, "the call waits, and its request holds %d bytes of memory that others need", s.request).
			WithHint("retry, with a smaller request if possible"))
		return
	}
	s.c.scheduleReview()
}

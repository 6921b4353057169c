package grpc

import (
	"context"
	"path"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// unless runs fn where its caller did not get as far as to set handed: a port that panicked may never answer.
func unless(handed *bool, fn func()) {
	if !*handed {
		fn()
	}
}

// repeatable reports whether a method may be called again although it has run. Its response may be dropped, and its stream reset.
func repeatable(method string) bool {
	switch method {
	case apiv1.Records_Read_FullMethodName, apiv1.Records_Fetch_FullMethodName, apiv1.Consumer_Consume_FullMethodName,
		apiv1.Workers_Work_FullMethodName, apiv1.Apps_ScanRows_FullMethodName:
		return true
	case apiv1.Queue_Take_FullMethodName: // the records are delivered again after their ack wait
		return true
	}
	name := path.Base(method)
	return strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List") || strings.HasPrefix(name, "Describe")
}

// respond charges the response of a unary call.
func respond(ctx context.Context, answer any) error {
	s := memoryOf(ctx)
	if !repeatable(s.method) {
		s.sending(answer)
	} else if !s.trySending(answer) {
		if read, ok := answer.(*wire.ReadAnswer); ok {
			read.Sent()
		}
		return fault.New(fault.ThrottlingQuotaExceeded, "the node's memory for responses is full").
			WithHint("retry in a moment; `millstream doctor` shows who holds it")
	}
	return nil
}

// reservePage takes memory for a response of up to most bytes before it is built, and returns how many. Under pressure that is less,
// and never nothing. The call holds them until it ends.
func reservePage(ctx context.Context, most int) int {
	return max(int(memoryOf(ctx).responses.Reserve(int64(most))), min(most, budget.Allowance))
}

// awaitPage takes memory for a response that cannot be made smaller. It blocks until the bytes fit.
func awaitPage(ctx context.Context, bytes int64) error {
	defer waits(ctx)()
	if !memoryOf(ctx).responses.Take(ctx.Done(), bytes) {
		return ctx.Err()
	}
	return nil
}

package wire

import (
	"context"
	"errors"
	"io"
	"strconv"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// Domain is the domain of every google.rpc.ErrorInfo that a member sends.
const Domain = "millstream.io"

// Keys of the metadata of an ErrorInfo.
const (
	keyHint      = "hint"
	keyRetryable = "retryable"
	keyKafka     = "kafka_code"
)

// ErrorOf is a refusal inside an answer, nil for nil.
func ErrorOf(err error) *apiv1.Error {
	if err == nil {
		return nil
	}
	code, w := fault.CodeOf(err), fault.WordsOf(err)
	return &apiv1.Error{Code: w.Reason, Message: w.Message, Hint: w.Hint, Retryable: code.Retryable(), KafkaCode: int32(code.Kafka())}
}

// Refusal is the error that an Error stands for, nil for nil. A code of a newer build is fault.Unknown.
func Refusal(e *apiv1.Error) error {
	if e == nil {
		return nil
	}
	return fault.Words{Reason: e.Code, Message: e.Message, Hint: e.Hint}.Err()
}

// StatusOf is the error that ends a call, nil for nil: a status whose details hold an ErrorInfo. The end of the
// caller's context stays what gRPC makes of it.
func StatusOf(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return status.Error(codes.Canceled, err.Error())
	case errors.Is(err, context.DeadlineExceeded) && fault.CodeOf(err) == fault.Unknown:
		return status.Error(codes.DeadlineExceeded, err.Error())
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	e := ErrorOf(err)
	s := status.New(codes.Code(fault.CodeOf(err).GRPC()), e.Message)
	d, wrong := s.WithDetails(&errdetails.ErrorInfo{
		Reason: e.Code, Domain: Domain, Metadata: map[string]string{
			keyHint: e.Hint, keyRetryable: strconv.FormatBool(e.Retryable), keyKafka: strconv.Itoa(int(e.KafkaCode)),
		},
	})
	if wrong != nil {
		return s.Err()
	}
	return d.Err()
}

// RefusalOf is the error of a call as the caller sees it in-process: the refusal where the member sent one, nil for
// nil. Other errors (a broken connection, a deadline) and io.EOF come back as they are.
func RefusalOf(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	s, ok := status.FromError(err)
	if !ok {
		return err
	}
	for _, d := range s.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.Domain == Domain {
			return fault.Words{Reason: info.Reason, Message: s.Message(), Hint: info.Metadata[keyHint]}.Err()
		}
	}
	return err
}

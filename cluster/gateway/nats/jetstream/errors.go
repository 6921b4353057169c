package jetstream

import (
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
)

// apiError is a JetStream API error. Clients compare ErrCode, and some also the description. It is immutable.
type apiError struct {
	Code        int    `json:"code"`
	ErrCode     int    `json:"err_code"`
	Description string `json:"description"`
}

// Error implements error.
func (e *apiError) Error() string { return e.Description }

// withText returns the same error with another description.
func (e *apiError) withText(format string, args ...any) *apiError {
	return &apiError{e.Code, e.ErrCode, fmt.Sprintf(format, args...)}
}

// The errors that are not specific to consumers, with JetStream's codes and texts. Those without a text get one from withText.
var (
	errBadRequest       = &apiError{400, 10003, "bad request"}
	errUnavailable      = &apiError{503, 10008, "JetStream system temporarily unavailable"}
	errDenied           = &apiError{403, 10003, ""}
	errConsumerNotFound = &apiError{404, 10014, "consumer not found"}
	errNoResources      = &apiError{503, 10023, "insufficient resources"}
	errInvalidJSON      = &apiError{400, 10025, "invalid JSON"}
	errNoMessage        = &apiError{404, 10037, "no message found"}
	errNotEmpty         = &apiError{400, 10038, "expected an empty request payload"}
	errNoStorage        = &apiError{500, 10047, "insufficient storage resources available"}
	errGeneral          = &apiError{500, 10051, ""}
	errTooLarge         = &apiError{400, 10054, "message size exceeds maximum allowed"}
	errStreamMismatch   = &apiError{400, 10056, "stream name in subject does not match request"}
	errStreamNotFound   = &apiError{404, 10059, "stream not found"}
	errSubjectsOverlap  = &apiError{400, 10065, "subjects overlap with an existing stream"}
	errSealed           = &apiError{400, 10109, "invalid operation on sealed stream"}
	errNegativeReplicas = &apiError{400, 10133, "replicas count cannot be negative"}
	errConsumerExists   = &apiError{400, 10148, "consumer already exists"}
	errPedantic         = &apiError{400, 10157, ""}
	errTooManyRequests  = &apiError{429, 10167, "too many requests"}
	errRequiredLevel    = &apiError{412, 10185, "JetStream minimum api level required"}
)

// errorOf translates an engine error. If JetStream has no code for it, it gets the code of otherwise and the engine's message.
func errorOf(err error, otherwise *apiError) *apiError {
	var own *apiError
	if errors.As(err, &own) {
		return own
	}
	switch code := fault.CodeOf(err); code {
	case fault.UnknownTopicOrPartition, fault.UnknownTopicID, fault.InconsistentTopicID:
		return errStreamNotFound
	case fault.UnknownQueue:
		return errConsumerNotFound
	case fault.QueueAlreadyExists:
		return errConsumerExists
	case fault.RecordNotFound:
		return errNoMessage
	case fault.SubjectsOverlap:
		if strings.Contains(err.Error(), " would republish ") { // no stream lists those subjects
			return errSubjectsOverlap.withText("%s: %v", errSubjectsOverlap.Description, err)
		}
		return errSubjectsOverlap
	case fault.RecordTooLarge, fault.RecordListTooLarge:
		return errTooLarge
	case fault.DiskFull:
		return errNoStorage
	case fault.ThrottlingQuotaExceeded:
		return errTooManyRequests.withText("%s: %v", errTooManyRequests.Description, err)
	default:
		if code.Denied() || code == fault.AuthenticationFailed {
			return errDenied.withText("permissions violation: %v", err)
		}
		if family := code.Family(); family == fault.FamilyPlace || family == fault.FamilyWait {
			return errUnavailable.withText("%s: %v", errUnavailable.Description, err)
		}
	}
	return otherwise.withText("%v", err)
}

// unknownAPI returns the error for an unsupported API subject; op is what follows apiPrefix.
func unknownAPI(op string) *apiError {
	return errBadRequest.withText("%s%.200s is not supported by Millstream", apiPrefix, op)
}

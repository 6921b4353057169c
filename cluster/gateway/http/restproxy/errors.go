package restproxy

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// code is Confluent's error code: an HTTP status, or a status followed by two digits.
type code int

const (
	badRequest         code = 400
	refusedByCluster   code = 40002
	unauthenticated    code = 40101
	denied             code = 40301
	notFound           code = 404
	unknownTopic       code = 40401
	unknownPartition   code = 40402
	unknownInstance    code = 40403
	unknownTopicOfV3   code = 40403
	wrongMethod        code = 405
	wrongFormat        code = 40601
	instanceExists     code = 40902
	illegalState       code = 40903
	tooLarge           code = 413
	unknownMediaType   code = 415
	unprocessable      code = 422
	keySchemaMissing   code = 42201
	valueSchemaMissing code = 42202
	invalidPayload     code = 42203
	invalidSettings    code = 42204
	invalidSchema      code = 42205
	tooMany            code = 429
	failed             code = 50002
	failedForNow       code = 50003
	unavailable        code = 50302
)

func (c code) status() int { return schema.Code(c).Status() }

// apiError is an error in Confluent's format.
type apiError struct {
	Code    code   `json:"error_code"`
	Message string `json:"message"` // what, why, and what to try
}

// Error returns the message.
func (r *apiError) Error() string { return r.Message }

func refuse(c code, format string, args ...any) error {
	return &apiError{c, fmt.Sprintf("%.2000s", fmt.Sprintf(format, args...))}
}

// about prefixes an error with the part of the request that caused it.
func about(err error, format string, args ...any) error {
	if r, ok := errors.AsType[*apiError](err); ok {
		return refuse(r.Code, "%s: %s", fmt.Sprintf(format, args...), r.Message)
	}
	return err
}

// apiErrorOf translates an error. v2 and v3 differ in their code for an unknown topic.
func apiErrorOf(err error, noTopic code) *apiError {
	if r, ok := errors.AsType[*apiError](err); ok {
		return r
	}
	status, e := router.StatusOf(err)
	r := &apiError{code(status), e.Message}
	if e.Hint != "" {
		r.Message += "; " + e.Hint
	}
	switch f := fault.CodeOf(err); {
	case f == fault.UnknownTopicOrPartition, f == fault.UnknownTopicID:
		r.Code = noTopic
	case f == fault.InvalidRequest:
		r.Code = badRequest
	case status == http.StatusBadRequest, f == fault.TopicAlreadyExists:
		r.Code = refusedByCluster
	case status == http.StatusUnauthorized:
		r.Code = unauthenticated
	case status == http.StatusForbidden:
		r.Code = denied
	case status == http.StatusConflict, f == fault.UnknownMember: // a 404 would say that the instance is gone
		r.Code = illegalState
	case status == http.StatusServiceUnavailable:
		r.Code = unavailable
	case status == http.StatusGatewayTimeout:
		r.Code = failedForNow
	case status >= http.StatusInternalServerError:
		r.Code = failed
	}
	return r
}

func refuseV2(c *router.Call, err error) {
	r := apiErrorOf(c.Cause(err), unknownTopic)
	_ = respondV2(c, r.Code.status(), r) // it is always nil
}

func refuseV3(c *router.Call, err error) {
	r := apiErrorOf(c.Cause(err), unknownTopicOfV3)
	_ = c.JSON(r.Code.status(), r) // likewise
}

package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/s3client"
)

// attemptLimit ends an attempt whose bytes trickle in, which the stall timeout does not notice.
const attemptLimit = 10 * time.Minute

var (
	retryPolicy = backoff.Policy{Min: 100 * time.Millisecond, Max: 20 * time.Second, Jitter: 1}

	// These come with a status that is otherwise final.
	transientCodes = append([]string{
		"RequestTimeout", "IncompleteBody", "OperationAborted", "InternalError", "SlowDown", "ServiceUnavailable",
		"ExpiredToken", "TokenRefreshRequired",
	}, mismatchCodes...)
	lockCodes        = []string{"ObjectLocked", "ObjectLockedByBucketPolicy", "RetentionPolicyNotMet", "FileImmutable"}
	rejectedKeyCodes = []string{"ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidAccessKeyId", "SignatureDoesNotMatch"}
)

// request calls send until it succeeds, fails for good, or has used up the attempts. A fault.Error of send is final.
func (s *store) request(ctx context.Context, operation, key string, bytes int, send func(context.Context) error) error {
	if err := objectstore.CheckKey(key); err != nil {
		return err
	}
	attempts := 0
	return backoff.Retry(ctx, retryPolicy, func() (bool, error) {
		attemptCtx, cancel := context.WithTimeout(ctx, attemptLimit)
		defer cancel()
		began := time.Now()
		cause := send(attemptCtx)
		if slices.Contains(rejectedKeyCodes, s3client.Response(cause).Code) {
			s.credentials.Expire()
		}
		err := s.explain(operation, key, cause)
		s.observer.Report(operation, began, int64(bytes), err)
		if attempts++; err != nil && ctx.Err() == nil && transient(cause) {
			err = objectstore.Unavailable(err)
		}
		return attempts < s.attempts && transient(cause), err
	})
}

func transient(err error) bool {
	if fault.CodeOf(err) != fault.Unknown || untrusted(err) || errors.Is(err, http.ErrSchemeMismatch) {
		return false
	}
	response := s3client.Response(err)
	switch response.StatusCode {
	case 0, http.StatusRequestTimeout, http.StatusTooManyRequests: // 0: the connection failed
		return true
	case http.StatusOK, http.StatusNoContent, http.StatusPartialContent: // not the success that belongs to the request
		return true
	case http.StatusNotImplemented:
		return false
	}
	return response.StatusCode >= http.StatusInternalServerError || slices.Contains(transientCodes, response.Code)
}

func untrusted(err error) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](err)
	return is
}

// noSuchKey requires S3's error document: minio-go gives that code to any 404, also to one from a load balancer without a backend.
func noSuchKey(err error) bool {
	response := s3client.Response(err)
	return response.StatusCode == http.StatusNotFound && response.Code == "NoSuchKey" && response.XMLName.Local == "Error"
}

func archived(err error) bool { return s3client.Response(err).Code == "InvalidObjectState" }

func denied(err error) bool {
	response := s3client.Response(err)
	return slices.Contains(lockCodes, response.Code) ||
		response.StatusCode == http.StatusForbidden && !archived(err) && !transient(err) && response.Code != "RequestTimeTooSkewed"
}

// explain adds the object and what to try.
func (s *store) explain(operation, key string, err error) error {
	response := s3client.Response(err)
	switch {
	case fault.CodeOf(err) != fault.Unknown:
		return err
	case noSuchKey(err) && (operation == "get" || operation == "stat"):
		return objectstore.NotFound(s.URL(key))
	case errors.Is(err, context.Canceled):
		return fault.New(fault.StorageError, "%s %s: %w", operation, s.URL(key), context.Canceled)
	case response.StatusCode != 0 && response.XMLName.Local == "":
		response.Message = fmt.Sprintf("status %d without an S3 error document", response.StatusCode)
		err = response
	case response.StatusCode != 0:
		response.Message = fmt.Sprintf("status %d, %.60q: %.300q", response.StatusCode, response.Code, response.Message)
		err = response
	}
	switch {
	case archived(err):
		err = fmt.Errorf("the object %w: %w", objectstore.ErrArchived, err)
	case denied(err):
		err = fmt.Errorf("the request %w: %w", objectstore.ErrDenied, err)
	}
	return fault.New(fault.StorageError, "%s %s: %w", operation, s.URL(key), err).WithHint("%s", s.hint(operation, err))
}

func (s *store) hint(operation string, err error) string {
	response := s3client.Response(err)
	switch response.Code {
	case "NoSuchBucket":
		return "create the bucket, or correct its name"
	case "AccessDenied":
		return "allow these credentials " + permissions[operation]
	case "InvalidAccessKeyId", "SignatureDoesNotMatch":
		return "check the access key and its secret"
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired":
		return "renew the session token, or use a role"
	case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException":
		if regionName.MatchString(response.Region) {
			return "set s3.region to " + response.Region
		}
		return "set s3.region to the bucket's region"
	case "RequestTimeTooSkewed":
		return "correct this machine's clock"
	case "InvalidObjectState":
		return "restore the object from its archive storage class"
	case "SlowDown":
		return "the server is overloaded or limits the request rate: try again later"
	}
	switch {
	case slices.Contains(lockCodes, response.Code):
		return "the bucket's lock or retention policy protects the object: wait until that has expired"
	case errors.Is(err, errCredentials):
		return "check the role or the profile"
	case untrusted(err):
		return "name the server's certificate authority in s3.ca, and use a host name that its certificate has"
	}
	return "check that the S3 server at " + s.client.EndpointURL().String() + " is up and reachable"
}

var permissions = map[string]string{
	"put": "s3:PutObject", "get": "s3:GetObject and s3:ListBucket", "stat": "s3:GetObject and s3:ListBucket", "list": "s3:ListBucket",
	"delete": "s3:DeleteObject", "copy": "s3:GetObject and s3:PutObject",
}

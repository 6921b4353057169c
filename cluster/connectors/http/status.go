package http

import (
	"fmt"
	nethttp "net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxRetryAfter bounds one wait that a server can impose on a task.
const maxRetryAfter = time.Minute

// address reads the setting url.
func address(text string) (*url.URL, []connect.Problem) {
	u, err := web.ParseURL(text)
	switch {
	case err != nil:
		return nil, connect.Problemf("url", "%v", err)
	case u.User != nil:
		return nil, connect.Problemf("url", "has credentials in it: give them as username and password")
	}
	return u, nil
}

// statusError returns the error for an unsuccessful response.
func statusError(a web.Response) error {
	advice := ""
	switch a.Status {
	case nethttp.StatusUnauthorized, nethttp.StatusForbidden:
		advice = ": check username and password, token or headers"
	case nethttp.StatusNotFound, nethttp.StatusMethodNotAllowed:
		advice = ": look at url"
	}
	return fmt.Errorf("the server answers %s%s", strings.TrimSpace(fmt.Sprint(a.Status, " ", nethttp.StatusText(a.Status))), advice)
}

// retryAfter returns the bounded delay in a response's Retry-After header, or 0 if there is none.
func retryAfter(a web.Response, now time.Time) time.Duration {
	text := a.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 64); err == nil {
		return time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second
	}
	if at, err := nethttp.ParseTime(text); err == nil {
		return max(0, min(at.Sub(now), maxRetryAfter))
	}
	return 0
}

package schemasync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	concurrentRequests = 8
	requestAttempts    = 4
)

var requestBackoff = backoff.Policy{Min: 200 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.3}

var acceptJSON = http.Header{"Accept": {"application/vnd.schemaregistry.v1+json, application/json"}}

// restClient sends GET requests to a registry. It is safe for concurrent use.
type restClient struct {
	web      *web.Client
	root     string // without a slash at the end
	shown    string // the part of root that errors may show
	requests atomic.Int64
}

func newRESTClient(t connect.Task) (*restClient, error) {
	u, err := web.ParseURL(t.Config[keyURL])
	if err != nil {
		return nil, connect.Problem{Key: keyURL, Message: err.Error()}
	}
	t.Config = t.Config.Below(prefix)
	client, problems := web.New(t)
	if problems != nil {
		return nil, connect.Problem{Key: prefix + problems[0].Key, Message: problems[0].Message}
	}
	return &restClient{web: client, root: strings.TrimRight(u.String(), "/"), shown: web.Origin(u)}, nil
}

// statusError does not have the body, in which a server may repeat the credentials.
type statusError struct {
	server string
	status int
}

func (e *statusError) Error() string {
	text := fmt.Sprintf("the registry %s responds with status %d", e.server, e.status)
	switch e.status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Sprintf("%s: check %[2]susername and %[2]spassword, or %[2]stoken, and that user's permissions", text, prefix)
	case http.StatusNotFound:
		return text + ": check the path in " + keyURL
	}
	return text
}

// statusOf is 0 if there was no response.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// get decodes a response, and returns its size. It retries while the registry is overloaded.
func (c *restClient) get(ctx context.Context, path string, into any) (bytes int, err error) {
	var a web.Response
	attempts := 0
	err = backoff.Retry(ctx, requestBackoff, func() (retry bool, err error) {
		attempts++
		c.requests.Add(1)
		if a, err = c.web.Do(ctx, http.MethodGet, c.root+path, acceptJSON, nil); err != nil {
			return false, fmt.Errorf("reach the registry: %w", err)
		} else if a.OK() {
			return false, nil
		}
		busy := a.Status == http.StatusTooManyRequests || a.Status == http.StatusServiceUnavailable
		return busy && attempts < requestAttempts, &statusError{c.shown, a.Status}
	})
	if err == nil && json.Unmarshal(a.Body, into) != nil {
		return 0, c.notARegistry()
	}
	return len(a.Body), err
}

func (c *restClient) notARegistry() error {
	return fmt.Errorf("%s does not respond as a schema registry does: check %s", c.shown, keyURL)
}

// escaped escapes any subject as one path segment.
func escaped(subject string) string {
	if strings.Trim(subject, ".") == "" {
		return strings.ReplaceAll(subject, ".", "%2E")
	}
	return url.PathEscape(subject)
}

// each calls f for each index below n, several at a time. The first error cancels the other calls.
func each(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentRequests)
	for i := range n {
		group.Go(func() error { return f(ctx, i) })
	}
	return group.Wait()
}

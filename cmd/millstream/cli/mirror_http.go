package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/client/httpway"
	connectapi "github.com/millstream-io/millstream/cluster/gateway/http/connect"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
)

const noMirrors = "no node with mirrors"

type mirrorListResponse struct {
	Mirrors []mirror.Status `json:"mirrors"`
}

// errBroken is in the chain of the error for a response that has begun, and has ended without its result.
var errBroken = errors.New("the connection broke")

// nameInPath also escapes dots, since "." and ".." would change the path.
func nameInPath(name string) string {
	return "/" + strings.ReplaceAll(url.PathEscape(name), ".", "%2E")
}

// sendJSON decodes the first JSON value of a response into result. An error response is a *fault.Error, or from Kafka Connect's
// routes a *connectors.Error.
func (w way) sendJSON(ctx context.Context, method, path string, request, result any) (err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return err
		}
	}
	o := httpway.Options{TLS: w.tls, User: w.user, Password: w.password}
	if w.token != "" {
		o.Token = w.tokens(time.Now)
	}
	node := httpway.New(w.addr, "application/json", o)
	defer node.Close()
	response, err := node.SendOnce(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	decoder := json.NewDecoder(response.Body)
	if response.StatusCode == http.StatusOK {
		if err := decoder.Decode(result); err != nil {
			return fmt.Errorf("%w: %w", errBroken, err)
		}
		return nil
	}
	var refusal struct {
		connectapi.MirrorLine
		Message string `json:"message"`
		Reason  string `json:"reason"`
	}
	switch err := decoder.Decode(&refusal); {
	case err == nil && refusal.Error != nil:
		return faultOfLine(refusal.MirrorLine)
	case err == nil && refusal.Message != "":
		return &connectors.Error{Status: response.StatusCode, Message: refusal.Message, Reason: refusal.Reason}
	}
	return fmt.Errorf("it responds with %s", response.Status)
}

func faultOfLine(line connectapi.MirrorLine) error {
	if line.Error == nil {
		return nil
	}
	code, _ := fault.CodeOfReason(line.Error.Code)
	return fault.New(code, "%s", line.Error.Message).WithHint("%s", line.Error.Hint)
}

// getMirrors reads the status of a mirror, or without a name the listing.
func (w way) getMirrors(ctx context.Context, name string, result any) error {
	path := connectapi.MirrorsPath
	if name != "" {
		path += nameInPath(name)
	}
	return w.sendJSON(ctx, http.MethodGet, path, nil, result)
}

// callMirrors runs one request of a command. what is the headline of its failure.
func (s *shell) callMirrors(c *urfave.Context, what string, do func(context.Context, way) error) error {
	return s.callHTTP(c, what, noMirrors, func(ctx context.Context, w way) error {
		err := do(ctx, w)
		if refusal, ok := errors.AsType[*connectors.Error](err); ok {
			return w.connectRefused(what, refusal)
		}
		switch refusal, ok := errors.AsType[*fault.Error](err); {
		case ok && refusal.Code == fault.AuthenticationFailed:
			return w.loginRefused(refusal.Message)
		case ok && refusal.Code == fault.RequestTimedOut: // the node's own limit, which no --timeout lifts
			return fail(exitFailure, what).because("%s", refusal.Message).hint("%s", refusal.Hint)
		case ok:
			return refused(what, refusal)
		case errors.Is(err, errBroken) && ctx.Err() == nil:
			return fail(exitUnreachable, what).because("%s: %v", w.addr, err).hint("run the command again, at any node")
		}
		return err
	})
}

func (s *shell) readMirror(c *urfave.Context, what, name string) (status mirror.Status, _ error) {
	err := s.callMirrors(c, what, func(ctx context.Context, w way) error { return w.getMirrors(ctx, name, &status) })
	return status, err
}

// requestOfMirror sends a plan, a verification or a promotion, and waits for it. With an error there may be a result too.
func (s *shell) requestOfMirror(c *urfave.Context, what, name, route string, request any) (mirror.Result, error) {
	var line connectapi.MirrorLine
	err := s.callMirrors(c, what, func(ctx context.Context, w way) error {
		err := w.sendJSON(ctx, http.MethodPost, connectapi.MirrorsPath+nameInPath(name)+"/"+route, request, &line)
		hasResult := map[string]bool{"plan": line.Plan != nil, "verify": line.Verification != nil, "promote": line.Promoted != nil}[route]
		if err = cmp.Or(err, faultOfLine(line)); err == nil && !hasResult {
			return errors.New("its response has no result")
		}
		return err
	})
	return line.Result, err
}

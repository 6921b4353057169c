package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

// requestTimeout covers a request, its token and its whole response. Package web limits the size.
const requestTimeout = time.Minute

// client sends authenticated requests with JSON. One goroutine at a time uses it.
type client struct {
	task    connect.Task
	web     *web.Client
	timeout time.Duration
	tokens  *tokenEndpoint // nil without OAuth
	token   string         // may be empty
	renewAt time.Time

	turns      chan struct{} // iceberg.Services.LargeResponses; nil in tests
	hasTurn    bool
	missedTurn bool // the request has ended while it waited for one
}

// responseCopies is how many times its size a response takes while it is read and parsed.
const responseCopies = 4

// grow charges a large response to the task, once the node has a turn for it.
func (c *client) grow(ctx context.Context, bytes int64) error {
	if !c.hasTurn && c.turns != nil {
		select {
		case c.turns <- struct{}{}:
			c.hasTurn = true
		case <-ctx.Done():
			c.missedTurn = true
			return ctx.Err()
		}
	}
	c.task.Hold(responseCopies * bytes)
	return nil
}

// release undoes grow.
func (c *client) release() {
	c.missedTurn = false
	if c.task.Hold(0); c.hasTurn {
		<-c.turns
		c.hasTurn = false
	}
}

func newClient(t connect.Task, catalogURL string) (*client, error) {
	ofWeb := t
	ofWeb.Config = connect.Config{"timeout": (2 * requestTimeout).String()} // never reached: its error would name a setting that we lack
	for _, k := range connect.TLSKeys() {
		ofWeb.Config[k.Name] = t.Config[k.Name]
	}
	for name, value := range t.Config.Below(keyHeader) {
		ofWeb.Config["headers."+name] = value
	}
	w, problems := web.New(ofWeb)
	if problems != nil {
		return nil, problems[0]
	}
	c := &client{task: t, web: w, timeout: requestTimeout, tokens: newTokenEndpoint(t, catalogURL), token: trimmed(t.Config, keyToken)}
	if services, ok := t.Services.(*iceberg.Services); ok {
		c.turns = services.LargeResponses
	}
	if w.Grow = c.grow; t.Hold == nil {
		c.task.Hold = func(bytes int64) int64 { return bytes }
	}
	return c, nil
}

// get decodes the response into a value. It asks again if the catalog has rejected a token that can be renewed.
func (c *client) get(ctx context.Context, address string, into any) error {
	err := c.send(ctx, http.MethodGet, address, nil, into)
	if c.tokens != nil && rejectionOf(err).status == http.StatusUnauthorized {
		return c.send(ctx, http.MethodGet, address, nil, into)
	}
	return err
}

// post sends a request once. net/http repeats a POST only if no byte of it was written, since it has no Idempotency-Key.
func (c *client) post(ctx context.Context, address string, request, into any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return c.send(ctx, http.MethodPost, address, body, into)
}

func (c *client) send(ctx context.Context, method, address string, body []byte, into any) error {
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if err := c.renewToken(limited); err != nil {
		return err
	}
	header := http.Header{"Accept": {"application/json"}, "Content-Type": {"application/json"}}
	if c.token != "" {
		header.Set("Authorization", "Bearer "+c.token)
	}
	defer c.release()
	response, err := c.web.Do(limited, method, address, header, body)
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil && c.missedTurn:
		return fmt.Errorf("its large response was not read within %v, because this node was busy with those of other tasks: "+
			"see the status of the node's other Iceberg sinks, and the load of their catalogs", c.timeout)
	case err != nil && limited.Err() != nil:
		return fmt.Errorf("no complete response within %v: see the catalog's log and its load", c.timeout)
	case err != nil:
		return fmt.Errorf("%s; check that the catalog runs at %s", c.quote(err.Error()), keyURI)
	case !response.OK():
		if response.Status == http.StatusUnauthorized {
			c.renewAt = time.Time{}
		}
		return c.parseRejection(response)
	case into != nil && json.Unmarshal(response.Body, into) != nil:
		return errNoCatalog
	}
	return nil
}

var errNoCatalog = errors.New("the response is not that of a REST catalog: check " + keyURI + ", and any proxy in front of the catalog")

// quote makes a server's text fit for an error: short, printable, and without a secret that the server has repeated.
func (c *client) quote(text string) string {
	settings := c.task.Config
	_, clientSecret := clientCredentials(settings)
	secrets := slices.AppendSeq([]string{c.token, clientSecret, settings[keySecretKey], settings[keySessionToken]},
		maps.Values(settings.Below(keyHeader)))
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	for _, secret := range secrets {
		// Of "Basic dXNlcg==", the second word may be repeated alone. Hiding a header such as "1" would garble the text.
		if words := strings.Fields(secret); len(words) > 0 && len(words[len(words)-1]) >= 4 {
			text = strings.NewReplacer(strings.TrimSpace(secret), "[hidden]", words[len(words)-1], "[hidden]").Replace(text)
		}
	}
	return messages.Escape(fmt.Sprintf("%.400s", text), "")
}

// rejection is a response with a failure status.
type rejection struct {
	status  int
	kind    string // such as NoSuchTableException; empty if the response is not the catalog's own, but a proxy's
	message string
}

func (c *client) parseRejection(response web.Response) rejection {
	var body struct {
		Error struct{ Type, Message string }
	}
	_ = json.Unmarshal(response.Body, &body) // other bodies say nothing
	return rejection{status: response.Status, kind: c.quote(body.Error.Type), message: c.quote(body.Error.Message)}
}

// rejectionOf returns the zero value for other errors.
func rejectionOf(err error) rejection {
	r, _ := errors.AsType[rejection](err)
	return r
}

// IsForbidden reports whether the catalog has denied a request to the connector's user.
func IsForbidden(err error) bool { return rejectionOf(err).status == http.StatusForbidden }

func (r rejection) Error() string {
	text := fmt.Sprintf("the catalog responds with status %d", r.status)
	if r.kind+r.message != "" {
		text += " (" + strings.Trim(r.kind+": "+r.message, ": ") + ")"
	}
	switch r.status {
	case http.StatusUnauthorized:
		return text + ": give a valid " + keyToken + " or " + keyCredential
	case http.StatusForbidden:
		return text + ": allow the connector's user to create, read and change the namespace and its tables"
	case http.StatusNotFound:
		return text + ": check " + keyURI + ", which ends before /v1, and " + keyWarehouse
	}
	return text + ": see the catalog's log"
}

// Catalogs differ in their names for a missing table or namespace. A missing warehouse, route or metadata file is something else.
var missingKind = regexp.MustCompile(`(?i)NoSuch(Iceberg)?(Table|Namespace)|(Table|Namespace)NotFound`)

func (r rejection) isMissing() bool {
	return r.status == http.StatusNotFound && missingKind.MatchString(r.kind)
}

func (r rejection) isConflict() bool {
	return r.status == http.StatusConflict && r.kind != "" && !strings.Contains(r.kind, "Unknown")
}
